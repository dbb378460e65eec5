import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { planOf } from "../../../test/support/check-plan.ts";
import { archiveFixture } from "../../../test/support/fixtures.ts";
import { failWith, givenUpOne, pendingOne, streamStep } from "../../../test/support/scripted-steps.ts";
import { hour, sketchEntry, sketchRecord } from "../../../test/support/sketch-backup.ts";
import {
  backup,
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  three,
  unanswered,
  whole,
} from "../../../test/support/sketch-situation.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { writeBackup } from "../../../test/support/write-backup.ts";
import { WrittenRepository } from "../../../test/support/written-repository.ts";
import { type EarlierStream, encodeRecord, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { noWords, type OperatorWords } from "../plan/plan-request.ts";
import { emptyLedger } from "../state/ledger.ts";
import { peerIdOf } from "../state/peer-id.ts";
import { checkNames } from "./check-names.ts";
import { type DirectoryBackup, findBackups, withEarlierBackups } from "./find-backups.ts";
import { findInRepository } from "./find-in-repository.ts";
import { RecoveryBackups } from "./recovery-backups.ts";
import { selectForCluster, usableBackups } from "./usable-backups.ts";

const probeOf = (situation: Partial<Situation> = {}) =>
  sketchRequest({ servers: three, ...situation }).clusterState.later;
const directory = (stream: string, cluster: string | null = null) =>
  ({ backup: backup(stream), cluster, stored: { stream } }) as DirectoryBackup;

describe("the backup directories that a plan may rely on", () => {
  it("exclude those of another cluster", () => {
    const backups = [directory("HERE", "C"), directory("UNKNOWN"), directory("FOREIGN", "C2")];
    const selection = selectForCluster({ backups, refused: [] }, probeOf());
    assert.deepEqual(
      selection.backups.map(({ stream }) => stream),
      ["HERE", "UNKNOWN"],
    );
    assert.match(selection.refused.join(), /belongs to cluster C2/);
  });

  it("count as verified only once they are read, which happens whenever they may be needed", () =>
    inTemporaryDirectory(async (home) => {
      const { archive, facts } = archiveFixture("2.10.26", "MIXED");
      const path = writeBackup(join(home, "MIXED"), archive, { format: "v1", config: facts.config });
      const candidates = await findBackups([path]);
      const isVerified = async (streams: NonNullable<Situation["streams"]>, options = {}) =>
        (await usableBackups(candidates, probeOf({ streams }), options)).backups[0]?.proven;
      assert.equal(await isVerified([whole("MIXED")]), false);
      assert.equal(await isVerified([whole("MIXED")], { needed: new Set(["MIXED"]) }), true);
      assert.equal(await isVerified([whole("OTHER")]), true);
      assert.equal(await isVerified([replicated("MIXED", ["+n1"], "n1", { lastSeq: 0 })]), true);
      assert.equal(await isVerified([whole("MIXED"), unanswered("MIXED", { account: "OTHER" })]), true);

      const streams = [remembered("A", three), remembered("MIXED", three, { owed: { ...pendingOne, backup: path } })];
      const { backups } = await withEarlierBackups(
        { backups: [directory("MIXED")], refused: [] },
        { ...emptyLedger, streams },
        join(home, "none"),
      );
      assert.deepEqual([backups[1]?.backup.path, backups[1]?.backup.account], [path, "APP"]);
    }));

  it("are all read before an irreversible step, and excluded if that fails", async () => {
    const names = ["ONE", "RESTORED", "LOST", "UNPLACED", "NO_QUORUM", "LEADERLESS", "HEALTHY"];
    const available = new RecoveryBackups({ backups: names.map((name) => directory(name)), refused: [] }, new Set());
    const request = sketchRequest({
      servers: [...three, "!n4", "!n5"],
      streams: [
        unanswered("LOST"),
        unanswered("UNPLACED"),
        replicated("NO_QUORUM", ["+n1", "-n4", "-n5"], null),
        replicated("LEADERLESS", ["+n1", "+n2", "+n3"], null),
        whole("HEALTHY"),
      ],
      memory: [remembered("LOST", ["n4"])],
      backups: await available.backups(probeOf(), {}),
    });
    const deletion = streamStep("delete-stub", "ONE", { givesUp: [givenUpOne] });
    const restore = streamStep("restore", "RESTORED", { arguments: { backup: "backups/APP/RESTORED" } });
    const plan = { ...planOf({ servers: three }), steps: [deletion, restore] };
    assert.equal((await available.verifyBefore(restore, plan, request, {})).changed, false);
    const { changed, damaged, refused } = await available.verifyBefore(deletion, plan, request, {});
    assert.deepEqual([changed, damaged.length, refused], [true, 6, []]);
    assert.deepEqual(await available.backups(probeOf(), {}), [backup("HEALTHY")]);
  });
});

describe("the backups in a repository", () => {
  async function writeRecord({ repository }: WrittenRepository, changes: Partial<StreamRecord>) {
    const writer = repository.recordWriter();
    const location = await writer.add(encodeRecord(sketchRecord({ segments: [], ...changes }), []));
    await writer.finish();
    return location;
  }

  it("include a stream's predecessors, but no state before a purge", async () => {
    const written = await WrittenRepository.init();
    const earlier = async (hours: number, link: Partial<EarlierStream>, created = hour(0)): Promise<EarlierStream> => {
      const takenAt = hour(hours);
      return {
        record: await writeRecord(written, { takenAt, created }),
        packs: [],
        takenAt,
        isContinued: false,
        reason: "",
        ...link,
      };
    };
    const history = [
      await earlier(7, { isContinued: true }),
      await earlier(6, {}),
      await earlier(5, {}),
      await earlier(4, { restoredAt: hour(5) }),
      await earlier(3, {}, hour(-9)),
    ];
    const record = await writeRecord(written, { before: history });
    await written.snapshot(1, [
      sketchEntry({ record, beforeLosses: [hour(6), hour(3)] }),
      sketchEntry({ stream: "DAMAGED" }),
    ]);
    const { backups, refused } = await findInRepository(written.open());
    assert.deepEqual(
      backups.map(({ backup }) => [backup.account, backup.takenAt, backup.role, backup.isListed, backup.isOfOpenLoss]),
      [
        ["APP", hour(10), "single", true, undefined],
        ["APP", hour(6), "single", false, true],
        ["APP", hour(5), "single", false, undefined],
        ["APP", hour(4), "superseded", false, undefined],
        ["APP", hour(3), "superseded", false, undefined],
      ],
    );
    assert.match(refused.join(), /APP\/DAMAGED/);

    const unreachable = Object.assign(written.open(), { readRecord: failWith("STORE_FAILED") });
    await assert.rejects(findInRepository(unreachable), { code: "STORE_FAILED" });
  });
});

describe("the names that the operator types", () => {
  const check = (words: Partial<OperatorWords>) =>
    checkNames(
      { ...noWords, ...words },
      { probe: probeOf({ streams: [whole()] }), ledger: undefined, inBackups: ["OLD"] },
    );

  it("must match exactly", () => {
    check({
      gone: ["n3"],
      drain: [peerIdOf("n1")],
      cluster: "C",
      released: ["APP/*", "APP/ORDERS"],
      restore: ["APP/OLD"],
    });
    for (const words of [
      { gone: ["n3", "n"] },
      { drain: ["n30"] },
      { cluster: "D" },
      { released: ["APP/ORDER"] },
      { released: ["AP/*"] },
      { restore: ["OTHER/OLD"] },
    ]) {
      assert.throws(() => check(words), { code: "USAGE" }, JSON.stringify(words));
    }
  });
});

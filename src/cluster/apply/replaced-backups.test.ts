import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hour, sequences, sketchEntry, sketchRecord, sketchRestore } from "../../../test/support/sketch-backup.ts";
import { replicated, sketchRequest, three } from "../../../test/support/sketch-situation.ts";
import { WrittenRepository } from "../../../test/support/written-repository.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import { type RestoreRecord, restoreKind } from "../../repository/restores/restore-records.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { type EarlierStream, encodeRecord, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { StreamCounters } from "../state/cluster-state.ts";
import { findInRepository } from "./find-in-repository.ts";
import { planWithDoubts } from "./plan-recovery.ts";

/** APP/S was backed up with 100 messages at hour 8, and replaced with the first 90 at hour 11. */
interface Scenario {
  readonly restore?: Partial<RestoreRecord>;
  /** If set, a backup has followed the replace, with this link to the earlier one. */
  readonly link?: Partial<EarlierStream>;
  readonly lastEntry?: Partial<StreamEntry>;
  readonly safetyEntry?: Partial<StreamEntry>;
  readonly live?: Partial<StreamCounters>;
}

/** The last sequence of the backup that "Recover the cluster" would restore. Undefined: the plan is empty. */
async function plannedRestore({ restore, link, lastEntry, safetyEntry, live }: Scenario): Promise<number | undefined> {
  const written = await WrittenRepository.init();
  const writeRecord = async (changes: Partial<StreamRecord>) => {
    const writer = written.repository.recordWriter();
    const location = await writer.add(encodeRecord(sketchRecord({ segments: [], ...changes }), []));
    await writer.finish();
    return location;
  };
  let entry = sketchEntry({ record: await writeRecord({}), takenAt: hour(8) });
  if (link) {
    const before = [{ record: entry.record, packs: [], takenAt: hour(8), isContinued: false, reason: "", ...link }];
    const record = await writeRecord({ takenAt: hour(12), through: 90, live: sequences(1, 90), before });
    entry = sketchEntry({ record, takenAt: hour(12) });
  }
  await written.snapshot(2, [{ ...entry, ...lastEntry }]);
  if (safetyEntry) await written.snapshot(1, [{ ...entry, takenAt: hour(10), isSafety: true, ...safetyEntry }]);
  const after = { created: hour(0), messages: 90, lastSequence: 90, lastTime: hour(6) };
  const streams = [sketchRestore({ action: "replace", backups: [], after, ...restore })];
  await writeReport(written.repository, restoreKind, { streams });

  const backups = (await findInRepository(written.open())).backups.map(({ backup }) => backup);
  const state = { messages: 90, bytes: 900, firstSeq: 1, lastSeq: 90, deleted: 0, firstTime: hour(1), ...live };
  const stream = replicated("S", ["+n1", "+n2", "+n3"], "n1", { created: hour(0), lastSeq: state.lastSeq, state });
  const { steps } = planWithDoubts(
    sketchRequest({ servers: three, streams: [stream], backups, words: { ifExists: "merge" } }),
  );
  if (steps.length === 0) return undefined;
  const restoredPath = steps.find(({ kind }) => kind === "restore")?.arguments.backup;
  return backups.find(({ path }) => path === restoredPath)?.lastSeq ?? assert.fail("the plan has no restore");
}

const link = { restoredAt: hour(11) };

describe("CP-120: a stream that was replaced with an earlier state", () => {
  it("needs no recovery before the next backup", async () => {
    assert.equal(await plannedRestore({}), undefined);
    assert.equal(await plannedRestore({ safetyEntry: {} }), undefined);
  });

  it("needs no recovery after the next backup", async () => {
    assert.equal(await plannedRestore({ link }), undefined);
  });

  it("is recovered from a later loss without the discarded messages", async () => {
    assert.equal(await plannedRestore({ link, live: { lastSeq: 80 } }), 90);
  });

  const lossesInBothPhases: Record<string, Scenario> = {
    "the replace was on other servers": { restore: { isElsewhere: true } },
    "the replace was in another account": { restore: { account: "OTHER" } },
    "the replace is older than the backup": { restore: { at: hour(7) } },
    "the restore was a merge": { restore: { action: "merge" } },
    "a loss is still open": { lastEntry: { beforeLosses: [hour(8)] } },
  };
  for (const [reason, scenario] of Object.entries(lossesInBothPhases)) {
    it(`has lost data if ${reason}`, async () => {
      assert.deepEqual([await plannedRestore(scenario), await plannedRestore({ ...scenario, link })], [100, 100]);
    });
  }

  const losses: Record<string, Scenario> = {
    "it has less than the replace restored": { live: { lastSeq: 89 } },
    "it was emptied and refilled since": { live: { firstTime: hour(13) } },
    "the latest backup was requested": { restore: { isOfLatest: true } },
    "the restore found messages missing": { restore: { compared: [{ backups: [hour(8)], missing: 10 }] } },
    "the safety backup found a loss": { safetyEntry: { beforeLosses: [hour(8)] } },
    "the next backup did not confirm the replace": { link: {} },
  };
  for (const [reason, scenario] of Object.entries(losses)) {
    it(`has lost data if ${reason}`, async () => assert.equal(await plannedRestore(scenario), 100));
  }
});

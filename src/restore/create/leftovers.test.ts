import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planFor, targetOf } from "../../../test/support/swap-model/fake-backup.ts";
import {
  FakeServer,
  permissionError,
  streamInfo,
  timedOut,
  withState,
} from "../../../test/support/swap-model/fake-server.ts";
import { SwapScene } from "../../../test/support/swap-model/swap-scene.ts";
import { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { setAside, withCreationMark } from "../../jetstream/set-aside-config.ts";
import type { PendingRestores } from "../journal/pending/pending-restores.ts";
import { replicaWait } from "../plan/replicas-behind.ts";
import { createStream } from "./creation.ts";
import { markFor } from "./creation-mark.ts";
import { findLeftovers, withLeftovers } from "./find-leftovers.ts";
import { conflictWithMerges } from "./unfinished-merges.ts";

const deletion = "STREAM.DELETE.S";
const open = streamInfo();
const unopened = streamInfo(setAside(open.config, "restored"));
const blocked = streamInfo(setAside(open.config, "blocked"));
const copying = streamInfo({ ...unopened.config, sources: [{ name: "O" }] });
const marked = (mark = "other.1", messages = 20) => streamInfo(withCreationMark(unopened.config, mark), messages);

describe("the leftovers of interrupted restores", () => {
  interface Situation {
    readonly live?: StreamInfo;
    readonly note?: object;
    readonly running?: boolean;
    readonly isLocked?: boolean;
    readonly isSilent?: boolean;
    readonly isNoted?: boolean;
    readonly isCluster?: boolean;
    readonly wanted?: string;
  }

  async function isLeftover(situation: Situation): Promise<boolean> {
    const { live, note, running, isLocked, isSilent, isNoted, isCluster = true, wanted = "S" } = situation;
    const server = new FakeServer({ isCluster }).put(streamInfo({ name: "S2" }), ...(live ? [live] : []));
    const job = { ...server, lock: { isTaken: async (name: string) => isLocked && name === "S" } };
    const target = { ...targetOf(server), ...(isSilent && { streams: [server.get("S2")], missing: ["S"] }) };
    const pending = {
      found: note ? [{ restore: { stream: "S", before: {}, ...note }, running }] : [],
      noted: new Set([isNoted ? "S" : "S2"]),
    };
    const result = await findLeftovers(job as never, { target, pending } as never, [wanted]);
    assert.deepEqual(server.writes, []);
    if (!result.leftovers) return false;
    assert.deepEqual([[...result.leftovers.keys()], result.streams, result.missing], [["S"], [server.get("S2")], []]);
    return true;
  }

  it("leave other unresponsive streams listed", () => {
    const target = { ...targetOf(new FakeServer()), missing: ["S", "S2"] };
    assert.deepEqual(withLeftovers(target, new Map([["S", undefined]])).missing, ["S2"]);
  });

  it("exclude a stream whose replicas are all silent, even with a note", async () => {
    const server = new FakeServer({ isCluster: true }).fail("STREAM.", timedOut());
    const input = { target: { ...targetOf(server), missing: ["S"] }, pending: { found: [], noted: new Set(["S"]) } };
    assert.equal((await findLeftovers(server as never, input as never, ["S"])).leftovers, undefined);
  });

  const leftovers: Record<string, Situation> = {
    "a stream with a creation's marker": { live: marked() },
    "the unopened stream of a replacement": { live: unopened, note: {} },
    "the name that a cluster may hold for a replacement": { note: {} },
    "a leaderless stream with a marker": { live: marked(), isSilent: true },
    "a leaderless unopened stream with a note": { live: unopened, isSilent: true, isNoted: true },
    "a name without replicas that has a note": { isSilent: true, isNoted: true },
  };
  const others: Record<string, Situation> = {
    "a marked stream that is locked": { live: marked(), isLocked: true },
    "an unopened stream without a note": { live: unopened },
    "an open stream": { live: open, note: {} },
    "a blocked stream": { live: blocked, note: {} },
    "an unopened stream that has sources": { live: copying, note: {} },
    "the stream of a merge": { live: unopened, note: { merge: {} } },
    "a stream without a safety backup": { live: unopened, note: { before: null } },
    "the stream of a running restore": { live: unopened, note: {}, running: true },
    "a stream that the job does not restore": { live: unopened, note: {}, wanted: "S2" },
    "a free name on a standalone server": { note: {}, isCluster: false },
    "a leaderless open stream": { live: open, note: {}, isSilent: true, isNoted: true },
    "a leaderless stream without a note": { live: unopened, isSilent: true },
    "a leaderless stream that the job does not restore": { live: marked(), isSilent: true, wanted: "S2" },
  };
  for (const [name, situation] of Object.entries(leftovers))
    it(`include ${name}`, async () => assert.ok(await isLeftover(situation)));
  for (const [name, situation] of Object.entries(others))
    it(`exclude ${name}`, async () => assert.ok(!(await isLeftover(situation))));
});

describe("a creation", () => {
  const emptyTarget = targetOf(new FakeServer());
  const pendingOf = (scene: FakeServer) =>
    ({
      noted: new Set(),
      connectedAs: async () => ({}),
      settle: async () => scene.record("settle"),
      note: async () => {
        scene.record("note");
        return { remove: async () => scene.record("remove note"), told: () => {} };
      },
    }) as unknown as PendingRestores;

  async function create(scene: SwapScene, leftovers: Record<string, StreamInfo | undefined>): Promise<void> {
    const job = { ...scene.job, pending: pendingOf(scene), wait: replicaWait(), lockedAt: scene.clock.time };
    await createStream(
      scene.context,
      job,
      await planFor({ ...emptyTarget, leftovers: new Map(Object.entries(leftovers)) }),
    );
  }
  const markOf = async (backedUp?: StreamInfo, target = emptyTarget, server = new FakeServer()) =>
    await markFor(server.session, await planFor(target, backedUp), pendingOf(server));

  it("SW-04: waits for an interrupted transfer to end, and then replaces its leftover", async () => {
    for (const [live, planned] of [
      [open, open],
      [unopened, undefined],
      [marked(), undefined],
    ] as const) {
      const scene = new SwapScene().put(live);
      await create(scene, { S: planned });
      const expected = ["note", deletion, "transfer", "remove note", "settle"];
      assert.deepEqual([scene.only(...expected), scene.get().config.subjects], [expected, ["s.>"]]);
      assert.equal(scene.clock.time, 1_006_000);
    }
  });

  it("SW-05: does not delete a stream that may have messages of its own", async () => {
    const cases = [
      [streamInfo({}, 6), { S: open }],
      [withState(open, { last_seq: 6 }), { S: open }],
      [streamInfo({}, 5, 102), { S: open }],
      [open, { S: undefined, S2: open }],
      [blocked, { S: undefined }],
      [copying, { S: undefined }],
    ] as const;
    for (const [live, leftovers] of cases) {
      const scene = new SwapScene().put(live);
      await assert.rejects(create(scene, leftovers), { code: "STREAM_EXISTS" });
      assert.deepEqual(scene.only(deletion, "settle", "remove note"), ["remove note"]);
    }
  });

  it("SW-05: does not delete the unopened stream of another restore when it retries", async () => {
    const scene = new SwapScene().put(unopened);
    scene.fail("transfer", new RelightError("TIMEOUT", "", { context: { noReceiver: true } }), 1);
    await assert.rejects(create(scene, { S2: unopened }), { code: "TIMEOUT" });
    assert.deepEqual(scene.get(), unopened);
  });

  it("SW-04: adopts only a complete transfer of the same backup that the cluster listens for", async () => {
    const mark = await markOf();
    const cluster = () => new SwapScene({}, { isCluster: true });
    const cases = [
      [cluster().put(marked(mark)), []],
      [cluster().put(marked(mark, 19)), [deletion]],
      [cluster().put(marked(await markOf(streamInfo({}, 20, 11)))), [deletion]],
      [cluster().put(marked(await markOf(streamInfo({ max_msgs: 99 }, 20, 10)))), [deletion]],
      [cluster().put(marked(mark)).fail("_RELIGHT.", timedOut()), [deletion]],
      [cluster().put(marked(mark)).fail("STREAM.UPDATE.S", permissionError()), [deletion]],
    ] as const;
    for (const [scene, deletions] of cases) {
      await create(scene, { S: undefined });
      assert.deepEqual([scene.only(deletion), scene.get().config.subjects], [deletions, ["s.>"]]);
    }
  });

  it("keeps its note if a partial stream remains", async () => {
    const scene = new SwapScene().fail("transfer", new RelightError("RESTORE_FAILED", "", { context: { left: "S" } }));
    await assert.rejects(create(scene, {}), { code: "RESTORE_FAILED" });
    assert.deepEqual(scene.only("note", "remove note", "settle"), ["note"]);
  });

  it("marks a stream as disposable only if no message can reach it, and it can be opened", async () => {
    for (const config of [{ sources: [{ name: "O" }] }, { mirror: { name: "O" }, subjects: [] }, { sealed: true }]) {
      assert.equal(await markOf(streamInfo(config)), undefined);
    }
    const wildcard = streamInfo({ name: "W", subjects: ["w", "*.w"] });
    assert.equal(
      await markOf(open, { ...emptyTarget, streams: [streamInfo({ name: "T", subjects: ["t"] }), wildcard] }),
      undefined,
    );
    assert.equal(await markOf(open, emptyTarget, new FakeServer().fail("STREAM.UPDATE.S", timedOut())), undefined);
  });

  it("is refused if it would end an unfinished merge that has saved messages, or take its subjects", () => {
    const conflicts = (stream: string, subjects: string[], saved: number[], action = "create"): boolean => {
      const note = { stream: "S", config: { subjects: ["x", "s.>"] }, saved: saved.map((messages) => ({ messages })) };
      const prepared = { source: { stream: "S" }, plan: { action, stream, config: { subjects } } };
      const unrelated = { stream: "S2", config: { subjects: [">"] }, saved: [{ messages: 1 }] };
      return conflictWithMerges(prepared as never, [unrelated, note] as never) !== undefined;
    };
    assert.deepEqual([conflicts("S", [], [0, 1]), conflicts("COPY", ["y", "s.a"], [])], [true, true]);
    assert.deepEqual(
      [conflicts("S", ["s.a"], [0]), conflicts("COPY", ["y"], [1]), conflicts("S", [], [1], "skip")],
      [false, false, false],
    );
  });
});

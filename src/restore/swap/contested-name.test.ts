import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { FakeServer, skipSystemSleeps, streamInfo, timedOut } from "../../../test/support/swap-model/fake-server.ts";
import { InstantClock } from "../../../test/support/swap-model/instant-clock.ts";
import { SwapScene } from "../../../test/support/swap-model/swap-scene.ts";
import { apiError } from "../../jetstream/api-error.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { findOrFree, freeIfSilent, holdsNothing } from "./contested-name.ts";
import { findFresh } from "./observe-stream.ts";
import { plannedFact, type ServerFact } from "./swap-job.ts";

const replica = (last_seq: number, subject = "orders", num_replicas = 3): StreamInfo =>
  ({ config: { name: "ORDERS", subjects: [subject], num_replicas }, state: { last_seq } }) as unknown as StreamInfo;
const refusal = (err_code: number) => apiError("STREAM.INFO.ORDERS", { code: 404, err_code });
const missing = refusal(10059);
const offline = refusal(10118);
const noMessage = refusal(10037);

describe("a stream without a leader", () => {
  it("MG-15: holds nothing if the replicas lack it or have only what a restore sent, or its only one is empty", () => {
    assert.ok(holdsNothing([missing, replica(50, "_RELIGHT.RESTORED.orders")]));
    assert.ok(holdsNothing([missing]));
    assert.ok(holdsNothing([replica(0, "orders", 1)]));
  });

  it("MG-15: may hold messages if a replica is open to publishers, is offline or leads, or if all are silent", () => {
    assert.ok(!holdsNothing([replica(1, "orders", 1)]));
    assert.ok(!holdsNothing([replica(0), replica(0), replica(0)]), "one replica may have given all these answers");
    assert.ok(!holdsNothing([missing, offline]));
    assert.ok(!holdsNothing([missing, noMessage]));
    assert.ok(!holdsNothing([]));
  });
});

describe("freeing a name in a cluster", () => {
  beforeEach(skipSystemSleeps);
  afterEach(() => mock.reset());

  const deleted = ["STREAM.DELETE.S"];
  const unopened = streamInfo({ subjects: ["_RELIGHT.RESTORED.s"], num_replicas: 3 });
  const cluster = () => new FakeServer({ isCluster: true });
  const leaderless = (info: StreamInfo) =>
    cluster()
      .put({ ...info, cluster: {} })
      .fail("STREAM.MSG.", timedOut());
  const silent = () => leaderless(unopened).fail("STREAM.INFO.S", timedOut());
  const find = (server: FakeServer) =>
    findOrFree({ clock: Object.assign(new InstantClock(1_500), { time: 60_000 }) }, server.api, "S");

  it("MG-15: deletes an unopened stream that gets no leader", async () => {
    const server = leaderless(unopened);
    assert.equal(await find(server), undefined);
    assert.deepEqual(server.writes, deleted);
  });

  it("MG-15: keeps a stream that gets a leader, even a late one", async () => {
    for (const polls of [0, 3, 4]) {
      const server = leaderless(unopened).on("STREAM.NAMES", () => {}, polls);
      assert.deepEqual(await find(server.once("STREAM.NAMES", () => server.put(unopened))), unopened);
      assert.deepEqual(server.writes, []);
    }
  });

  it("MG-15: keeps a stream that is silent or may have messages", async () => {
    for (const server of [
      silent(),
      leaderless(streamInfo()),
      leaderless(streamInfo({ subjects: ["_RELIGHT.BLOCKED.s"] })),
    ]) {
      await assert.rejects(find(server), { code: "STREAM_OFFLINE" });
      assert.deepEqual(server.writes, []);
    }
  });

  it("deletes nothing if the name is not listed", async () => {
    const server = cluster()
      .put(streamInfo({ name: "S2" }))
      .fail("STREAM.INFO.S", timedOut());
    assert.deepEqual([await find(server), await freeIfSilent(server.api, "S"), server.writes], [undefined, false, []]);
  });

  it("assumes a dead server only if no request gets a response", async () => {
    const dead = silent().fail("STREAM.DELETE.S", timedOut());
    assert.deepEqual([await freeIfSilent(dead.api, "S"), dead.writes], [true, deleted]);
    for (const server of [
      leaderless(unopened).fail("STREAM.INFO.S", timedOut(), 5),
      cluster().put(unopened).fail("STREAM.INFO.S", timedOut()),
    ]) {
      assert.deepEqual([await freeIfSilent(server.api, "S"), server.writes], [false, []]);
    }
  });

  it("happens only after a failure, once the planned stream is gone and no transfer runs", async () => {
    const { order } = new SwapScene();
    const planned = plannedFact(order);
    const deleting: ServerFact = { kind: "deleting", consumers: [] };
    const setback: ServerFact = { kind: "setback", cause: "failure", error: undefined };
    const cases: [facts: ServerFact[], isSending: boolean, writes: string[]][] = [
      [[planned, deleting, setback], false, deleted],
      [[plannedFact({ ...order, work: "create", live: undefined })], false, deleted],
      [[planned, deleting, setback], true, []],
      [[planned, deleting], false, []],
      [[planned, setback], false, []],
    ];
    for (const [facts, isSending, writes] of cases) {
      const server = leaderless(unopened);
      await Promise.allSettled([findFresh({ clock: new InstantClock(5_000) }, server.session, facts, isSending)]);
      assert.deepEqual(server.writes, writes);
    }
  });
});

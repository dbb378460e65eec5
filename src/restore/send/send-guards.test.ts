import assert from "node:assert/strict";
import { describe, it, mock } from "node:test";
import { planFor, targetOf } from "../../../test/support/swap-model/fake-backup.ts";
import {
  FakeServer,
  permissionError,
  second,
  serverError,
  streamInfo,
  timedOut,
  withState,
} from "../../../test/support/swap-model/fake-server.ts";
import { InstantClock } from "../../../test/support/swap-model/instant-clock.ts";
import { RelightError } from "../../errors.ts";
import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { StreamConfig, StreamInfo, StreamSource } from "../../jetstream/api-types.ts";
import { keeperDescription } from "../../jetstream/capture/own-consumers.ts";
import { sourceKey } from "../../jetstream/copies/source-positions.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import type { Wire } from "../../jetstream/wire/wire.ts";
import { copyName, type LiveCopy } from "../plan/live-copies.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { PlannedCopy } from "../plan/restore-plan.ts";
import { setCopyStarts } from "./copies/continue-copies.ts";
import { executeRestore } from "./execute-restore.ts";
import { findHalfStarted } from "./find-half-started.ts";
import { isAbandoned } from "./is-abandoned.ts";
import { publishRestore } from "./publish/publish-restore.ts";
import { recreateConsumers } from "./publish/recreate-consumers.ts";
import { proveAfterLostAnswer, proveRestored } from "./read-back.ts";
import { resetToFloors } from "./repair-consumers.ts";
import { sendArchive } from "./send-archive.ts";
import { verifiesWhileSending } from "./send-backup.ts";

const restored = streamInfo({}, 20, 10);
const position = (sequence: number) => ({
  delivered: { consumer_seq: sequence, stream_seq: sequence },
  ack_floor: { consumer_seq: sequence, stream_seq: sequence },
});
const archived = (name: string, config: object = {}) =>
  ({ name, config: { durable_name: name, ...config }, state: position(4) }) as unknown as ConsumerFacts;

async function planWith(consumers: readonly ConsumerFacts[] = [], backedUp = restored): Promise<PreparedRestore> {
  const prepared = await planFor(targetOf(new FakeServer()), backedUp);
  const expected = { ...prepared.plan.expected, consumers: consumers.map(({ name }) => name) };
  return { ...prepared, plan: { ...prepared.plan, expected }, facts: { ...prepared.facts, consumers } };
}

describe("the verification of a restored stream", () => {
  const incomplete = () => [
    new FakeServer().put(streamInfo({}, 19, 10)),
    new FakeServer().put(restored).once("STREAM.MSG.").fail("STREAM.MSG.", serverError(ApiErrorCode.noMessage)),
  ];

  it("fails if a message is missing or unreadable", async () => {
    for (const server of incomplete())
      await assert.rejects(proveRestored(server.session, await planWith(), server.context), {
        code: "RESTORE_MISMATCH",
      });
    const slow = new FakeServer().put(restored).fail("STREAM.MSG.", timedOut());
    await assert.rejects(proveRestored(slow.session, await planWith(), slow.context), { code: "TIMEOUT" });
  });

  it("passes with a note if the user may not read messages", async () => {
    const server = new FakeServer().put(restored).fail("STREAM.MSG.", permissionError());
    const { outcome } = await proveRestored(server.session, await planWith(), server.context);
    assert.match(outcome.notes.join(), /sample messages could not be read/);
  });

  it("waits for counters that settle after the restore", async () => {
    let probes = 0;
    const server = new FakeServer().put(restored);
    server.on("STREAM.INFO.S", () => (++probes < 4 ? streamInfo({}, 19, 10) : restored));
    assert.deepEqual((await proveRestored(server.session, await planWith(), server.context)).outcome.mismatches, []);
  });

  it("accepts a failed transfer only if its response was lost and the stream is complete", async () => {
    const isAccepted = async (server: FakeServer, error: Error) =>
      Boolean(await proveAfterLostAnswer(server.session, await planWith(), error, server.context));
    assert.equal(await isAccepted(new FakeServer().put(restored), timedOut()), true);
    assert.equal(await isAccepted(new FakeServer().put(restored), new RelightError("STREAM_EXISTS", "")), false);
    for (const server of [...incomplete(), new FakeServer()]) assert.equal(await isAccepted(server, timedOut()), false);
  });

  it("recreates missing consumers once, and only if nothing else is wrong", async () => {
    for (const [live, expected] of [
      [restored, [["b"]]],
      [streamInfo({}, 19, 10), []],
    ] as const) {
      const server = new FakeServer().put(live).putConsumer("S", "a", position(4));
      const calls: unknown[] = [];
      const prepared = await planWith([archived("a"), archived("b")]);
      await assert.rejects(
        proveRestored(server.session, prepared, server.context, { recreate: async (names) => void calls.push(names) }),
        { code: "RESTORE_MISMATCH" },
      );
      assert.deepEqual(calls, expected);
    }
  });

  it("deletes only Relight's own consumers", async () => {
    const consumers = [
      archived("app"),
      archived("own", { description: keeperDescription }),
      archived("similar", { description: `${keeperDescription}!` }),
    ];
    const server = new FakeServer().put(restored);
    for (const { name } of consumers) server.putConsumer("S", name, position(4));
    await proveRestored(server.session, await planWith(consumers), server.context);
    assert.deepEqual(server.writes, ["CONSUMER.DELETE.S.own"]);
  });

  it("recreates a consumer that was reset only in the merge of a replicated work queue", async () => {
    const cluster = { leader: "n1" };
    const cases = [
      ["merge", "workqueue", 3, ["CONSUMER.DELETE.S.c", "CONSUMER.CREATE.S.c"]],
      ["merge", "workqueue", 1, []],
      ["merge", "limits", 3, []],
      ["replace", "workqueue", 3, []],
    ] as const;
    for (const [action, retention, num_replicas, writes] of cases) {
      const server = new FakeServer()
        .put(restored)
        .putConsumer("S", "c", { cluster })
        .putConsumer("S", "c2", { ...position(4), cluster });
      const prepared = await planWith([archived("c"), archived("c2")]);
      const plan = { ...prepared.plan, action, config: { ...prepared.plan.config, retention, num_replicas } };
      await executeRestore(server.session, { ...prepared, plan }, { ...server.context, isSent: true });
      assert.deepEqual(server.writes, writes);
    }
  });
});

it("deletes an existing consumer only after the server has rejected its creation, and never as the last step", async () => {
  const create = "CONSUMER.CREATE.S.c";
  const { facts } = await planWith([{ ...archived("c"), state: undefined }]);
  for (const [error, attempts] of [
    [timedOut(), 1],
    [permissionError(), 1],
    [serverError(10148), 5],
  ] as const) {
    const server = new FakeServer().fail(create, error).on("CONSUMER.DELETE.S.c", () => ({}));
    await assert.rejects(recreateConsumers({}, server.api, restored.config, facts), { code: error.code });
    assert.deepEqual([server.writes.length, server.writes.at(-1)], [2 * attempts - 1, create]);
  }
});

describe("a restore that publishes its messages", () => {
  async function publish(server: FakeServer, config: Partial<StreamConfig> = {}): Promise<void> {
    const prepared = await planWith([archived("c")], withState(streamInfo(config), { messages: 0 }));
    await publishRestore(
      server.session,
      { ...prepared, plan: { ...prepared.plan, route: "by-message" } },
      server.context,
    );
  }

  it("neither purges nor deletes the stream of another client or restore", async () => {
    for (const live of [streamInfo(), streamInfo({ description: interimNames.description("other") })]) {
      const server = new FakeServer().put(live);
      await assert.rejects(publish(server), { code: "STREAM_EXISTS" });
      assert.deepEqual(server.writes, ["STREAM.CREATE.S", "STREAM.DELETE.S_relight_ID"]);
    }
  });

  it("deletes its own stream after a failure, unless publishers could reach it", async () => {
    for (const [step, isKept] of [
      ["STREAM.PURGE.S", false],
      ["CONSUMER.CREATE.S.c", false],
      ["STREAM.UPDATE.S", true],
    ] as const) {
      // The first update opens the stream, and the second one sets its retention.
      const server = new FakeServer().once("STREAM.UPDATE.S").fail(step, timedOut());
      await assert.rejects(publish(server, { retention: "interest" }), { code: "TIMEOUT" });
      assert.equal(server.streams.has("S"), isKept);
    }
  });

  it("continues after the last sequence, and enables interest retention after creating the consumers", async () => {
    const server = new FakeServer();
    const observed: unknown[] = [];
    server.once("STREAM.PURGE.S", (body) => observed.push(body));
    server.once("CONSUMER.CREATE.S.c", () => observed.push(server.get().config.retention));
    await publish(server, { retention: "interest" });
    assert.deepEqual([...observed, server.get().config.retention], [{ seq: 6 }, "limits", "interest"]);
  });
});

it("does not free the name if the archive fails before its first piece", async () => {
  const session = {
    ...new FakeServer().session,
    dedicate: async () => ({ roundTripMs: 0, close: async () => {} }) as Wire,
  };
  const damaged = new RelightError("ARCHIVE_DAMAGED", "damaged");
  const archive = () => ({ [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(damaged) }) });
  const beforeRequest = mock.fn(async () => {});
  const toSend = { config: restored.config, archive, isInChunks: true, size: (await planWith()).backup };
  await assert.rejects(sendArchive(session, toSend, { beforeRequest }), { code: damaged.code });
  assert.equal(beforeRequest.mock.callCount(), 0);
});

it("never defers the verification of a replacement, a v2 archive, or a file that is sent to a cluster", () => {
  const isDeferred = (plan: object, backup: object = {}, isCluster = false, basis = "described") =>
    verifiesWhileSending(new FakeServer({ isCluster }).session, {
      plan: { action: "create", route: "as-v1", ...plan },
      backup,
      content: { basis },
    } as PreparedRestore);
  const file = { archive: {}, storedBytes: 2 ** 30 };
  assert.deepEqual([isDeferred({}), isDeferred({ route: "as-is", format: "v1" }, file)], [true, true]);
  for (const plan of [{ action: "replace" }, { route: "as-is", format: "v2" }, { route: "by-message", format: "v1" }])
    assert.equal(isDeferred(plan), false);
  assert.deepEqual([isDeferred({}, file, true), isDeferred({}, {}, false, "rough")], [false, false]);
});

it("takes a stream for an abandoned restore only if the cluster has never started it", async () => {
  const cluster = () => new FakeServer({ isCluster: true });
  const replicated = (group: object) => ({ ...streamInfo({ num_replicas: 3 }), cluster: { leader: "n1", ...group } });
  const withConsumer = withState(restored, { consumer_count: 1 });
  const silentConsumer = cluster().put(withConsumer).putConsumer("S", "c").fail("CONSUMER.INFO.", timedOut());
  silentConsumer.on("CONSUMER.LIST.S", () => ({ total: 1, consumers: [], missing: ["c"] }));
  const cases: Record<string, readonly [FakeServer, StreamInfo, boolean, string?]> = {
    "no Raft group": [cluster(), replicated({}), true],
    "a Raft group": [cluster(), replicated({ raft_group: "g" }), false],
    followers: [cluster(), replicated({ replicas: [{}] }), false],
    "no leader": [cluster(), replicated({ leader: "" }), false],
    "the backup's creation time": [cluster(), restored, true, restored.created],
    "the same on a standalone server": [new FakeServer(), restored, false, restored.created],
    "another creation time": [cluster(), restored, false, second(9)],
    "an unassigned consumer": [cluster().put(withConsumer), withConsumer, true],
    "an assigned consumer": [cluster().put(withConsumer).putConsumer("S", "c"), withConsumer, false],
    "a silent consumer": [silentConsumer, withConsumer, false],
    "an expired consumer": [cluster().put(restored), withConsumer, false],
  };
  for (const [name, [server, info, expected, created]] of Object.entries(cases))
    assert.equal(await isAbandoned(server.api, info, created), expected, name);
});

it("sets the start of only the planned sources, in the copy's own account, without losing a concurrent update", async () => {
  const sources = [{ name: "A" }, { name: "B" }, { name: "AB", opt_start_seq: 3 }] as const;
  const server = new FakeServer().put(streamInfo({ sources }));
  const home = new FakeServer({ account: "OTHER" }).put(streamInfo({ sources }));
  const setStart = (source: StreamSource, startSequence?: number) => {
    const live = { info: home.get(), source, home: { api: home.api, account: "OTHER" } } as unknown as LiveCopy;
    return setCopyStarts(
      server.api,
      [{ stream: copyName(live), source: sourceKey(source), startSequence } as PlannedCopy],
      [live],
    );
  };
  await Promise.all([setStart(sources[0], 7), setStart(sources[1], 9), setStart(sources[2])]);
  assert.deepEqual(
    [home.get().config.sources?.map(({ opt_start_seq }) => opt_start_seq), server.writes],
    [[7, 9, 3], []],
  );
});

it("takes a consumer for half-started only if the receiving server has never started it", async () => {
  const withReplica = (replica: object) => ({
    cluster: {
      leader: "n2",
      replicas: [
        { name: "n4", current: true },
        { name: "n1", ...replica },
      ],
    },
  });
  const consumers = {
    unclustered: {},
    neverHeard: withReplica({}),
    current: withReplica({ current: true }),
    lagging: withReplica({ active: 1 }),
    otherServer: withReplica({ name: "n3" }),
    leaderless: { cluster: {} },
  };
  const server = new FakeServer().put({ ...restored, cluster: { leader: "n1" } });
  for (const [name, fields] of Object.entries(consumers)) server.putConsumer("S", name, fields);
  const halfStarted = await findHalfStarted({ clock: new InstantClock(5_000) }, server.api, "S", [
    ...Object.keys(consumers),
    "missing",
  ]);
  assert.deepEqual(halfStarted, ["unclustered", "neverHeard"]);
});

it("resets only the chosen durable consumers, to the first unacknowledged message", async () => {
  const resets: unknown[] = [];
  const server = new FakeServer().put(restored).on("CONSUMER.RESET.", (body) => resets.push(body));
  const ineligible = [
    archived("ephemeral", { durable_name: "" }),
    archived("new", { deliver_policy: "new" }),
    { ...archived("unstarted"), state: undefined },
  ];
  const chosen = {
    ...archived("c"),
    state: { ...position(4), delivered: position(9).delivered, pending: 5 },
  } as ConsumerFacts;
  await resetToFloors(
    server.api,
    await planWith([archived("other"), ...ineligible, chosen]),
    ({ name }) => name !== "other",
  );
  assert.deepEqual([server.log, resets], [["STREAM.INFO.S", "CONSUMER.RESET.S.c"], [{ seq: 5 }]]);
});

it("sends no reset to a consumer that may have a replica before 2.14, which would crash", async () => {
  const cluster = { name: "east", leader: "n1", replicas: [{ name: "unknown", current: true, active: 1 }] };
  const server = new FakeServer().put({ ...restored, cluster });
  server.api.hostVersionIn = () => ({ ...server.api.serverVersion, hasUnknownMembers: true });
  await resetToFloors(server.api, await planWith([archived("c")]), () => true);
  assert.deepEqual(server.log, ["STREAM.INFO.S"]);
});

/** What a probe concludes from the servers' responses. A failed request must never look like an absent object. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type NatsConnection, PermissionViolationError, RequestError, TimeoutError } from "@nats-io/nats-core";
import { decisionTable } from "../../../test/support/decision-table.ts";
import {
  counters,
  created,
  ledgerEntry,
  noAnswer,
  oldMessages,
  recreatedAt,
  streamSettings,
} from "../../../test/support/situation-parts.ts";
import { sketchProbe } from "../../../test/support/sketch-cluster.ts";
import { sketchConsumer } from "../../../test/support/sketch-consumer.ts";
import { before, now, rememberingServer, three, whole } from "../../../test/support/sketch-situation.ts";
import { TestClock } from "../../../test/support/test-clock.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { allStreams, type Probe, streamIn } from "../state/cluster-state.ts";
import { isKnown, type Known, knownOr } from "../state/known.ts";
import { emptyLedger } from "../state/ledger.ts";
import type { ObservedStream } from "../state/observed-stream.ts";
import { peerIdOf } from "../state/peer-id.ts";
import { type ObserveOptions, observeCluster, readClusterState } from "./observe-cluster.ts";

/** Replies by subject. An error is thrown, and a function gets the request's body. Other subjects time out. */
type Replies = Readonly<Record<string, unknown>>;
const timeout = new TimeoutError();
const denied = new RequestError("Permissions Violation", {
  cause: new PermissionViolationError("Permissions Violation for Publish", "publish", "$JS.API"),
});
const apiError = (code: number) => ({ error: { code: 500, err_code: code, description: "failed" } });

const config = { name: "ONE", num_replicas: 2, storage: "file" };
const stateAt = (lastSeq: number) => ({
  messages: lastSeq,
  bytes: lastSeq * 100,
  first_seq: 1,
  last_seq: lastSeq,
  first_ts: before(9e6),
  last_ts: now,
  consumer_count: 0,
});
const cluster = { name: "C", leader: "n1", raft_group: "G", replicas: [{ name: "n2", current: true }] };
const info = { config, created, cluster, state: stateAt(10) };
const meta = { leader: "n1", cluster_size: 2, replicas: cluster.replicas };
const ping = (name: string) => ({
  server: { name, id: name, cluster: "C", ver: "2.12.0", jetstream: true, time: now },
  statsz: {
    active_servers: 2,
    start: created,
    jetstream: { config: { max_storage: 100 }, stats: { storage: 10, reserved_storage: 30 }, meta },
  },
});
const jsz = (changes: object) => ({
  data: {
    streams: 1,
    account_details: [{ name: "label", id: "APP", stream_detail: [{ name: "ONE", ...info, ...changes }] }],
  },
});
const healthy: Replies = {
  PING: [ping("n1"), ping("n2")],
  "n1.JSZ": jsz({ state: stateAt(9) }),
  "n2.JSZ": jsz({ state: stateAt(8) }),
  "n1.HEALTHZ": { data: { status: "ok" } },
  "n2.HEALTHZ": { data: { status: "ok" } },
  "$SYS.REQ.USER.INFO": { data: { account: "APP" } },
  "STREAM.NAMES": { total: 1, streams: ["ONE"] },
  "STREAM.INFO.ONE": info,
};
const noReplicas = { "n1.JSZ": { data: {} }, "n2.JSZ": { data: {} } };

function connect(changes: Replies): ObserveOptions {
  const replies = { ...healthy, ...changes };
  const message = (body: unknown) => ({ data: Buffer.from(JSON.stringify(body)), json: () => body });
  const connection = {
    info: {
      server_id: "n1",
      client_id: 7,
      server_name: "n1",
      cluster: "C",
      jetstream: true,
      version: "2.12.0",
      max_payload: 1_048_576,
    },
    isClosed: () => false,
    requestMany: async () => (replies.PING as unknown[]).map(message),
    request: async (subject: string, body: string) => {
      const reply = replies[subject.replace(/^\$(JS\.API|SYS\.REQ\.SERVER)\./, "")] ?? timeout;
      if (reply instanceof Error) throw reply;
      return message(typeof reply === "function" ? reply(JSON.parse(body)) : reply);
    },
  } as unknown as NatsConnection;
  return { system: connection, account: new JetStreamApi(connection) };
}
const probe = (replies: Replies, options: ObserveOptions = {}): Promise<Probe> =>
  observeCluster({ ...connect(replies), ...options });
const probeStream = async (replies: Replies, options?: ObserveOptions): Promise<ObservedStream> =>
  streamIn(await probe(replies, options), "APP", "ONE") ?? assert.fail("the stream is not in the probe");
/** The value, or the reason why it is unknown. */
const shown = <T>(value: Known<T>, pick: (value: T) => unknown = (same) => same): unknown =>
  isKnown(value) ? pick(value) : value.unseen;

decisionTable(
  "an account's inventory",
  async (reply: unknown) =>
    (await probe({ ...noReplicas, "STREAM.NAMES": reply })).accounts.map(({ inventory }) => shown(inventory)),
  {
    "is complete if it is empty": [{ total: 0 }, ["complete"]],
    "is unknown after a timeout": [timeout, ["no-answer"]],
    "is unknown after an error": [apiError(10008), ["refused"]],
    "is unknown without permission": [denied, ["forbidden"]],
    "is omitted without JetStream": [apiError(10039), []],
  },
);

decisionTable(
  "a listed stream without a running replica",
  async (reply: unknown) =>
    allStreams(await probe({ ...noReplicas, "STREAM.INFO.ONE": reply })).map(({ answer, state, leader, consumers }) => {
      assert.deepEqual([state, leader, consumers], [noAnswer, noAnswer, noAnswer]);
      return answer.kind;
    }),
  {
    "exists after a timeout": [timeout, ["timeout"]],
    "exists if it is offline": [apiError(10118), ["offline"]],
    "is not offline because JetStream is unavailable": [apiError(10008), ["refused"]],
    "exists without permission": [denied, ["refused"]],
    "is absent only if it is not found": [apiError(10059), []],
  },
);

const unled = { cluster: { replicas: [] }, state: stateAt(0) };

decisionTable(
  "a stream's leader and last sequence",
  async (replies: Replies) => {
    const { leader, state } = await probeStream(replies);
    return [leader, shown(state, ({ lastSeq }) => lastSeq)];
  },
  {
    "come from the leader's response": [{}, ["n1", 10]],
    "come from it even if the listing fails": [{ "STREAM.NAMES": timeout }, ["n1", 10]],
    "come from the leader's server after a timeout": [{ "STREAM.INFO.ONE": timeout }, ["n1", 9]],
    "never come from a follower": [{ "STREAM.INFO.ONE": { ...info, ...unled } }, ["n1", 9]],
    "are unknown without a leader": [
      { "STREAM.INFO.ONE": { ...info, ...unled }, "n1.JSZ": jsz(unled) },
      [null, "not-told"],
    ],
    "are unknown with two leaders": [{ "n2.JSZ": jsz({ cluster: { leader: "n2" } }) }, [null, "not-told"]],
  },
);

decisionTable(
  "whether all servers answered, and n2's streams and health",
  async (replies: Replies) => {
    const { sight, servers } = await probe(replies);
    const { jetstream, health } = servers[1] ?? assert.fail();
    assert.equal(sight.standalone, undefined);
    return [
      sight.allServersAnswered,
      shown(jetstream, ({ enabled, streams }) => (enabled ? shown(streams) : "disabled")),
      shown(health, ({ ok }) => ok),
    ];
  },
  {
    "when healthy": [{}, [true, 1, true]],
    "when it is silent": [{ PING: [ping("n1")] }, [false, "no-answer", "no-answer"]],
    "when its list times out": [{ "n2.JSZ": timeout }, [false, "no-answer", true]],
    "when its list fails": [{ "n2.JSZ": apiError(1) }, [false, "refused", true]],
    "when JetStream is disabled": [{ "n2.JSZ": { data: { disabled: true } } }, [false, "disabled", true]],
    "when its health check times out": [{ "n2.HEALTHZ": timeout }, [true, 1, "no-answer"]],
    "when its health check fails": [{ "n2.HEALTHZ": { data: { status: "unavailable" } } }, [true, 1, false]],
  },
);

describe("a probe", () => {
  it("keeps each replica's own state", async () => {
    const stream = await probeStream({
      "n2.JSZ": jsz({ state: { ...stateAt(8), messages: 7, lost: { msgs: [3] } }, created: recreatedAt }),
    });
    const times = { firstTime: before(9e6), lastTime: now };
    assert.deepEqual(stream.replicas, [
      { server: "n1", state: counters(9, times), lost: 0, leader: "n1", created },
      { server: "n2", state: counters(8, { ...times, messages: 7 }), lost: 1, leader: "n1", created: recreatedAt },
    ]);
    assert.deepEqual(
      [stream.raftGroup, stream.created, stream.desired, stream.config],
      ["G", created, null, streamSettings({ replicas: 2 })],
    );
  });

  it("keeps the settings and moves that a plan depends on", async () => {
    const settings = { storage: "memory", retention: "workqueue", placement: { tags: ["ssd"] }, sealed: true } as const;
    const stream = await probeStream({
      "STREAM.INFO.ONE": {
        ...info,
        config: {
          ...settings,
          allow_direct: true,
          max_bytes: 5,
          mirror: { name: "A" },
          sources: [{ name: "B", external: { api: "far" } }],
        },
        cluster: { ...cluster, desired: { replicas: [{ name: "n3" }] } },
      },
    });
    assert.deepEqual(stream.config, {
      ...settings,
      replicas: 1,
      allowDirect: true,
      maxBytes: 5,
      mirror: { name: "A", external: null },
      sources: [{ name: "B", external: "far" }],
    });
    assert.deepEqual(stream.desired?.peers, ["n3"]);
  });

  it("keeps a server's process and free storage, and pending meta changes", async () => {
    const result = await probe({ "n1.JSZ": { data: { meta_cluster: { ...meta, pending: 1, pending_requests: 2 } } } });
    assert.partialDeepStrictEqual(result, {
      servers: [{ id: "n1", startedAt: created, jetstream: { freeStorage: 70 } }],
      meta: { pending: 3, rescue: false },
    });
  });

  it("does not call servers silent or empty if none could be asked", async () => {
    const result = await probe({ PING: [] });
    assert.deepEqual(
      result.servers.map(({ answers }) => shown(answers)),
      ["no-answer", "no-answer"],
    );
    assert.deepEqual(
      [shown(result.sight.system), shown(allStreams(result)[0]?.replicas), result.sight.standalone],
      ["no-answer", "no-answer", undefined],
    );
  });

  it("has no inventory of accounts without credentials", async () => {
    const { accounts, sight } = await probe(
      {},
      { account: undefined, unopened: [{ account: "SHOP", reason: "", hint: "" }] },
    );
    assert.deepEqual(
      accounts.map(({ name, inventory }) => [name, shown(inventory)]),
      [
        ["APP", "no-account-credential"],
        ["SHOP", "no-account-credential"],
      ],
    );
    assert.equal(sight.unopened?.length, 1);
  });

  it("keeps streams of the same name in two accounts apart", async () => {
    const { account = assert.fail() } = connect({
      "$SYS.REQ.USER.INFO": { data: { account: "SHOP" } },
      "STREAM.INFO.ONE": timeout,
    });
    const result = await probe({}, { others: [account] });
    assert.deepEqual([result.sight.account, result.sight.others], ["APP", ["SHOP"]]);
    assert.deepEqual(
      allStreams(result).map(({ answer, replicas }) => [answer.kind, shown(replicas, ({ length }) => length)]),
      [
        ["answered", 2],
        ["timeout", 0],
      ],
    );
  });

  it("remembers the streams and servers of the earlier probe", async () => {
    const result = await probe({ "STREAM.NAMES": timeout }, { earlier: sketchProbe(three, [whole()]) });
    assert.deepEqual(
      allStreams(result).map(({ name }) => name),
      ["ONE", "ORDERS"],
    );
    assert.equal(result.sight.allServersAnswered, false);
    assert.partialDeepStrictEqual(result.servers[2], { name: "n3", answers: false, lastSeen: created });
  });

  it("reads every page of a server's accounts, or none", async () => {
    const accounts = [
      ...Array.from({ length: 200 }, (_, index) => ({ name: `A${index}` })),
      ...jsz({}).data.account_details,
    ];
    const paged = ({ offset, limit }: { offset: number; limit: number }) => ({
      data: { accounts: 201, account_details: accounts.slice(offset, offset + limit) },
    });
    const shifted: typeof paged = ({ offset, limit }) => paged({ offset: offset && offset + 1, limit });
    for (const reply of [paged, shifted])
      assert.equal(
        shown((await probeStream({ "n2.JSZ": reply })).replicas, ({ length }) => length),
        2,
      );
    const failing = (page: Parameters<typeof paged>[0]) => (page.offset === 0 ? paged(page) : apiError(1));
    assert.equal((await probe({ "n2.JSZ": failing })).sight.allServersAnswered, false);
  });
});

const namesakes = { data: { account_details: [{ name: "SHOP", stream_detail: [{ name: "ONE", ...info }] }] } };

decisionTable(
  "an account that does not report its name",
  async (replies: Replies) => shown((await probe({ "$SYS.REQ.USER.INFO": { data: {} }, ...replies })).sight.account),
  {
    "is looked up by its connection": [
      {
        "$SYS.REQ.USER.INFO": timeout,
        "n1.CONNZ": {
          data: {
            connections: [
              { cid: 6, account: "APP" },
              { cid: 7, account: "SHOP" },
            ],
          },
        },
      },
      "SHOP",
    ],
    "is recognised by its streams": [{}, "APP"],
    "is not guessed from stream names": [{ "STREAM.INFO.ONE": { ...info, created: recreatedAt } }, "not-told"],
    "is not guessed from some of its streams": [
      { "STREAM.NAMES": { total: 2, streams: ["ONE", "TWO"] }, "STREAM.INFO.TWO": info },
      "not-told",
    ],
    "is not guessed without streams": [{ "STREAM.NAMES": { total: 0 } }, "not-told"],
    "is not guessed if two accounts match": [{ "n2.JSZ": namesakes }, "not-told"],
  },
);

const worker = (position: number, leader = "n2") => ({
  ...sketchConsumer({ name: "work", position, config: { num_replicas: 1 } }),
  delivered: { stream_seq: position + 1, consumer_seq: position + 1 },
  cluster: { leader },
});

decisionTable(
  "a stream's consumers",
  async (replies: Replies) => {
    const { consumers } = await probeStream({
      "STREAM.INFO.ONE": { ...info, state: { ...info.state, consumer_count: 1 } },
      "CONSUMER.NAMES.ONE": { total: 1, consumers: ["work"] },
      ...replies,
    });
    return shown(consumers, (list) =>
      list.map(({ durable, replicas, leader, ackFloor, progress }) => [
        shown(durable),
        shown(replicas),
        shown(leader),
        shown(ackFloor),
        progress?.delivered,
      ]),
    );
  },
  {
    "are unknown if the listing fails": [{ "CONSUMER.NAMES.ONE": timeout }, "no-answer"],
    "include one that does not respond": [{}, [["no-answer", "no-answer", "no-answer", "no-answer", undefined]]],
    "are queried if no server reports them": [{ "CONSUMER.INFO.ONE.work": worker(5) }, [[true, 1, "n2", 5, 6]]],
    "have their leader's position": [
      {
        "CONSUMER.NAMES.ONE": timeout,
        "n1.JSZ": jsz({ consumer_detail: [worker(0)] }),
        "n2.JSZ": jsz({ consumer_detail: [worker(5)] }),
      },
      [[true, 1, "n2", 5, 6]],
    ],
    "are listed even if the stream does not respond": [
      { "STREAM.INFO.ONE": timeout, "CONSUMER.INFO.ONE.work": worker(5) },
      [[true, 1, "n2", 5, 6]],
    ],
    "have no position without a leader": [
      { "n1.JSZ": jsz({ consumer_detail: [worker(0, "")] }) },
      [[true, 1, null, "not-told", undefined]],
    ],
  },
);

/**
 * Messages up to `lastOldSeq` are from before the restart. Those before `firstNewSeq` and after that were deleted.
 */
const messages = (lastOldSeq: number, firstNewSeq = 0) => ({
  "STREAM.MSG.GET.ONE": ({ seq }: { seq: number }) => ({
    message: seq <= lastOldSeq ? { seq, time: before(8e6) } : { seq: Math.max(seq, firstNewSeq), time: now },
  }),
});

decisionTable(
  "the check of a stream that had 6 messages before a restart",
  async (replies: Replies) => {
    const restarted = rememberingServer("n1", 0, null, { process: { id: "old", since: created } });
    const ledger = restarted({
      ...emptyLedger,
      streams: [ledgerEntry({ counters: oldMessages(6) }), ledgerEntry({ account: "SHOP" })],
    });
    return (await probeStream(replies, { ledger })).check;
  },
  {
    "finds them all": [messages(6), { seq: 6, keptSeq: 6, reused: null }],
    "finds that the last was replaced": [messages(5), { seq: 6, keptSeq: 5, reused: { seq: 6, time: now } }],
    "does not mistake a deletion for reuse": [messages(5, 7), { seq: 6, keptSeq: 5, reused: null }],
    "is unknown after a timeout": [{}, noAnswer],
    "is unknown without the leader's response": [{ ...messages(6), "STREAM.INFO.ONE": timeout }, noAnswer],
    "is skipped without permission": [{ "STREAM.MSG.GET.ONE": denied }, undefined],
  },
);

it("the leader's report of a peer defaults to neither current nor offline", async () => {
  const replicas = [
    { name: "n2", active: 5e9, lag: 3 },
    { name: "n3", peer: "id" },
    { name: "n4", offline: true, current: true },
  ];
  const { leader, peers } = await probeStream({ "STREAM.INFO.ONE": { ...info, cluster: { ...cluster, replicas } } });
  assert.equal(leader, null);
  assert.deepEqual(knownOr(peers, []).slice(1, 3), [
    { name: "n2", peer: peerIdOf("n2"), standing: { current: false, offline: false, activeMs: 5_000, lag: 3 } },
    { name: "n3", peer: "id", standing: { current: false, offline: false, activeMs: null, lag: 0 } },
  ]);
});

it("a follower's response neither hides a replica nor sets the creation time", async () => {
  const response = { ...info, created: recreatedAt, cluster: { replicas: [{ name: "n2" }] } };
  assert.equal((await probeStream({ "STREAM.INFO.ONE": response })).created, created);
  const { peers } = await probeStream({ "STREAM.INFO.ONE": response, "n1.JSZ": jsz(unled), "n2.JSZ": jsz(unled) });
  assert.deepEqual(
    knownOr(peers, []).map(({ name }) => name),
    ["n1", "n2"],
  );
});

decisionTable(
  "the meta group's size, and the sizes that servers claim",
  async (leader: string) => {
    const report = (size: number) => ({
      data: { meta_cluster: { leader, cluster_size: size, replicas: [{ name: "n1", current: true }] } },
    });
    return shown((await probe({ "n1.JSZ": report(5), "n2.JSZ": report(2) })).meta, ({ size, claims }) => [
      size,
      claims.map((claim) => claim.size),
    ]);
  },
  { "with a leader": ["n2", [2, [5, 2]]], "without a leader": ["", [5, [5, 2]]] },
);

it("a silent member without streams is still in the probe", async () => {
  const { servers } = await probe({ ...noReplicas, PING: [ping("n1")], "STREAM.NAMES": { total: 0 } });
  assert.deepEqual(
    servers.map(({ answers }) => answers),
    [true, false],
  );
});

it("the second probe starts 12 seconds after the first", async () => {
  const clock = new TestClock();
  const onWait = (ms: number): void => void setImmediate(() => clock.advance(ms));
  const { earlier, later } = await readClusterState({ ...connect({}), clock, onWait });
  assert.equal(Date.parse(later.takenAt) - Date.parse(earlier?.takenAt ?? ""), 12_000);
});

it("a single probe is never passed off as two", async () => {
  for (const options of [{ gapMs: 0 }, { enough: () => true }])
    assert.equal((await readClusterState({ ...connect({}), ...options })).earlier, null);
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type PeerSketch, sketchPeer } from "../../../test/support/sketch-cluster.ts";
import {
  before,
  mirrorOf,
  remembered,
  rememberingServer,
  replicated,
  type Situation,
  sketchRequest,
  three,
  unanswered,
} from "../../../test/support/sketch-situation.ts";
import type { ObservedConsumer, ObservedServer, ObservedStream, StreamCounters } from "./cluster-state.ts";
import type { Ledger, LedgerConsumer, LedgerServer, LedgerStream } from "./ledger.ts";
import { mergeLedger } from "./merge-ledger.ts";

const first = "2026-01-01T00:00:00Z";
const second = "2026-01-01T11:59:40Z";
const third = "2026-01-01T11:59:50Z";
/** The times of the probe, of the remembered baseline, and of anything else that the ledger has noted. */
const at = before(1_000);
const baselineAt = before(26_000);
const earlier = before(60_000);
const week = 7 * 86_400_000;
const unseen = { unseen: "no-answer" } as const;
const all: readonly PeerSketch[] = ["+n1", "+n2", "+n3"];

const counters = (lastSeq: number, firstTime?: string): StreamCounters => ({
  messages: lastSeq,
  bytes: lastSeq * 100,
  firstSeq: 1,
  lastSeq,
  deleted: 0,
  ...(firstTime && { firstTime, lastTime: firstTime }),
});
const seen = (changes: Parameters<typeof replicated>[3] = {}, peers = all): ObservedStream =>
  replicated("S", peers, "n1", changes);
const leaderless = (changes: Partial<ObservedStream> = {}): ObservedStream => replicated("S", all, null, changes);
const silent = unanswered("S", { replicas: unseen });

function merged(situation: Partial<Situation>): Ledger {
  const { ledger, clusterState } = sketchRequest({ servers: three, ...situation });
  return mergeLedger(ledger, clusterState);
}

function assertHas<Entry extends object>(entry: Entry | undefined, wanted: Partial<Entry>): void {
  assert.ok(entry);
  assert.deepEqual(entry, { ...entry, ...wanted });
}

/** A rule; what the ledger has of a stream with 500 messages (null: no entry); the probe; and the entry afterwards. */
type Rule = readonly [string, Partial<LedgerStream> | null, ObservedStream, Partial<LedgerStream>];

function itFollows(rules: readonly Rule[], situation: Partial<Situation> = {}): void {
  for (const [rule, known, stream, wanted] of rules) {
    const memory = known ? [remembered("S", three, known)] : [];
    it(rule, () => assertHas(merged({ memory, streams: [stream], ...situation }).streams[0], wanted));
  }
}

const kept = { counters: counters(500), countersAt: baselineAt };
const advanced = (lastSeq: number) => ({ counters: counters(lastSeq), countersAt: at });
const owed = {
  since: earlier,
  because: "n3 was removed",
  backup: "b",
  created: first,
  takenAt: earlier,
  lastSeq: 500,
  messages: 500,
};

describe("a stream's entry in the ledger", () => {
  it("has no value that the first probe did not show", () => {
    assert.deepEqual(JSON.parse(JSON.stringify(merged({ streams: [silent] }).streams)), [
      {
        ...remembered("S", [], { created: null, replicas: null, storage: null, counters: null, countersAt: null }),
        seenAt: at,
        createdToo: [],
        goneOnRequestAt: null,
        anew: null,
        restoredFrom: [],
        owed: null,
      },
    ]);
  });

  const layout = { raftGroup: "old", replicas: 1, storage: "memory", servers: ["n9"], origins: ["OLD"] } as const;
  const notes = { restoredFrom: [third], restoringAt: earlier, endedLossAt: earlier };
  const ghost = { ...sketchPeer("+n2"), name: null };
  itFollows([
    [
      "takes the layout from the probe",
      layout,
      mirrorOf("NEW", seen()),
      { raftGroup: "S-S", replicas: 3, storage: "file", servers: three, origins: ["NEW"], seenAt: at },
    ],
    ["keeps what the probe does not show", { ...layout, ...notes }, silent, { ...layout, ...notes, created: first }],
    ["keeps its servers while it has no leader", layout, leaderless(), { servers: ["n9"] }],
    ["begins with the servers that a follower reports", null, leaderless(), { servers: three }],
    ["is on its leader if no peers are reported", {}, seen({ peers: unseen }), { servers: ["n1"] }],
    ["names a ghost by its id", {}, seen({ peers: [ghost] }), { servers: [ghost.peer] }],
    ["begins with the creation time of the probe", null, seen(), { created: first, createdToo: [first] }],
    [
      "collects the creation times of the same messages",
      { counters: counters(500, first) },
      seen({ created: second, state: counters(500, first) }),
      { created: second, createdToo: [first, second], anew: null },
    ],
    ["takes no time of another stream", {}, seen({ created: second }), { created: first, createdToo: [] }],
    [
      "keeps its times beside another stream",
      { createdToo: [third] },
      seen({ created: second }),
      { createdToo: [third] },
    ],
  ]);
});

describe("a stream's baseline", () => {
  const loss = { foundAt: earlier, isCertain: true, firstSeq: 401, lastSeq: 500, until: earlier };
  const old = { counters: counters(500, first), raftGroup: "old" };
  const restored = seen({ created: second, state: counters(400, first) });
  const reused = { seq: 500, keptSeq: 400, reused: { seq: 401, time: second } };
  itFollows([
    ["advances with the stream", {}, seen({ lastSeq: 501 }), advanced(501)],
    ["is dated anew if nothing was published", {}, seen(), advanced(500)],
    ["stays if one sequence is missing", {}, seen({ lastSeq: 499 }), kept],
    [
      "stays if a stream in memory has less",
      { storage: "memory" },
      seen({ lastSeq: 499 }),
      { ...kept, loss: undefined },
    ],
    ["stays without a leader's counters", {}, leaderless(), kept],
    ["stays if another stream reaches further", {}, seen({ created: second, lastSeq: 900 }), kept],
    [
      "stays while a loss is open",
      { loss },
      seen({ lastSeq: 900, check: reused }),
      { ...kept, endedLossAt: undefined },
    ],
    ["advances when the loss has ended", { loss }, seen(), { ...advanced(500), loss: undefined, endedLossAt: earlier }],
    ["stays if the messages could not be compared", {}, seen({ lastSeq: 900, check: unseen }), kept],
    ["goes back after a restore on request", old, restored, { counters: counters(400, first), countersAt: at }],
    ["stays while a restore is pending", { owed }, seen({ state: counters(900, second) }), { ...kept, owed }],
  ]);
});

describe("the name of a stream that was deleted on request", () => {
  const gone = { goneOnRequestAt: earlier, restoredFrom: ["2025-01-01T00:00:00Z"] };
  const fresh = { goneOnRequestAt: null, restoredFrom: [] };
  const back = { ...gone, goneOnRequestAt: null };
  itFollows([
    [
      "begins a new entry for another stream",
      gone,
      seen({ created: second, lastSeq: 7 }),
      { ...fresh, ...advanced(7) },
    ],
    ["begins a new entry for a stream without a creation time", gone, silent, { ...fresh, counters: null }],
    ["continues the entry if the old stream is back", gone, seen(), back],
    ["continues an entry without a creation time", { ...gone, created: null }, silent, { ...back, ...kept }],
    ["stays deleted while servers still list it", gone, seen({ answer: { kind: "not-found" } }), { ...gone, ...kept }],
    ["is not assumed for a stream that only servers list", {}, seen({ answer: { kind: "not-found" } }), { seenAt: at }],
    ["is not assumed for a new one either", null, seen({ answer: { kind: "not-found" } }), { seenAt: at }],
  ]);

  it("is forgotten after a week", () => {
    const left = (ms: number): number =>
      merged({ memory: [remembered("S", three, { goneOnRequestAt: before(1_000 + ms) })] }).streams.length;
    assert.deepEqual([left(week), left(week + 1)], [1, 0]);
  });

  it("counts as accepted, beside what was accepted before", () => {
    const given = { accepted: { "APP/A": earlier }, deletedOnRequest: { "APP/B": earlier } };
    const running = rememberingServer("n1", 0, null, { process: { id: "ID-n1", since: earlier } });
    const situation = { servers: ["n1"], memory: [remembered("S", ["n1"])] };
    const after = merged({ ...situation, ledger: (ledger) => ({ ...running(ledger), ...given }) });
    assertHas(after, {
      accepted: { "APP/A": earlier, "APP/S": at },
      deletedOnRequest: { "APP/B": earlier, "APP/S": at },
    });
    assertHas(after.streams[0], { goneOnRequestAt: at, ...kept });
    assertHas(merged(situation), { accepted: undefined, deletedOnRequest: undefined });
  });
});

describe("a newer stream with the name of a remembered one", () => {
  const history = (created: string, lastSeq: number, countersAt = at) => ({
    created,
    createdToo: [created],
    counters: counters(lastSeq),
    countersAt,
  });
  const anew = history(second, 20, earlier);
  const other = (lastSeq: number, created = second): ObservedStream => seen({ created, lastSeq });
  const toldByReplica = [{ server: "n1", state: counters(30), lost: 0, leader: "n1", created: second }];
  itFollows([
    ["is noted with its first message", {}, other(1), { anew: history(second, 1) }],
    ["is not noted while it is empty", {}, other(0), { anew: null }],
    ["is not noted without a leader", {}, leaderless({ created: second, state: counters(9) }), { anew: null }],
    ["is not noted without counters", {}, seen({ created: second, state: unseen }), { anew: null }],
    ["is not noted without its creation time", {}, seen({ created: unseen, replicas: toldByReplica }), { anew: null }],
    ["is not noted after Relight's deletion", { deletedAt: earlier }, other(9), { anew: null }],
    ["is not noted during Relight's restore", { restoringAt: earlier }, other(9), { anew: null }],
    ["is not noted if the entry has no creation time", { created: null }, other(900), { anew: null }],
    ["advances", { anew }, other(21), { anew: history(second, 21) }],
    ["never goes back", { anew }, other(19), { anew: history(second, 20) }],
    [
      "is known by any of its creation times",
      { anew: { ...anew, createdToo: [third] } },
      other(19),
      { anew: history(second, 20) },
    ],
    [
      "takes the newer counters at the same sequence",
      { anew },
      seen({ created: second, state: { ...counters(20), messages: 3 } }),
      { anew: { ...history(second, 20), counters: { ...counters(20), messages: 3 } } },
    ],
    ["gives way to a third one, even if that is shorter", { anew }, other(5, third), { anew: history(third, 5) }],
    ["stays while it does not answer", { anew }, silent, { anew }],
    ["stays if the entry has no creation time", { anew, created: null }, seen(), { anew }],
    ["goes when the old one is back", { anew }, seen(), { anew: null }],
  ]);
});

describe("a stream's trouble", () => {
  const none = { leaderlessSince: null, behindSince: null, movingSince: null, stepDownAt: null };
  const old = { leaderlessSince: earlier, behindSince: earlier, movingSince: earlier, stepDownAt: earlier };
  const lagging: readonly PeerSketch[] = ["+n1", "+n2", "~n3"];
  const desired = { peers: ["n4"], type: "catchup", description: "" };
  itFollows([
    ["ends when the stream is whole", old, seen(), none],
    ["begins without a leader", {}, leaderless(), { ...none, leaderlessSince: at }],
    ["goes on without a leader", old, leaderless(), { ...none, leaderlessSince: earlier, stepDownAt: earlier }],
    ["is no missing leader if no peer is known", {}, leaderless({ peers: unseen, replicas: [] }), none],
    ["is no missing leader if nobody was asked", {}, leaderless({ leader: unseen }), none],
    ["is no missing leader if the servers were not asked", {}, silent, none],
    ["begins if its servers answer and do not have it", {}, unanswered("S"), { leaderlessSince: at }],
    ["does not begin if only other servers answer", { servers: ["n9"] }, unanswered("S"), none],
    ["does not begin for a stream that was never seen", null, unanswered("S"), none],
    ["begins with one replica behind", null, seen({}, lagging), { ...none, behindSince: at }],
    ["goes on with a replica behind", old, seen({}, lagging), { ...none, behindSince: earlier }],
    ["is no lag without a leader", old, leaderless({ peers: lagging.map(sketchPeer) }), { behindSince: null }],
    ["begins with more peers than replicas", null, seen({ wanted: 2 }), { ...none, movingSince: at }],
    ["goes on with a reported move", old, seen({ desired }), { ...none, movingSince: earlier }],
    ["is no move if the peers are not known", old, seen({ wanted: 0, peers: unseen }), none],
  ]);
});

describe("work that Relight has begun on a stream", () => {
  const restored = { state: counters(500, first) };
  const scaled = { scaledFrom: 3 };
  const deleted = { deletedAt: earlier };
  const a = { name: "a", ackFloor: 1 };
  const b = { name: "b", ackFloor: 2 };
  itFollows([
    ["a restore ends when the backup's messages are back", { owed }, seen(restored), { owed: null, countersAt: at }],
    ["a restore stays if one is missing", { owed }, seen({ state: counters(499, first) }), { owed }],
    ["a restore stays without a leader", { owed }, leaderless(restored), { owed }],
    ["a restore stays if it was cut off", { owed, restoringAt: earlier }, seen(restored), { owed, ...kept }],
    ["a scale-up ends with all replicas", scaled, seen(), { scaledFrom: null }],
    ["a scale-up stays if fewer are configured", scaled, seen({ wanted: 2 }), scaled],
    ["a scale-up stays if one is behind", scaled, seen({}, ["+n1", "+n2", "~n3"]), scaled],
    ["a scale-up stays without a leader", scaled, seen({ leader: null }), scaled],
    ["a scale-up stays without the configuration", scaled, seen({ config: unseen }), scaled],
    ["a scale-up stays after a deletion", { ...scaled, ...deleted }, seen(), scaled],
    ["a scale-up stays during a restore", { ...scaled, restoringAt: earlier }, seen(), scaled],
    ["a deletion had no effect if all is there", deleted, seen(), { deletedAt: null }],
    ["a deletion stays if a message is missing", deleted, seen({ lastSeq: 499 }), deleted],
    ["a deletion stays if the stream is empty", { ...deleted, counters: null }, seen({ lastSeq: 0 }), deleted],
    ["a deletion stays without a leader", deleted, seen({ leader: null }), deleted],
    ["a deletion stays if the probe has no creation time", deleted, seen({ created: unseen }), deleted],
    ["a deletion stays if the entry has no creation time", { ...deleted, created: null }, seen(), deleted],
    ["a consumer is awaited until it is seen", { owedConsumers: [a, b] }, withConsumer({}), { owedConsumers: [b] }],
    [
      "no consumer is awaited when all were seen",
      { owedConsumers: [a] },
      withConsumer({}),
      { owedConsumers: undefined },
    ],
    ["consumers are awaited while the stream is silent", { owedConsumers: [a] }, silent, { owedConsumers: [a] }],
  ]);

  describe("with a removed server that is back and serves its old copy", () => {
    const removed = { ledger: rememberingServer("n1", 0, 60_000), meta: { peers: unseen } };
    itFollows(
      [
        ["a restore stays", { owed }, seen(restored), { owed, seenAt: baselineAt }],
        ["a restore ends under another leader", { owed }, seen({ ...restored, leader: "n2" }), { owed: null }],
        ["other streams go on", {}, seen({ lastSeq: 501 }), advanced(501)],
      ],
      removed,
    );
  });
});

function withConsumer(changes: Partial<ObservedConsumer>, stream: Parameters<typeof seen>[0] = {}): ObservedStream {
  const settings = { name: "a", durable: true, replicas: 3, storage: "file", ackPolicy: "explicit" } as const;
  const state = { leader: "n1", peers: all.map(sketchPeer), delivered: 30, ackFloor: 20, ackPending: 10 };
  return seen({ ...stream, consumers: [{ ...settings, ...state, ...changes }] });
}

describe("a consumer in the ledger", () => {
  const facts = { name: "a", durable: true, replicas: 2, servers: ["n9"], delivered: 40, ackFloor: 35 };
  const known = { ...facts, stepDownAt: earlier, behindSince: earlier };
  const unknown = {
    durable: unseen,
    replicas: unseen,
    leader: unseen,
    peers: unseen,
    delivered: unseen,
    ackFloor: unseen,
  };
  const lagging = { peers: [sketchPeer("+n1"), sketchPeer("~n2")] };
  const undone = { created: second, raftGroup: "new", state: counters(500, first) };
  const rules: readonly (readonly [string, LedgerConsumer | null, ObservedStream, Partial<LedgerConsumer>])[] = [
    [
      "begins as it is seen",
      null,
      withConsumer({}),
      { servers: three, delivered: 30, ackFloor: 20, behindSince: undefined },
    ],
    [
      "begins without positions if only its name is known",
      null,
      withConsumer(unknown),
      { durable: false, replicas: 1, servers: [], delivered: null, ackFloor: null, stepDownAt: undefined },
    ],
    ["keeps what the probe does not show", known, withConsumer(unknown), { ...facts, stepDownAt: earlier }],
    ["advances", known, withConsumer({ delivered: 41, ackFloor: 36 }), { delivered: 41, ackFloor: 36, replicas: 3 }],
    ["never goes back", known, withConsumer({}), { delivered: 40, ackFloor: 35 }],
    ["goes back with a restore of its stream", known, withConsumer({}, undone), { delivered: 30, ackFloor: 20 }],
    ["stays while its stream has less", known, withConsumer({ ackFloor: 99 }, { lastSeq: 499 }), known],
    ["stays if the consumers are not listed", known, seen({ consumers: unseen }), known],
    ["is on its leader if no peers are reported", known, withConsumer({ peers: [] }), { servers: ["n1"] }],
    ["has no trouble when it is whole", known, withConsumer({}), { stepDownAt: undefined, behindSince: undefined }],
    ["begins to lag", null, withConsumer(lagging), { behindSince: at }],
    ["goes on lagging", known, withConsumer(lagging), { behindSince: earlier }],
    ["does not lag without a leader", known, withConsumer({ ...lagging, leader: null }), { behindSince: undefined }],
  ];
  for (const [rule, consumer, stream, wanted] of rules) {
    it(rule, () => {
      const consumers = [{ ...known, name: "other", ackFloor: 400 }, ...(consumer ? [consumer] : [])];
      const memory = [remembered("S", three, { consumers, raftGroup: "S-S", counters: counters(500, first) })];
      const after = merged({ memory, streams: [stream] }).streams[0]?.consumers;
      assertHas(
        after?.find(({ name }) => name === "a"),
        wanted,
      );
    });
  }

  itFollows([["goes when its stream lists it no more", { consumers: [known] }, seen(), { consumers: [] }]]);
});

describe("a server in the ledger", () => {
  const process = { id: "ID-n1", since: earlier };
  const known = { cluster: "OLD", tags: ["old"], lastSeen: earlier, removedAt: earlier, missedAt: earlier, process };
  const quiet = { answers: false, lastSeen: null, id: unseen, cluster: unseen, tags: unseen, jetstream: unseen };
  const { jetstream } = sketchRequest({ servers: three }).clusterState.later.servers[0] ?? assert.fail();
  const rules: readonly (readonly [string, typeof known | null, Partial<ObservedServer>, Partial<LedgerServer>])[] = [
    ["takes what the probe shows", known, {}, { cluster: "C", tags: [], lastSeen: before(0), missedAt: null, process }],
    ["keeps what the probe does not show", known, quiet, known],
    [
      "begins empty if it is silent",
      null,
      quiet,
      { cluster: null, tags: [], lastSeen: null, missedAt: at, process: null },
    ],
    [
      "is not missed if it could not be asked",
      null,
      { ...quiet, answers: unseen },
      { missedAt: null, removedAt: null },
    ],
    ["is still missed if it could not be asked", known, { answers: unseen }, { missedAt: earlier, removedAt: earlier }],
    ["has a new process after a restart", known, { id: "new" }, { process: { id: "new", since: at } }],
    ["is back as a member with JetStream", known, {}, { removedAt: null }],
    [
      "stays removed while JetStream is off",
      known,
      { jetstream: { ...jetstream, enabled: false } },
      { removedAt: earlier },
    ],
    ["stays removed if JetStream is not reported", known, { jetstream: unseen }, { removedAt: earlier }],
  ];
  for (const [rule, server, n1, wanted] of rules) {
    const ledger = server && { ledger: rememberingServer("n1", 0, null, server) };
    it(rule, () => assertHas(merged({ server: { n1 }, ...ledger }).servers[0], wanted));
  }
});

it("the ledger keeps the baseline of a temporary stream while that is listed", () => {
  const name = "LOG_relight_Pksx5Zq1NiM0PRgMgZEaGY";
  assertHas(merged({ memory: [remembered(name, three)], streams: [unanswered(name)] }).streams[0], kept);
});

it("the ledger is sorted by server, and by account and stream", () => {
  const keys = ["A/c", "B/a", "A/b", "B/c", "A/a", "B/b"];
  const memory = keys.map((key) => remembered(key.slice(2), three, { account: key.slice(0, 1) }));
  const { servers, streams } = merged({ servers: ["n2", "n3", "n1"], memory });
  assert.deepEqual(
    [servers.map(({ name }) => name), streams.map(({ account, name }) => `${account}/${name}`)],
    [three, keys.toSorted()],
  );
});

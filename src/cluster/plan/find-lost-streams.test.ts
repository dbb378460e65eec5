import assert from "node:assert/strict";
import { it } from "node:test";
import { decisionTable } from "../../../test/support/decision-table.ts";
import {
  counters,
  created,
  disabledServer,
  firstStream,
  ledgerConsumer,
  ledgerEntry,
  liveStream,
  newMessages,
  noAnswer,
  oldMessages,
  openLoss,
  owed,
  recreatedAt,
  replicaAt,
  type Scenario,
  startingServer,
  stepFor,
  streamSettings,
  threeMembers,
  unlistedServer,
  viewFor,
  withAccount,
} from "../../../test/support/situation-parts.ts";
import { consumer } from "../../../test/support/sketch-health.ts";
import {
  backup,
  before,
  mirrorOf,
  now,
  remembered,
  rememberingServer,
  replicated,
  three,
  unanswered,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import { timings } from "../../jetstream/timings.ts";
import type { LedgerStream } from "../state/ledger.ts";
import type { ObservedReplica, ObservedStream, StreamCounters } from "../state/observed-stream.ts";
import { isOrphaned } from "./discard-stream.ts";
import {
  findLostStreams,
  isDeletedByRelight,
  isGivenUp,
  type LostStream,
  mayRestoreUnattended,
} from "./find-lost-streams.ts";
import { isMergedInPlace } from "./merged-in-place.ts";
import { findMissingStreams } from "./missing-streams.ts";
import type { UsableBackup } from "./plan-request.ts";

/** The flags and blockers of each loss. */
function describeLosses(scenario: Scenario): readonly string[] {
  return findLostStreams(viewFor({ memory: [ledgerEntry()], ...scenario })).map((loss) => {
    const flags = (["stub", "hasWrittenSuccessor", "isNameReused"] as const).filter((flag) => loss[flag]);
    return [loss.name, ...flags, ...loss.blockers.map(({ code }) => code)].join(" ");
  });
}

const requested = { words: { restore: ["APP/ONE"] } };
const recreated = (lastSeq: number): Scenario => ({ streams: [liveStream(lastSeq, { created: recreatedAt })] });
const deleted = { memory: [ledgerEntry({ deletedAt: before(25_000) })] };
const onN3 = { memory: [ledgerEntry({ servers: ["n3"] })], ...requested };
const onTwoDead = {
  servers: [...three, "!n4", "!n5"],
  streams: [unanswered("ONE")],
  memory: [ledgerEntry({ servers: ["n4", "n5"] })],
};
const onlyBackedUp = { memory: [], backups: [backup("ONE", 500, { created })] };
const mayReturn = ["ONE may-come-back"];

decisionTable("lost streams", describeLosses, {
  "include one whose servers are all gone": [{ ...onTwoDead, words: { gone: ["n4", "n5"] } }, ["ONE stub"]],
  "exclude one with a server that may return": [{ ...onTwoDead, words: { gone: ["n4"] } }, []],
  "exclude an unlocated one while no server is lost": [{ memory: [], streams: [unanswered("ONE")] }, []],
  "exclude one whose consumer was reset": [
    {
      streams: [liveStream(500, { consumers: [consumer] })],
      memory: [ledgerEntry({ consumers: [ledgerConsumer("billing", 9)] })],
    },
    [],
  ],
  "include a damaged mirror": [
    { streams: [mirrorOf("ORIGIN", liveStream(500, { state: counters(500, { messages: 501 }) }))] },
    ["ONE stub"],
  ],
  "include an empty one with a backup": [{ ...onlyBackedUp, streams: [liveStream(0)] }, ["ONE stub"]],
  "need approval if that has a new message": [
    { ...onlyBackedUp, streams: [liveStream(1)] },
    ["ONE stub written-since"],
  ],
  "get that approval from --restore": [{ ...onlyBackedUp, ...requested, streams: [liveStream(1)] }, ["ONE stub"]],
  "exclude one with only a predecessor's backup": [{ ...onlyBackedUp, ...recreated(0) }, []],
  "wait for a starting server": [{ ...onN3, server: { n3: startingServer } }, mayReturn],
  "wait for a disabled server": [{ ...onN3, server: { n3: disabledServer } }, mayReturn],
  "wait for a partitioned server": [{ ...onN3, servers: withSpare, silentMs: 1_000 }, mayReturn],
  "need approval if vanished": [{ memory: [ledgerEntry({ servers: ["unknown"] })] }, ["ONE on-purpose"]],
  "need approval if recreated": [recreated(0), ["ONE stub isNameReused on-purpose"]],
  "need approval for one new message": [
    recreated(1),
    ["ONE stub hasWrittenSuccessor isNameReused on-purpose written-since"],
  ],
  "need none if Relight deleted them": [{ ...recreated(0), ...deleted }, ["ONE stub isNameReused"]],
  "need it again after new writes": [
    { ...recreated(1), ...deleted },
    ["ONE stub hasWrittenSuccessor isNameReused on-purpose written-since"],
  ],
  "need none if the restore is pending": [{ streams: [liveStream(1)], memory: [ledgerEntry({ owed })] }, ["ONE stub"]],
  "include requested ones, sorted": [
    { memory: [], words: { restore: ["APP/B", "APP/A", "APP/C", "APPS/D"] } },
    ["A", "B", "C"],
  ],
  "exclude a requested one that exists": [{ ...requested, memory: [], streams: [liveStream(5)] }, []],
  "exclude a requested one of an unlisted account": [
    { ...requested, memory: [], later: withAccount({ inventory: noAnswer }) },
    [],
  ],
  "exclude a requested one whose loss is unconfirmed": [
    { ...requested, earlier: withAccount({ streams: [liveStream(500)] }) },
    [],
  ],
  "have no stub if only a backup has them": [
    { memory: [], backups: [backup("ONE")], words: { ifExists: "merge" } },
    ["ONE isNameReused"],
  ],
});

const removedN4 = { ledger: rememberingServer("n4", 30_000, 20_000), memory: [ledgerEntry({ servers: ["n4"] })] };
const stubWith = (...replicas: readonly ObservedReplica[]): Scenario => ({
  streams: [replicated("ONE", ["+n1", "+n2"], null, { replicas })],
});
const pending = { memory: [ledgerEntry({ owed })] };

decisionTable(
  "a leaderless stream is only a stub",
  (scenario: Scenario) => {
    const view = viewFor({ ...removedN4, ...stubWith(replicaAt("n1", 0)), ...scenario });
    return isGivenUp(view, firstStream(view));
  },
  {
    "if Relight removed its server": [{}, true],
    "whatever the removed server has": [stubWith(replicaAt("n4", 500)), true],
    "unless one replica has a message": [stubWith(replicaAt("n1", 0), replicaAt("n2", 1)), false],
    "unless a non-member that was not removed has one": [
      { ...stubWith(replicaAt("n5", 1)), servers: [...three, "n5"], meta: threeMembers },
      false,
    ],
    "unless it has elected a leader": [{ streams: [liveStream(0)] }, false],
    "unless its replicas are unknown": [{ streams: [unanswered("ONE", { replicas: noAnswer })] }, false],
    "unless it was always empty": [{ memory: [remembered("ONE", ["n4"], { lastSeq: 0 })] }, false],
    "unless one of its servers remains": [{ memory: [ledgerEntry({ servers: ["n4", "n1"] })] }, false],
    "unless its server is unaccounted for": [{ memory: [ledgerEntry({ servers: ["n9"] })] }, false],
    "unless it has no baseline": [{ memory: [ledgerEntry({ servers: ["n4"], counters: null })] }, false],
    "unless an unknown server has a message": [stubWith(replicaAt("n9", 1)), false],
    "unless its servers are unknown": [{ memory: [ledgerEntry({ servers: [] })] }, false],
    "if its restore is pending": [pending, true],
    "unless no replica is reported then": [{ ...pending, ...stubWith() }, false],
    "unless a peer is still starting then": [{ ...pending, server: { n2: startingServer } }, false],
  },
);

decisionTable(
  "Relight deleted a stream",
  (changes: Partial<LedgerStream>) =>
    isDeletedByRelight(viewFor({ ...removedN4, memory: [ledgerEntry(changes)] }), "APP/ONE"),
  {
    "if its restore is pending": [{ owed }, true],
    "if it was seen within a minute of its server's removal": [{ servers: ["n4"], seenAt: before(80_000) }, true],
    "not if it vanished earlier": [{ servers: ["n4"], seenAt: before(80_001) }, false],
    "not if another server had it": [{ servers: ["n4", "n1"] }, false],
    "not if its servers are unknown": [{ servers: [] }, false],
  },
);

decisionTable(
  "a stream is orphaned",
  (scenario: Scenario) => {
    const view = viewFor({ ...removedN4, streams: [unanswered("ONE")], ...scenario });
    return isOrphaned(view, firstStream(view));
  },
  {
    "if its server was removed, whatever others do": [{ server: { n2: startingServer } }, true],
    "unless it responds": [{ streams: [unanswered("ONE", { answer: { kind: "answered" } })] }, false],
    "unless it was not queried": [{ later: withAccount({ streams: [], inventory: noAnswer }) }, false],
    "unless one of its servers is unaccounted for": [{ memory: [ledgerEntry({ servers: ["n4", "n9"] })] }, false],
    "unless its server is merely silent": [{ ledger: rememberingServer("n4", 30_000, null) }, false],
    "unless its server runs again": [
      { servers: [...three, "n4"], meta: threeMembers, server: { n4: disabledServer } },
      false,
    ],
    "unless the membership is unknown": [{ meta: { peers: noAnswer } }, false],
    "if its location is unknown and no server has it": [{ memory: [] }, true],
    "unless a server is disabled then": [{ memory: [], server: { n2: disabledServer } }, false],
    "unless a server does not list its replicas then": [{ memory: [], server: { n2: unlistedServer } }, false],
    "unless a server's health is unknown then": [{ memory: [], server: { n2: { health: noAnswer } } }, false],
  },
);

const released = { words: { released: ["APP/ONE"] } };

it("a stream without a backup is never discarded automatically", () => {
  const { safe, target, precondition } = stepFor(
    { ...removedN4, ...released, streams: [unanswered("ONE")] },
    "delete-stub:APP/ONE",
  );
  assert.deepEqual([safe, target.account, target.stream], [false, "APP", "ONE"]);
  assert.deepEqual(
    precondition.map(({ code }) => code),
    ["one-meta-leader", "stub-empty"],
  );
});

decisionTable(
  "the number of missing streams after a recovery",
  (scenario: Scenario) => findMissingStreams(viewFor({ memory: [ledgerEntry()], ...scenario })).length,
  {
    "includes a vanished stream": [{}, 1],
    "excludes a released one": [released, 0],
    "includes a released one with a backup": [{ ...released, backups: [backup("ONE")] }, 1],
    "includes a released one with a pending restore": [{ ...released, ...pending }, 1],
    "includes an unresponsive stub": [{ ...pending, streams: [unanswered("ONE")] }, 1],
    "excludes a restored stream": [{ ...pending, streams: [liveStream(500, { state: oldMessages(500) })] }, 0],
    "excludes a reset consumer": [
      {
        streams: [liveStream(500, { consumers: [consumer] })],
        memory: [ledgerEntry({ consumers: [ledgerConsumer("billing", 9)] })],
      },
      0,
    ],
  },
);

interface Occupant {
  readonly stream: ObservedStream;
  readonly entry?: Partial<LedgerStream>;
  readonly loss?: Partial<LostStream>;
  readonly saved?: Partial<UsableBackup>;
}
function fateOf({ stream, entry, loss, saved }: Occupant): string {
  const health = firstStream(viewFor({ streams: [stream], memory: [ledgerEntry({ name: stream.name, ...entry })] }));
  const { account, name, key } = health;
  const lost = { account, name, key, health, why: "", blockers: [], stub: true, ...loss };
  return isMergedInPlace(lost, backup(name, 500, { created, ...saved })) ? "merged" : "deleted";
}
const cutOff = { cutOff: { wait: null } };
const withConsumer = liveStream(0, { consumers: [consumer] });
const hadConsumer = { consumers: [ledgerConsumer("billing")] };
const appended = { owed: { ...owed, meanwhile: [{ backup: "aside", messages: 5, lastSeq: 5 }] } };
const rewritten = liveStream(5, { state: newMessages(5) });
const mirror = (state: StreamCounters): ObservedStream => mirrorOf("ORIGIN", liveStream(state.lastSeq, { state }));

decisionTable("the stream under a lost stream's name", fateOf, {
  "is an empty stub": [{ stream: liveStream(0) }, "deleted"],
  "was recreated, and is empty": [{ stream: liveStream(0), loss: { isNameReused: true } }, "merged"],
  "has one message": [{ stream: liveStream(1) }, "merged"],
  "had messages that were consumed": [{ stream: liveStream(1, { state: counters(1, { messages: 0 }) }) }, "merged"],
  "has a new consumer": [{ stream: withConsumer }, "merged"],
  "has a consumer of unknown kind": [
    { stream: liveStream(0, { consumers: [{ ...consumer, durable: noAnswer }] }) },
    "merged",
  ],
  "has an ephemeral consumer": [{ stream: liveStream(0, { consumers: [{ ...consumer, durable: false }] }) }, "deleted"],
  "has a backed-up consumer": [
    { stream: withConsumer, saved: { consumers: [{ name: "billing", ackFloor: 5 }] } },
    "deleted",
  ],
  "has inherited a consumer": [{ stream: withConsumer, entry: hadConsumer }, "deleted"],
  "may have inherited a consumer": [{ stream: withConsumer, entry: hadConsumer, saved: { created: null } }, "deleted"],
  "was recreated with that consumer": [
    { stream: { ...withConsumer, created: recreatedAt }, entry: hadConsumer },
    "merged",
  ],
  "was recreated after Relight deleted it": [
    { stream: liveStream(0, { created: recreatedAt }), entry: { deletedAt: now } },
    "merged",
  ],
  "survived that deletion": [{ stream: liveStream(0), entry: { deletedAt: now } }, "deleted"],
  "may have survived that deletion": [
    { stream: liveStream(0, { created: noAnswer }), entry: { deletedAt: now } },
    "deleted",
  ],
  "has sources": [
    { stream: liveStream(5, { config: streamSettings({ sources: [{ name: "ORIGIN", external: null }] }) }) },
    "deleted",
  ],
  "is a mirror behind its backup": [{ stream: mirror(oldMessages(499)), entry: { owed } }, "deleted"],
  "is a mirror that caught up": [{ stream: mirror(oldMessages(500)), entry: { owed } }, "merged"],
  "is a damaged mirror": [{ stream: mirror({ ...oldMessages(500), messages: 501 }), entry: { owed } }, "deleted"],
  "has only what an interrupted restore sent": [{ stream: liveStream(505), entry: appended, loss: cutOff }, "deleted"],
  "has one message more than that": [{ stream: liveStream(506), entry: appended, loss: cutOff }, "merged"],
  "is partly republished": [{ stream: rewritten, loss: cutOff }, "deleted"],
  "is a shorter bucket with newer writes": [{ stream: { ...rewritten, name: "KV_a" }, loss: cutOff }, "merged"],
  "rolled back and has newer writes": [{ stream: rewritten, entry: { loss: openLoss }, loss: cutOff }, "merged"],
  "rolled back and has none": [
    { stream: rewritten, entry: { loss: openLoss }, loss: cutOff, saved: { trace: newMessages(500) } },
    "deleted",
  ],
});

decisionTable(
  "the leftover of an interrupted restore",
  (elapsedMs: number) =>
    findLostStreams(
      viewFor({ streams: [liveStream(500)], memory: [ledgerEntry({ restoringAt: before(elapsedMs) })] }),
    ).map(({ stub, cutOff }) => [stub, cutOff?.wait?.id, cutOff?.wait?.target.stream]),
  {
    "waits while the server may still be restoring": [
      timings.abandonedRestore.withinMs - 1,
      [[true, "wait:restore:APP/ONE", "ONE"]],
    ],
    "does not wait after that": [timings.abandonedRestore.withinMs, [[true, undefined, undefined]]],
  },
);

it("a stub is reported before it elects a leader, with the removed server", () => {
  const [loss] = findLostStreams(viewFor({ ...removedN4, ...stubWith(replicaAt("n1", 0)) }));
  assert.match(loss?.why ?? "", /removed server n4,/);
});

it("a stream that is neither requested nor in the ledger is not restored unattended", () => {
  assert.equal(mayRestoreUnattended(viewFor(requested), "APP/TWO"), false);
});

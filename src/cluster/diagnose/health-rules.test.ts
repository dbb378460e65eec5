import assert from "node:assert/strict";
import { it } from "node:test";
import { decisionTable } from "../../../test/support/decision-table.ts";
import {
  counters,
  firstStream,
  ledgerEntry,
  liveStream,
  noAnswer,
  replicaAt,
  type Scenario,
  startingServer,
  streamSettings,
  threeMembers,
  unlistedServer,
  viewFor,
  withAccount,
} from "../../../test/support/situation-parts.ts";
import { sketchPeer, sketchProbe, sketchServer } from "../../../test/support/sketch-cluster.ts";
import {
  before,
  now,
  remembered,
  rememberingServer,
  replicated,
  three,
  unanswered,
  withMeta,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import { defaultThresholds } from "../plan/plan-request.ts";
import type { ObservedReplica, ObservedStream, StreamCounters } from "../state/observed-stream.ts";
import { peerIdOf } from "../state/peer-id.ts";
import { isLikeLeader, replicaDifferences } from "./replica-differences.ts";

const named = { words: { gone: ["n3"] } };

decisionTable(
  "an unreachable server",
  (scenario: Scenario) => viewFor({ servers: withSpare, ...scenario }).servers.get("n3")?.kind,
  {
    "is gone after ten minutes offline": [{ offline: ["n3"], silentMs: 600_000 }, "gone"],
    "is not gone sooner": [{ offline: ["n3"], silentMs: 599_999 }, "silent"],
    "is not gone without the offline flag": [{ silentMs: 9e6 }, "silent"],
    "is not gone if the ledger saw it recently": [
      { offline: ["n3"], silentMs: 9e6, ledger: rememberingServer("n3", 60_000, null) },
      "silent",
    ],
    "is not gone if its flag is unknown": [{ silentMs: 9e6, meta: { peers: noAnswer } }, "silent"],
    "is gone if named": [{ ...named, silentMs: 10_000 }, "gone"],
    "is gone if named by its peer id": [{ words: { gone: [peerIdOf("n3")] } }, "gone"],
    "is not gone if similar names are given": [
      { words: { gone: ["n", "n30", "3", "N3", peerIdOf("n3").slice(0, 4)] } },
      "silent",
    ],
    "is not gone while the meta leader hears it": [{ ...named, silentMs: 9_999 }, "contradicted"],
    "is not gone if it answered the first probe": [{ ...named, earlier: () => sketchProbe(three, []) }, "silent"],
    "is starting once it answers without JetStream details": [
      { ...named, servers: three, server: { n3: { jetstream: noAnswer } } },
      "starting",
    ],
  },
);

const outsider = { servers: [...three, "n4"], meta: threeMembers, ledger: rememberingServer("n4", 0, 60_000) };
const onN4 = (leader: string | null): Scenario => ({ streams: [replicated("ONE", ["+n1", "+n4"], leader)] });
const twoOfThree = (first: number, second: number): Scenario => ({
  servers: withSpare,
  streams: [
    replicated("ONE", ["+n1", "+n2", "xn3"], null, {
      replicas: [replicaAt("n1", first), replicaAt("n2", second), replicaAt("n4", 0)],
    }),
  ],
});
const leaderlessFor = (ms: number): Scenario => ({
  ...twoOfThree(0, 0),
  memory: [ledgerEntry({ leaderlessSince: before(1_000 + ms) })],
});
const unreported = { streams: [unanswered("ONE")], memory: [ledgerEntry()] };
const onlyReplicas = (replicas: number): Scenario => ({
  streams: [unanswered("ONE", { config: streamSettings({ replicas }), replicas: [replicaAt("n2", 5)] })],
});

decisionTable(
  "a stream's condition and live peers",
  (scenario: Scenario) =>
    viewFor(scenario)
      .streams.map(({ kind, alive }) => [kind, ...alive].join(" "))
      .join(),
  {
    "with one lagging replica": [{ streams: [replicated("ONE", ["+n1", "~n2"], "n1")] }, "behind n1 n2"],
    "with only a leader reported": [{ streams: [replicated("ONE", [], "n2")], memory: [ledgerEntry()] }, "whole n2"],
    "with a peer known by its id": [
      { streams: [liveStream(5, { peers: [{ ...sketchPeer("+n1"), name: null }] })] },
      "whole n1",
    ],
    "with a removed peer and a leader": [{ ...outsider, ...onN4("n1") }, "whole n1 n4"],
    "with a removed peer and no leader": [{ ...outsider, ...onN4(null) }, "below-quorum n1"],
    "with a removed peer that rejoined": [{ ...outsider, ...onN4(null), meta: {} }, "leaderless n1 n4"],
    "with a removed peer and unknown membership": [
      { ...outsider, ...onN4(null), meta: { peers: noAnswer } },
      "leaderless n1 n4",
    ],
    "with a peer that has not joined yet": [
      { ...outsider, ...onN4(null), ledger: (ledger) => ledger },
      "leaderless n1 n4",
    ],
    "with two voters": [twoOfThree(5, 5), "leaderless n1 n2"],
    "with an emptied voter": [twoOfThree(5, 0), "below-quorum n1 n2"],
    "during an election": [leaderlessFor(defaultThresholds.electionMs - 1), "leaderless n1 n2"],
    "after a failed election": [leaderlessFor(defaultThresholds.electionMs), "below-quorum n1 n2"],
    "if its server no longer lists it": [unreported, "unplaced"],
    "if another server lists it": [{ ...unreported, ...onlyReplicas(1) }, "unplaced"],
    "if its server listed it in the first probe": [
      { ...unreported, earlier: withAccount({ streams: [liveStream(500)] }) },
      "leaderless n1",
    ],
    "if its server is starting": [{ ...unreported, server: { n1: startingServer } }, "leaderless n1"],
    "if its server sent no list in the first probe": [
      { ...unreported, earlier: (probe) => ({ ...probe, servers: [sketchServer("n1", unlistedServer)] }) },
      "leaderless n1",
    ],
    "if Relight deleted it": [{ ...unreported, memory: [ledgerEntry({ deletedAt: now })] }, "leaderless n1"],
    "if Relight is restoring it": [{ ...unreported, memory: [ledgerEntry({ restoringAt: now })] }, "leaderless n1"],
    "with all replicas reported, but no peers": [onlyReplicas(1), "leaderless n2"],
    "with some replicas reported, but no peers": [onlyReplicas(2), "unplaced"],
    "if only the ledger knows it, and its account is unlisted": [
      { servers: withSpare, memory: [remembered("ONE", ["n3"])], later: withAccount({ inventory: noAnswer }) },
      "lost",
    ],
    "if it was deleted": [{ streams: [unanswered("ONE", { answer: { kind: "not-found" } })] }, ""],
  },
);

it("replicas are ordered by last sequence, then by message count", () => {
  const replicas = [
    replicaAt("n1", 4),
    { ...replicaAt("n2", 5), state: counters(5, { messages: 1 }) },
    replicaAt("n3", 5),
  ];
  assert.deepEqual(
    firstStream(viewFor({ streams: [liveStream(5, { replicas })] })).replicas.map(({ server }) => server),
    ["n3", "n2", "n1"],
  );
});

decisionTable(
  "the meta group and its live members",
  (scenario: Scenario) => {
    const { kind, living } = viewFor(scenario).meta;
    return `${kind} ${living.length}`;
  },
  {
    "beside a non-member": [outsider, "led 3"],
    "with a new leader": [{ earlier: (probe) => withMeta(probe, { leader: null }) }, "electing 3"],
    "with a leader that was just lost": [{ later: (probe) => withMeta(probe, { leader: null }) }, "electing 3"],
    "with a follower that is behind": [
      {
        meta: {
          claims: [
            { server: "n1", leader: "n1", size: 3 },
            { server: "n2", leader: null, size: 4 },
          ],
        },
      },
      "led 3",
    ],
    "if the last probe lacks it": [{ later: (probe) => ({ ...probe, meta: noAnswer }) }, "unknown 3"],
  },
);

/** A leader with 10 messages, and a follower with these differences. */
const withFollower = (changes: Partial<StreamCounters>, replica: Partial<ObservedReplica> = {}): ObservedStream =>
  liveStream(10, {
    replicas: [
      { ...replicaAt("n1", 10), state: counters(10, { firstSeq: 2 }) },
      { ...replicaAt("n2", 10), state: counters(10, { firstSeq: 2, ...changes }), ...replica },
    ],
  });
const short = withFollower({ messages: 9 });
const ahead = withFollower({ lastSeq: 11 });
const lagging = withFollower({ messages: 9, lastSeq: 9 });

decisionTable(
  "replicas have diverged",
  ([earlier, later = earlier]: readonly [ObservedStream, ObservedStream?]) =>
    replicaDifferences(earlier, later)
      .map(({ kind }) => kind)
      .join(),
  {
    "with a constant gap": [[short], "messages"],
    "with another size": [[withFollower({ bytes: 1 })], "bytes"],
    "with another start": [[withFollower({ firstSeq: 3 })], "firstSeq"],
    "not with a changing gap": [[withFollower({ messages: 8 }), short], ""],
    "not across a leader change": [[{ ...short, leader: "n2" }, short], ""],
    "not if the follower was lagging": [[lagging, short], ""],
    "not if the follower is lagging": [[short, lagging], ""],
    "if the follower is ahead twice": [[ahead], "further"],
    "not if it is ahead once": [[short, ahead], ""],
    "not if it expires messages late": [[withFollower({ firstSeq: 1, messages: 11 }, { hasExpired: true })], ""],
    "if its extra messages have not expired": [[withFollower({ firstSeq: 1, messages: 11 })], "messages"],
    "if expiry does not explain its count": [[withFollower({ messages: 11 }, { hasExpired: true })], "messages"],
    "if expiry does not explain its start": [[withFollower({ firstSeq: 1 }, { hasExpired: true })], "firstSeq"],
  },
);

decisionTable(
  "a replica is like its leader",
  (state: StreamCounters) => isLikeLeader({ ...replicaAt("n2", 0), state }, replicaAt("n1", 10)),
  {
    "if equal": [counters(10), true],
    "if behind": [counters(9), true],
    "not if ahead": [counters(11), false],
    "not if one counter differs": [counters(10, { bytes: 1 }), false],
  },
);

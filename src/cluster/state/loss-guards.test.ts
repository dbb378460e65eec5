import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { decisionTable } from "../../../test/support/decision-table.ts";
import {
  counters,
  created,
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
  viewFor,
  withAccount,
  withShop,
} from "../../../test/support/situation-parts.ts";
import { sketchProbe, sketchServer } from "../../../test/support/sketch-cluster.ts";
import { consumer } from "../../../test/support/sketch-health.ts";
import { type Moment, observed, story, time, wellUntil400 } from "../../../test/support/sketch-power-cut.ts";
import {
  backup,
  before,
  now,
  remembered,
  rememberingServer,
  sketchRequest,
  three,
  unanswered,
  whole,
} from "../../../test/support/sketch-situation.ts";
import { acceptStreams } from "./accept-streams.ts";
import { allStreams, clusterStateOf } from "./cluster-state.ts";
import { markToCheck } from "./continuity.ts";
import { deletedStreams } from "./deleted-streams.ts";
import { emptyLedger, type Ledger, type LedgerStream, withChecks, withoutBaseline } from "./ledger.ts";
import { mergeLedger } from "./merge-ledger.ts";
import type { ObservedReplica, ObservedStream, StreamCounters } from "./observed-stream.ts";
import {
  isRestored,
  notePendingRestores,
  pendingBackup,
  unsettledStreams,
  withAbsolutePath,
  withMeanwhile,
  withSnapshot,
} from "./pending-restores.ts";
import { pendingStreams, recordedWork, withSharedWork } from "./pending-work.ts";
import { isRestoredOnRequest, streamLosses } from "./stream-losses.ts";

const rolledBack: Moment = { at: 30, lastSeq: 300, lastAt: -50 };
const confirmed = [rolledBack, { ...rolledBack, at: 32 }];
const refilled: Moment = { at: 50, lastSeq: 410, lastAt: 45 };
const kept = (keptSeq: number): Moment => ({ ...refilled, check: { seq: 400, keptSeq, reused: null } });
const reused: Moment = { ...refilled, check: { seq: 400, keptSeq: 300, reused: { seq: 305, time: time(35) } } };
const rebuilt = { raftGroup: "another", created: time(25) };
const beside = (replica: ObservedReplica): Moment => ({
  ...rolledBack,
  changes: { replicas: [replicaAt("n1", 300, "n1"), replica] },
});
const delivered = (name: string, seq: number) => ({ consumers: [{ ...consumer, name, delivered: seq }] });
const restarted: Moment = { at: 30, lastSeq: 400, lastAt: -1 };

decisionTable(
  "the loss of a stream that had 400 messages",
  (moments: readonly Moment[]) => {
    const loss = story(...moments).ledger.streams[0]?.loss;
    return loss ? `${loss.isCertain ? "certain" : "suspected"} ${loss.firstSeq}-${loss.lastSeq}` : "none";
  },
  {
    "is confirmed after two seconds": [confirmed, "certain 301-400"],
    "is not confirmed sooner": [[rolledBack, { ...rolledBack, at: 31.999 }], "suspected 301-400"],
    "is confirmed by reuse after a restart": [[reused], "certain 301-400"],
    "is not confirmed by reuse alone": [[{ ...reused, isRestarted: false }], "suspected 301-400"],
    "is shown by the first message's time": [[{ ...refilled, firstAt: 25 }], "certain 1-400"],
    "is suspected if the first message changed": [[{ ...refilled, firstAt: -99 }], "suspected null-400"],
    "closes when the lost messages reappear": [[...confirmed, kept(400)], "none"],
    "closes if the first of them reappears and no sequence was reused": [[...confirmed, kept(301)], "none"],
    "is confirmed if a consumer stays ahead": [
      [30, 32].map((at) => ({ ...restarted, at, changes: delivered("work", 401) })),
      "certain 401-401",
    ],
    "is confirmed by reuse while a follower is ahead": [
      [{ ...reused, changes: { replicas: [replicaAt("n2", 411, "n1")] } }],
      "certain 301-400",
    ],
    "stays open if they do not": [[...confirmed, kept(300)], "certain 301-400"],
    "stays open if they cannot be read": [[...confirmed, { ...refilled, check: noAnswer }], "certain 301-400"],
    "stays open if they were not read": [[...confirmed, refilled], "certain 301-400"],
    "stays open if another baseline was checked": [
      [...confirmed, { ...refilled, check: { seq: 410, keptSeq: 410, reused: null } }],
      "certain 301-400",
    ],
    "stays open without a leader": [
      [...confirmed, { ...refilled, changes: { leader: null, state: noAnswer } }],
      "certain 301-400",
    ],
    "stays open despite an older probe": [[...confirmed, { ...restarted, at: 29 }], "certain 301-400"],
    "stays suspected if the check fails": [[rolledBack, { ...refilled, check: noAnswer }], "suspected 301-400"],
    "keeps its start when old messages expire": [
      [...confirmed, { ...refilled, firstSeq: 350, firstAt: 40 }],
      "certain 301-400",
    ],
    "is not mistaken for a restore after a restart": [[{ ...rolledBack, changes: rebuilt }], "suspected 301-400"],
    "is not opened with unknown replicas": [[{ ...rolledBack, changes: { replicas: noAnswer } }], "none"],
    "is not opened if a follower has everything": [[beside(replicaAt("n2", 400, "n1"))], "none"],
    "is opened if a follower is only ahead": [[beside(replicaAt("n2", 399, "n1"))], "suspected 301-400"],
    "is not opened if an outsider is ahead": [[beside(replicaAt("n2", 301))], "none"],
    "is opened if an outsider is level": [[beside(replicaAt("n2", 300))], "suspected 301-400"],
    "extends to what a consumer received": [[{ ...rolledBack, changes: delivered("work", 420) }], "suspected 301-420"],
    "is opened with unknown consumers": [[{ ...rolledBack, changes: { consumers: noAnswer } }], "suspected 301-400"],
    "is shown by a consumer that is ahead": [[{ ...restarted, changes: delivered("work", 401) }], "suspected 401-401"],
    "is not shown by one that is level": [[{ ...restarted, changes: delivered("work", 400) }], "none"],
    "is not shown by a new consumer": [[{ ...restarted, changes: delivered("new", 401) }], "none"],
    "is not shown by one that was always ahead": [
      [
        { ...wellUntil400, at: 5, changes: delivered("work", 450) },
        { ...restarted, changes: delivered("work", 450) },
      ],
      "none",
    ],
    "is not confirmed by a consumer alone": [[{ ...restarted, changes: delivered("work", 401) }, refilled], "none"],
  },
);

decisionTable(
  "a rebuilt stream counts as restored by the operator",
  ({ firstAt = -100, ...changes }: Partial<LedgerStream> & { firstAt?: number }) => {
    const { ledger } = story();
    const probe = observed({ ...rolledBack, firstAt, isRestarted: false, changes: rebuilt });
    const entry = { ...(ledger.streams[0] ?? assert.fail()), ...changes };
    return isRestoredOnRequest({ ledger, entry, probe, observed: allStreams(probe)[0] ?? assert.fail() });
  },
  {
    "with old messages": [{}, true],
    "not with only new messages": [{ firstAt: 25 }, false],
    "not while a restore is pending": [{ owed }, false],
    "not after Relight deleted it": [{ deletedAt: now }, false],
    "not while Relight restores it": [{ restoringAt: now }, false],
  },
);

const notFound = unanswered("ONE", { answer: { kind: "not-found" } });
const intactEarlier = { earlier: withAccount({ streams: [liveStream(500)] }) };
const pending = { memory: [ledgerEntry({ owed })] };
const inMemory = { memory: [ledgerEntry({ storage: "memory" })] };
const deleted = { memory: [ledgerEntry({ deletedAt: now })] };

decisionTable(
  "regressions and their certainty",
  (scenario: Scenario) =>
    viewFor({ memory: [ledgerEntry()], ...scenario })
      .regressions.map(({ kind, certain }) => `${kind} ${certain}`)
      .join(),
  {
    "not found twice": [{ streams: [notFound] }, "vanished true"],
    "missing once, beside one that is missing twice": [
      { ...intactEarlier, memory: [ledgerEntry(), ledgerEntry({ name: "TWO" })] },
      "vanished false,vanished true",
    ],
    "missing once, with its namesake missing twice": [
      {
        earlier: withShop([liveStream(500)]),
        later: withShop([]),
        memory: [ledgerEntry(), ledgerEntry({ account: "SHOP" })],
      },
      "vanished true,vanished false",
    ],
    "missing once after Relight deleted it": [{ ...intactEarlier, ...deleted }, "vanished true"],
    "empty once after Relight deleted it": [
      { ...intactEarlier, ...deleted, streams: [liveStream(0)] },
      "emptied false",
    ],
    "empty twice after Relight deleted it": [{ ...deleted, streams: [liveStream(0)] }, "emptied true"],
    "missing without a baseline": [{ memory: [ledgerEntry({ counters: null })] }, "vanished true"],
    "missing without a creation time": [{ memory: [ledgerEntry({ created: null })] }, "vanished true"],
    "missing after it was accepted": [{ memory: [withoutBaseline(ledgerEntry())] }, ""],
    "an empty stub": [{ ...pending, streams: [liveStream(0)] }, "emptied true"],
    "a used stub": [{ ...pending, streams: [liveStream(1)] }, "went-back true"],
    "a stub with a fuller replica": [
      { ...pending, streams: [liveStream(0, { replicas: [replicaAt("n2", 1)] })] },
      "emptied false",
    ],
    "an empty memory stream": [{ ...inMemory, streams: [liveStream(0)] }, "emptied true"],
    "an empty memory stream with unknown replicas": [
      { ...inMemory, streams: [liveStream(0, { replicas: noAnswer })] },
      "emptied false",
    ],
    "a successor that rolled back": [
      {
        memory: [ledgerEntry({ anew: { created: recreatedAt, counters: counters(9), countersAt: before(12_000) } })],
        streams: [liveStream(8, { created: recreatedAt })],
      },
      "went-back true",
    ],
    "a consumer without a known position": [
      {
        memory: [ledgerEntry({ consumers: [ledgerConsumer("billing")] })],
        streams: [liveStream(500, { consumers: [{ ...consumer, ackFloor: noAnswer }] })],
      },
      "",
    ],
    "recreated without a leader": [
      { streams: [liveStream(0, { created: recreatedAt, leader: null })] },
      "created-anew false",
    ],
  },
);

const runningServers = mergeLedger(
  emptyLedger,
  clusterStateOf({ ...sketchProbe(three, []), takenAt: before(9e6) }),
).servers;
const entries = (names: string, lastSeq = 500): LedgerStream[] =>
  [...names].map((name) => remembered(name, ["n1"], { lastSeq }));
const existing = { streams: [whole("C"), whole("D"), whole("E")] };

decisionTable(
  "the number of streams that a client deleted",
  (scenario: Scenario) => {
    const { ledger, clusterState } = sketchRequest({ servers: three, memory: [ledgerEntry()], ...scenario });
    return deletedStreams({ ...ledger, servers: runningServers }, clusterState.later).size;
  },
  {
    "includes one that is not found": [{ streams: [notFound] }, 1],
    "includes one while an unrelated server is down": [{ servers: ["n1", "n2", "!n3"] }, 1],
    "excludes one that times out": [{ streams: [unanswered("ONE")] }, 0],
    "excludes one that Relight deleted": [deleted, 0],
    "excludes one with a pending restore": [pending, 0],
    "excludes one that is being restored": [{ memory: [ledgerEntry({ restoringAt: now })] }, 0],
    "excludes one that was counted before": [{ memory: [ledgerEntry({ goneOnRequestAt: now })] }, 0],
    "excludes one without a baseline": [{ memory: [ledgerEntry({ countersAt: null })] }, 0],
    "excludes one of an unseen account": [{ memory: [ledgerEntry({ account: "SHOP" })] }, 0],
    "excludes one of an unlisted account": [{ later: withAccount({ inventory: noAnswer }) }, 0],
    "excludes all after a server joined": [{ servers: [...three, "n4"] }, 0],
    "includes two of five": [{ ...existing, memory: entries("ABCDE") }, 2],
    "excludes two of four with messages": [{ ...existing, memory: [...entries("ABCD"), ...entries("E", 0)] }, 0],
    "includes any number of empty ones": [{ memory: [...entries("A"), ...entries("BC", 0)] }, 3],
  },
);

decisionTable(
  "the baselines after --accept APP/ONE",
  (scenario: Scenario) => {
    const memory = [ledgerEntry(), ledgerEntry({ name: "ONES" }), ledgerEntry({ account: "SHOP" })];
    const { ledger, clusterState } = sketchRequest({ servers: three, memory, ...scenario });
    return acceptStreams(ledger, ["APP/ONE"], clusterState.later, ["ONE"]).streams.map(
      (entry) => entry.counters?.lastSeq,
    );
  },
  {
    "if it is not found": [{ streams: [notFound] }, [500, 500]],
    "if its account is unlisted": [{ later: withAccount({ inventory: noAnswer }) }, [undefined, 500, 500]],
    "if only a backup has it": [{ memory: [] }, []],
  },
);

decisionTable("a pending restore is complete", (state: StreamCounters) => isRestored(owed, liveStream(0, { state })), {
  "with messages from before the loss": [counters(500, { firstTime: owed.since }), true],
  "not with one sequence less": [oldMessages(499), false],
  "not with newer messages": [newMessages(600), false],
  "not with messages of unknown age": [counters(500), false],
});

const ledgerWith = (entry: Partial<LedgerStream>, changes: Partial<Ledger> = {}): Ledger => ({
  ...emptyLedger,
  streams: [ledgerEntry(entry)],
  ...changes,
});
const target = { account: "APP", stream: "ONE" };

describe("a pending restore", () => {
  it("keeps every safety backup, except an earlier one of the same messages", () => {
    const backups = [
      { backup: "a" },
      { backup: "b" },
      { backup: "c", firstTime: now },
      { backup: "d", firstTime: created },
      { backup: "e", firstTime: now },
    ];
    const ledger = backups.reduce(
      (current, saved) => withMeanwhile(current, target, { ...saved, messages: 1, lastSeq: 1 }),
      ledgerWith({ owed }),
    );
    assert.deepEqual(
      ledger.streams[0]?.owed?.meanwhile?.map((saved) => saved.backup),
      ["a", "b", "d", "e"],
    );
  });

  it("keeps its backup when a later step names another", () => {
    const givenUp = [{ ...target, backup: pendingBackup(backup("ONE", 0)), lacks: null }];
    const ledger = notePendingRestores(withSnapshot(ledgerWith({ owed }), target, "held"), givenUp, "", now);
    assert.deepEqual(ledger.streams[0]?.owed, { ...owed, snapshot: "held" });
  });

  it("is recorded even after a stream without a backup, with an absolute path", () => {
    const givenUp = [
      { ...target, stream: "A", backup: null, lacks: "" },
      { ...target, backup: pendingBackup(backup("ONE")), lacks: null },
    ];
    const { streams } = notePendingRestores(emptyLedger, givenUp.map(withAbsolutePath), "", now);
    assert.deepEqual(
      streams.map((entry) => entry.owed?.backup),
      [resolve(owed.backup)],
    );
  });

  it("is unsettled, like a running or requested one", () => {
    const streams = [ledgerEntry({ owed }), ledgerEntry({ name: "A", restoringAt: now }), ledgerEntry({ name: "B" })];
    assert.deepEqual([...unsettledStreams({ ...emptyLedger, streams }, ["APP/C"])], ["ONE", "A", "C"]);
  });
});

const shared = { repository: "r", revision: 1, id: "a", pending: ["APP/ONE"] };
const newer = { counters: counters(600), countersAt: now };
const atLoss = { "APP/ONE": openLoss.until };
const lossOpen = ledgerWith({ loss: openLoss });

decisionTable(
  "an entry after merging another host's ledger",
  ([local, remote, isOpen = false]: readonly [Ledger, Ledger, boolean?]) =>
    withSharedWork(local, remote, { isOpen }).streams.flatMap((entry) => [
      entry.counters?.lastSeq,
      ...(["owed", "loss"] as const).filter((field) => entry[field]),
    ]),
  {
    "takes a newer baseline": [[ledgerWith({}), ledgerWith(newer)], [600]],
    "keeps a newer baseline": [[ledgerWith(newer), ledgerWith({})], [600]],
    "keeps an unshared pending restore": [
      [ledgerWith({ owed }), ledgerWith(newer)],
      [500, "owed"],
    ],
    "takes a pending restore": [
      [ledgerWith(newer), ledgerWith({ owed })],
      [500, "owed"],
    ],
    "drops a shared restore that was finished": [[ledgerWith({ owed }, { shared }), ledgerWith({})], [500]],
    "is dropped if the other host gave it up": [[ledgerWith({ owed }, { shared }), emptyLedger], []],
    "is adopted from an open recovery": [[emptyLedger, ledgerWith({}), true], [500]],
    "is not adopted from a finished one": [[emptyLedger, ledgerWith({})], []],
    "keeps a loss that the other host missed": [
      [lossOpen, ledgerWith(newer)],
      [500, "loss"],
    ],
    "closes an accepted loss": [[lossOpen, ledgerWith(newer, { accepted: atLoss })], [600]],
    "keeps a loss despite a client's deletion": [
      [lossOpen, ledgerWith(newer, { accepted: atLoss, deletedOnRequest: atLoss })],
      [500, "loss"],
    ],
    "keeps a loss if an earlier one ended": [
      [lossOpen, ledgerWith({ ...newer, endedLossAt: created })],
      [500, "loss"],
    ],
  },
);

it("merging ledgers keeps removals and the latest acceptances", () => {
  const local = { ...rememberingServer("n3", 9, null)(emptyLedger), accepted: { a: now, b: created } };
  const remote = { ...rememberingServer("n3", 9, 0)(emptyLedger), accepted: { a: created, b: now, c: now } };
  for (const merged of [
    withSharedWork(local, remote, { isOpen: true }),
    withSharedWork(remote, local, { isOpen: true }),
  ]) {
    assert.deepEqual([merged.servers[0]?.removedAt, merged.accepted], [now, { a: now, b: now, c: now }]);
  }
});

it("every kind of unfinished work is pending, and changes what is shared", () => {
  for (const work of [
    { owed },
    { deletedAt: now },
    { restoringAt: now },
    { scaledFrom: 3 },
    { owedConsumers: [ledgerConsumer("work")] },
  ]) {
    assert.deepEqual(pendingStreams(ledgerWith(work)), ["APP/ONE"]);
    assert.notEqual(recordedWork(ledgerWith(work)), recordedWork(emptyLedger));
  }
  assert.deepEqual(pendingStreams(ledgerWith({ owedConsumers: [] })), []);
  assert.notEqual(recordedWork(rememberingServer("n3", 9, 0)(emptyLedger)), recordedWork(emptyLedger));
  assert.equal(recordedWork(rememberingServer("n3", 9, null)(ledgerWith({}))), recordedWork(emptyLedger));
});

it("a check against another baseline does not advance the baseline", () => {
  assert.equal(
    story({ ...refilled, check: { seq: 399, keptSeq: 399, reused: null } }).ledger.streams[0]?.counters?.lastSeq,
    400,
  );
});

it("on a standalone server, a loss closes only when the counters have caught up", () => {
  const isOpenAfter = (moment: Moment): boolean => {
    const probe = observed(moment);
    return streamLosses(
      story(...confirmed).ledger,
      clusterStateOf({ ...probe, sight: { ...probe.sight, standalone: true } }),
    ).has("APP/ORDERS");
  };
  assert.deepEqual([{ ...rolledBack, at: 50 }, refilled].map(isOpenAfter), [true, false]);
});

decisionTable(
  "messages are compared with the ledger",
  ({
    stream = liveStream(500, { state: newEnd(500) }),
    restartedServer,
    ...entry
  }: Partial<LedgerStream> & { stream?: ObservedStream; restartedServer?: string }) => {
    const servers = three.map((name) => sketchServer(name, name === restartedServer ? { id: "new" } : {}));
    return (
      markToCheck(
        { ...emptyLedger, servers: runningServers },
        ledgerEntry({ servers: ["n2"], counters: oldMessages(500), ...entry }),
        stream,
        { servers },
      ) !== null
    );
  },
  {
    "not by default": [{}, false],
    "after its server restarted": [{ restartedServer: "n2" }, true],
    "not after another one did": [{ restartedServer: "n1" }, false],
    "not for a memory stream": [{ restartedServer: "n2", storage: "memory" }, false],
    "not without a state": [{ restartedServer: "n2", stream: unanswered("ONE") }, false],
    "while a loss is open": [{ loss: openLoss }, true],
    "if the stream ends earlier": [{ stream: liveStream(499, { state: newEnd(499) }) }, true],
  },
);

function newEnd(lastSeq: number): StreamCounters {
  return { ...oldMessages(lastSeq), lastTime: now };
}

it("a pending restore is recorded beside a namesake in another account", () => {
  const { streams } = notePendingRestores(
    ledgerWith({ account: "SHOP" }),
    [{ ...target, backup: owed, lacks: null }],
    "",
    now,
  );
  assert.deepEqual(
    streams.map((entry) => [entry.account, entry.owed]),
    [
      ["APP", owed],
      ["SHOP", undefined],
    ],
  );
});

it("a new safety backup changes what is shared", () => {
  const ledger = ledgerWith({ owed });
  assert.notEqual(recordedWork(withSnapshot(ledger, target, "held")), recordedWork(ledger));
});

it("merging ledgers keeps the manual checks that were never shared", () => {
  const withCheck = (step: string): Ledger => withChecks(emptyLedger, [{ step, text: "", hint: "" }]);
  const checksAfter = (local: Ledger) =>
    withSharedWork(local, withCheck("remote"), { isOpen: true }).checks?.map(({ step }) => step);
  assert.deepEqual(checksAfter(withCheck("local")), ["remote", "local"]);
  assert.deepEqual(checksAfter({ ...withCheck("local"), shared }), ["remote"]);
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planLines, planOf, stepOf } from "../../../test/support/check-plan.ts";
import { decisionTable } from "../../../test/support/decision-table.ts";
import { firstStream, viewFor, withAccount, withShop } from "../../../test/support/situation-parts.ts";
import {
  backup,
  before,
  remembered,
  type Situation,
  shortOfN3,
  sketchRequest,
  three,
  whole,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import type { ConsumerProgress } from "../../backup/loss/consumer-state-loss.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import { clusterStatus } from "../diagnose/cluster-status.ts";
import type { LedgerConsumer } from "../state/ledger.ts";
import { mergeLedger } from "../state/merge-ledger.ts";
import type { ObservedConsumer } from "../state/observed-stream.ts";
import { findLostPositions, limitToLedger } from "./lost-positions.ts";
import type { ConsumerReference, UsableBackup } from "./plan-request.ts";

const intact: ConsumerProgress = {
  created: before(9e6),
  position: 50,
  delivered: 50,
  deliveries: 50,
  ackedDeliveries: 50,
  startsAtEnd: true,
  receivesAll: true,
  isInMemory: false,
};
const at = (position: number, deliveries: number): Partial<ConsumerProgress> => ({
  position,
  delivered: position,
  deliveries,
  ackedDeliveries: deliveries,
});
const skipped = at(150, 60);
const recreated = { ...skipped, created: before(20_000) };

function observed(changes: Partial<ConsumerProgress>, leader = "n3"): ObservedConsumer {
  const progress = { ...intact, ...changes };
  const { delivered, position: ackFloor } = progress;
  return {
    name: "work",
    durable: true,
    replicas: 1,
    storage: "file",
    ackPolicy: "explicit",
    leader,
    peers: [],
    delivered,
    ackFloor,
    ackPending: 0,
    progress,
  };
}

const inLedger = (process: string): LedgerConsumer => ({
  name: "work",
  durable: true,
  replicas: 1,
  servers: ["n3"],
  delivered: 50,
  ackFloor: 50,
  checkpoint: { ...intact, seenAt: before(26_000), processes: [process] },
});

const inRepository = (reference?: ConsumerReference): UsableBackup =>
  backup("ORDERS", 500, {
    isListed: true,
    role: "single",
    consumers: [{ name: "work", ackFloor: 50, ...(reference && { reference }) }],
  });

/** By default, the consumer's server has restarted since the ledger saw the consumer. */
const situation = (consumer: ObservedConsumer, changes: Partial<Situation> = {}, process = "old"): Situation => ({
  servers: three,
  streams: [{ ...whole(), consumers: [consumer] }],
  memory: [remembered("ORDERS", three, { consumers: [inLedger(process)] })],
  backups: [inRepository()],
  words: { ifExists: "merge" },
  ...changes,
});

function lightOf(given: Situation): string {
  const { clusterState, ledger } = sketchRequest(given);
  return clusterStatus(clusterState, ledger).light;
}

const restore = ["restore-consumers:APP/ORDERS ready"];
const question = ["ask:consumer:APP/ORDERS > work blocked"];

describe("the plan for a consumer that lost its position with its server", () => {
  it("CP-150: restores a consumer that has skipped messages or gone back", () => {
    assert.deepEqual(planLines(situation(observed(skipped))), restore);
    assert.equal(lightOf(situation(observed(skipped))), "red");
    assert.deepEqual(planLines(situation(observed(at(0, 0)))), restore);
    assert.equal(lightOf(situation(observed(at(0, 0)))), "yellow");
  });

  it("CP-150: keeps the loss open although the consumer works on", () => {
    const { ledger, clusterState } = sketchRequest(situation(observed(skipped)));
    const later = situation(observed(at(400, 900)), { ledger: () => mergeLedger(ledger, clusterState) });
    assert.deepEqual(planLines(later), restore);
  });

  it("CP-150: finds the loss by a backup alone", () => {
    const reference = { ...intact, takenAt: before(60_000), hasSkipped: false };
    const withoutLedger = { memory: [], backups: [inRepository(reference)] };
    assert.deepEqual(planLines(situation(observed(skipped), withoutLedger)), restore);
    const foundByBackup = { memory: [], backups: [inRepository({ ...reference, hasSkipped: true })] };
    assert.deepEqual(planLines(situation(observed(at(400, 900)), foundByBackup)), restore);
    const accepted = situation(observed(skipped), {
      ...foundByBackup,
      ledger: (ledger) => ({ ...ledger, accepted: { "APP/ORDERS": before(30_000) } }),
    });
    assert.deepEqual(planLines(accepted), []);
  });

  it("CP-151: reports nothing after a restart with an intact disk, or after a deploy on healthy servers", () => {
    const healthy = [
      situation(observed(at(150, 150))),
      situation(observed({ ...at(150, 60), receivesAll: false })),
      situation(observed(recreated, "n2"), {}, "ID-n3"),
    ];
    for (const given of healthy) assert.deepEqual([planLines(given), lightOf(given)], [[], "green"]);
  });

  it("CP-151: asks about a consumer that may have been re-created or reset on request", () => {
    assert.deepEqual(planLines(situation(observed(recreated))), question);
    const { blockers } = stepOf(situation(observed(recreated)), "ask:consumer:APP/ORDERS > work");
    assert.match(blockers[0]?.hint ?? "", /relight undo APP\/ORDERS --consumer work --at \S+$/);
    const reset = observed({ ...at(10, 0), startsAtEnd: false });
    assert.deepEqual(planLines(situation(reset, {}, "ID-n3")), question);
    const backups = [inRepository({ ...intact, takenAt: before(60_000), hasSkipped: false })];
    assert.deepEqual(planLines(situation(reset, { memory: [], backups })), []);
    assert.deepEqual(planLines(situation(reset, { memory: [], backups, version: "2.12.8" })), restore);
  });

  it("CP-151: does not rebuild a stream if that would reset a memory consumer", () => {
    const version = "2.14.6";
    const inMemory = observed({ ...skipped, isInMemory: true });
    assert.deepEqual(planLines(situation(inMemory, { version })), question);
    for (const other of ["2.12.8", "2.15.1"])
      assert.deepEqual(planLines(situation(inMemory, { version: other })), restore);
    const bystander = { ...observed({ isInMemory: true }, "n1"), name: "cache" };
    const beside = (consumer: ObservedConsumer): Situation =>
      situation(consumer, { version, streams: [{ ...whole(), consumers: [consumer, bystander] }] });
    assert.deepEqual(planLines(beside(observed(skipped))), question);
    const resettable = beside(observed({ ...at(0, 0), startsAtEnd: false, isInMemory: true }));
    assert.deepEqual(planLines(resettable), restore);
  });

  it("CP-151: does not skip a replay that began after the backup", () => {
    const former = { position: 50, backup: before(60_000) } as FormerConsumer;
    assert.equal(limitToLedger(former, { position: 20, intactAt: before(30_000) }).position, 20);
    assert.equal(limitToLedger(former, { position: 20, intactAt: before(90_000) }).position, 50);
    assert.equal(limitToLedger(former, { position: 70, intactAt: before(30_000) }).position, 50);
  });

  it("CP-150: waits while another consumer of the stream has only just answered", () => {
    const both = [observed(skipped), { ...observed(skipped), name: "late" }];
    const accounts = [
      { name: "APP", inventory: "complete", streams: [{ ...whole(), consumers: both.slice(0, 1) }] },
    ] as const;
    const changes = { streams: [{ ...whole(), consumers: both }] };
    assert.deepEqual(planLines(situation(observed(skipped), changes)), restore);
    const unsettled = situation(observed(skipped), { ...changes, earlier: (probe) => ({ ...probe, accounts }) });
    assert.deepEqual(planLines(unsettled), ["wait:consumers:APP/ORDERS waiting safe"]);
  });

  it("names a consumer at risk in the plan of a healthy cluster", () => {
    const { outlook, notes } = planOf(situation(observed(at(60, 60))));
    assert.equal(outlook, "whole");
    assert.match(notes.join("\n"), /Consumers at risk .*: APP\/ORDERS > work\./);
  });

  it("CP-151: rebuilds no stream unasked, without a repository, or while a replica is missing", () => {
    assert.deepEqual(planLines(situation(observed(skipped), { words: {} })), question);
    assert.deepEqual(planLines(situation(observed(skipped), { backups: [backup("ORDERS")] })), question);
    const streams = [{ ...shortOfN3(), consumers: [observed(skipped, "n1")] }];
    const steps = planLines(situation(observed(skipped), { servers: withSpare, streams }));
    assert.deepEqual(
      steps.filter((step) => step.includes("consumer")),
      question,
    );
  });
});

const reference = { ...intact, takenAt: before(60_000), hasSkipped: false };
const byBackup = { memory: [], backups: [inRepository(reference)] };
const withConsumers = (...consumers: ObservedConsumer[]) => ({ streams: [{ ...whole(), consumers }] });
const intactEarlier = { earlier: withAccount(withConsumers(observed({}))) };
const bystander = { ...observed({}), name: "other" };
const { progress: _progress, ...untracked } = observed({});
const orders = remembered("ORDERS", three, { consumers: [inLedger("old")] });

decisionTable(
  "the consumers to reposition",
  (changes: Partial<Situation>) => {
    const view = viewFor(situation(observed(skipped), changes));
    return findLostPositions(view, firstStream(view)).map(({ name }) => name);
  },
  {
    "exclude an intact neighbour": [withConsumers(bystander, observed(skipped)), ["work"]],
    "are matched with the backup by name": [
      { ...byBackup, ...withConsumers(bystander, observed(skipped), { ...observed(skipped), name: "new" }) },
      ["work"],
    ],
    "need two probes against the ledger": [intactEarlier, []],
    "need two probes against a backup": [{ ...byBackup, ...intactEarlier }, []],
    "need a stable stream leader": [{ streams: [{ ...whole(), leader: null, consumers: [observed(skipped)] }] }, []],
    "exclude those of a stream that lost messages": [
      { ...byBackup, memory: [remembered("ORDERS", three, { lastSeq: 900 })] },
      [],
    ],
    "do not depend on other streams' losses": [{ memory: [orders, remembered("OTHER", three)] }, ["work"]],
    "do not depend on a namesake's loss": [
      { memory: [orders, { ...orders, account: "SHOP" }], later: withShop([]) },
      ["work"],
    ],
    "exclude one recreated after the backup": [{ ...byBackup, ...withConsumers(observed(recreated)) }, []],
    "ignore another account's backup": [{ memory: [], backups: [{ ...inRepository(reference), account: "SHOP" }] }, []],
    "ignore a backup that is newer than the first probe": [
      { memory: [], backups: [inRepository({ ...reference, takenAt: before(11_999) })] },
      [],
    ],
  },
);

it("positions are restored after a server's removal", () => {
  const removal = situation(observed(skipped), { servers: [...three, "!n4"], words: { gone: ["n4"] } });
  assert.deepEqual(stepOf(removal, "restore-consumers:APP/ORDERS").after, ["peer-remove:n4", "wait:healed:n4"]);
});

it("positions are not restored while another consumer's loss is unconfirmed", () => {
  const unconfirmed = situation(observed(skipped), {
    ...withConsumers(observed(skipped), { ...observed(skipped), name: "other" }),
    earlier: withAccount(withConsumers(observed(skipped), bystander)),
    memory: [{ ...orders, consumers: [inLedger("old"), { ...inLedger("old"), name: "other" }] }],
  });
  assert.deepEqual(planLines(unconfirmed), ["wait:consumers:APP/ORDERS waiting safe"]);
});

decisionTable(
  "a rewound consumer's loss",
  (current: ObservedConsumer) => {
    const entry: LedgerConsumer = {
      ...inLedger("ID-n3"),
      lostPosition: { kind: "went-back", foundAt: before(20_000) },
    };
    const { ledger, clusterState } = sketchRequest(situation(current, { memory: [{ ...orders, consumers: [entry] }] }));
    return mergeLedger(ledger, clusterState).streams[0]?.consumers[0]?.lostPosition ? "open" : "closed";
  },
  {
    "stays open while it is behind": [observed(at(49, 49)), "open"],
    "stays open while it does not respond": [{ ...untracked, delivered: { unseen: "no-answer" } }, "open"],
    "closes when it has caught up": [observed(at(50, 50)), "closed"],
    "closes when it is recreated": [observed({ ...at(0, 0), created: before(5_000) }), "closed"],
  },
);

it("a resettable neighbour does not permit a rebuild that resets a memory consumer", () => {
  const resettable = { ...observed({ startsAtEnd: false }), name: "first" };
  const inMemory = { ...observed({ isInMemory: true }), name: "cache" };
  assert.deepEqual(
    planLines(
      situation(observed(skipped), { ...withConsumers(resettable, observed(skipped), inMemory), version: "2.14.6" }),
    ),
    question,
  );
});

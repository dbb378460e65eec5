/** Building blocks for planner situations. Most are about APP/ONE, which had 500 messages and one replica. */
import assert from "node:assert/strict";
import type { StreamHealth } from "../../src/cluster/diagnose/stream-health.ts";
import type { PlanStep } from "../../src/cluster/plan/cluster-plan.ts";
import { type View, viewOf } from "../../src/cluster/plan/view.ts";
import type { ObservedAccount, Probe } from "../../src/cluster/state/cluster-state.ts";
import type { LedgerConsumer, LedgerStream, PendingRestore, StreamLoss } from "../../src/cluster/state/ledger.ts";
import type { ObservedJetStream } from "../../src/cluster/state/observed-server.ts";
import type {
  ObservedReplica,
  ObservedStream,
  StreamCounters,
  StreamSettings,
} from "../../src/cluster/state/observed-stream.ts";
import { pendingBackup } from "../../src/cluster/state/pending-restores.ts";
import { planOf, stepOf } from "./check-plan.ts";
import { sketchPeer, sketchServer } from "./sketch-cluster.ts";
import { backup, before, remembered, replicated, type Situation, sketchRequest, three } from "./sketch-situation.ts";

export const noAnswer = { unseen: "no-answer" } as const;
/** The creation time of every sketched stream. */
export const created = "2026-01-01T00:00:00Z";
export const recreatedAt = before(20_000);

export const counters = (lastSeq: number, changes: Partial<StreamCounters> = {}): StreamCounters => ({
  messages: lastSeq,
  bytes: lastSeq * 100,
  firstSeq: Math.min(1, lastSeq),
  lastSeq,
  deleted: 0,
  ...changes,
});
export const oldMessages = (lastSeq: number): StreamCounters =>
  counters(lastSeq, { firstTime: before(9e6), lastTime: before(8e6) });
/** Messages that reuse the sequences of `oldMessages`. */
export const newMessages = (lastSeq: number): StreamCounters =>
  counters(lastSeq, { firstTime: before(15_000), lastTime: before(14_000) });

export const replicaAt = (server: string, lastSeq: number, leader: string | null = null): ObservedReplica => ({
  server,
  state: counters(lastSeq),
  lost: 0,
  leader,
});

/** APP/ONE, running on n1. */
export const liveStream = (lastSeq: number, changes: Partial<ObservedStream> = {}): ObservedStream =>
  replicated("ONE", ["+n1"], "n1", { lastSeq, ...changes });
export const ledgerEntry = (changes: Partial<LedgerStream> = {}): LedgerStream => remembered("ONE", ["n1"], changes);
export const ledgerConsumer = (name: string, position = 5): LedgerConsumer => ({
  name,
  durable: true,
  replicas: 1,
  servers: ["n1"],
  delivered: position,
  ackFloor: position,
});
export const streamSettings = (changes: Partial<StreamSettings>): StreamSettings => ({
  ...(liveStream(0).config as StreamSettings),
  ...changes,
});

export const owed: PendingRestore = {
  ...pendingBackup(backup("ONE", 500, { created })),
  since: before(60_000),
  because: "n3 was removed",
};
export const openLoss: StreamLoss = {
  foundAt: before(20_000),
  isCertain: true,
  firstSeq: 301,
  lastSeq: 500,
  until: before(22_000),
};

const jetstream = sketchServer("n1").jetstream as ObservedJetStream;
export const startingServer = { health: { ok: false, errors: ["JetStream failed to be ready"] } };
export const disabledServer = { jetstream: { ...jetstream, enabled: false } };
/** A server that responds, but did not list its replicas. */
export const unlistedServer = { jetstream: { ...jetstream, streams: noAnswer } };
/** A meta group of n1, n2 and n3, whichever other servers there are. */
export const threeMembers = { peers: three.map((name) => sketchPeer(`+${name}`)), size: 3 };

/** Changes the accounts of a probe. */
export const withAccount =
  (changes: Partial<ObservedAccount>) =>
  (probe: Probe): Probe => ({ ...probe, accounts: probe.accounts.map((account) => ({ ...account, ...changes })) });

/** Adds the account SHOP with these streams to a probe. */
export const withShop =
  (streams: readonly ObservedStream[], inventory: ObservedAccount["inventory"] = "complete") =>
  (probe: Probe): Probe => ({
    ...probe,
    accounts: [
      ...probe.accounts,
      { name: "SHOP", inventory, streams: streams.map((stream) => ({ ...stream, account: "SHOP" })) },
    ],
  });

/** A situation whose servers default to three healthy ones. */
export type Scenario = Partial<Situation>;
export const viewFor = (scenario: Scenario): View => viewOf(sketchRequest({ servers: three, ...scenario }));
export const stepsFor = (scenario: Scenario): readonly PlanStep[] => planOf({ servers: three, ...scenario }).steps;
export const stepFor = (scenario: Scenario, id: string): PlanStep => stepOf({ servers: three, ...scenario }, id);
export const stepStates = (scenario: Scenario): readonly string[] =>
  stepsFor(scenario).map(({ id, state }) => `${id} ${state}`);
export const firstStream = ({ streams }: View): StreamHealth => streams[0] ?? assert.fail("the view has no stream");

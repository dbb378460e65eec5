import assert from "node:assert/strict";
import type { UsableBackup } from "../../src/cluster/plan/plan-request.ts";
import type {
  ObservedConsumer,
  ObservedMeta,
  ObservedReplica,
  ObservedStream,
  Probe,
} from "../../src/cluster/state/cluster-state.ts";
import { isKnown } from "../../src/cluster/state/known.ts";
import { emptyLedger, type Ledger, type LedgerServer } from "../../src/cluster/state/ledger.ts";
import { mergeLedger } from "../../src/cluster/state/merge-ledger.ts";
import type { VerifiedStream } from "../../src/cluster/verify/verified-stream.ts";
import { sketchClusterState, sketchProbe, type sketchServer, sketchStream } from "./sketch-cluster.ts";

// A healthy cluster and its possible problems, for the checks of `relight cluster doctor`.

export const three = ["n1", "n2", "n3"];
export const whole = { peers: ["+n1", "+n2", "+n3"], leader: "n1" } as const;
export const replica = (
  server: string,
  lastSeq: number,
  messages = lastSeq,
  lost = 0,
  bytes = 100 * messages,
): ObservedReplica => ({
  server,
  state: { messages, bytes, firstSeq: 1, lastSeq, deleted: 0 },
  lost,
  leader: "n1",
});
export const good = sketchStream("S", whole, { replicas: three.map((name) => replica(name, 10)) });
export const plain = sketchProbe(three, [good]);
export const healthy: Probe = { ...plain, servers: plain.servers.map((server) => ({ ...server, version: "2.15.1" })) };
export const withStream = (changes: Partial<ObservedStream>): Probe => sketchProbe(three, [{ ...good, ...changes }]);
export const withServers = (changes: Parameters<typeof sketchServer>[1], from = healthy): Probe => ({
  ...from,
  servers: from.servers.map((server, index) => (index === 0 ? { ...server, ...changes } : server)),
});
export function withMeta(changes: Partial<ObservedMeta>): Probe {
  assert.ok(isKnown(healthy.meta));
  return { ...healthy, meta: { ...healthy.meta, ...changes } };
}
export const jetstreamOf = (probe: Probe) => {
  const jetstream = probe.servers[0]?.jetstream;
  assert.ok(jetstream && isKnown(jetstream));
  return jetstream;
};

export const ghost = { name: null, peer: "44jzkV9D", standing: { unseen: "not-told" } } as const;

export const now = "2026-01-01T12:00:00Z";
export const empty = { messages: 0, bytes: 0, firstSeq: 0, lastSeq: 0, deleted: 0 };
export const backup = (lastSeq: number): UsableBackup => ({
  account: "APP",
  stream: "S",
  path: "./all/S",
  created: null,
  takenAt: "2026-01-01T11:00:00Z",
  lastSeq,
  messages: lastSeq,
  consumers: null,
  settings: null,
  proven: true,
});
export const verified: VerifiedStream = {
  account: "APP",
  stream: "S",
  verdict: "proven",
  reason: "",
  leader: "n1",
  content: null,
  replicas: [],
};
/** The ledger's record of the healthy cluster, and of n3. */
export function remembered(n3: Partial<LedgerServer>): Ledger {
  const ledger = mergeLedger(emptyLedger, sketchClusterState(healthy));
  return { ...ledger, servers: ledger.servers.map((server) => (server.name === "n3" ? { ...server, ...n3 } : server)) };
}

export const inMemory = sketchStream("TMP", { peers: ["+n1"], leader: "n1" });
export const memoryOnly: ObservedStream = {
  ...inMemory,
  config: isKnown(inMemory.config) ? { ...inMemory.config, storage: "memory" } : inMemory.config,
};
export const consumer: ObservedConsumer = {
  name: "billing",
  durable: true,
  replicas: 1,
  storage: "file",
  ackPolicy: "explicit",
  leader: "n1",
  peers: [],
  delivered: 5,
  ackFloor: 5,
  ackPending: 0,
};

import { compareStates } from "../../backup/loss/compare-states.ts";
import { isTemporary } from "../../jetstream/restore-leftovers.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import {
  allStreams,
  type ClusterState,
  type ObservedConsumer,
  type ObservedServer,
  type ObservedStream,
  type Probe,
  type StreamCounters,
} from "./cluster-state.ts";
import { isUnchecked } from "./continuity.ts";
import { deletedStreams } from "./deleted-streams.ts";
import { isKnown, knownOr } from "./known.ts";
import {
  type Ledger,
  type LedgerConsumer,
  type LedgerHistory,
  type LedgerServer,
  type LedgerStream,
  type StreamLoss,
  streamKey,
  withLoss,
} from "./ledger.ts";
import { isBehind, isCurrent, laggards, localOrigins } from "./observed-stream.ts";
import { isRestored } from "./pending-restores.ts";
import { asState, creationTimes, isSameStream, knownTimes, wasRestored } from "./stream-identity.ts";
import { isRestoredOnRequest, streamLosses } from "./stream-losses.ts";

/** How long a stream that was deleted on request can still be restored by its name, in ms: a week. */
const forgottenMs = 604_800_000;

/**
 * Adds one more probe to the ledger. Nothing is forgotten just because it was not seen, and a baseline never goes back:
 * if the cluster state shows less than before, the ledger keeps the proof of the loss. The exceptions are
 * `deletedStreams` and the temporary streams of restores.
 */
export function mergeLedger(ledger: Ledger, clusterState: ClusterState): Ledger {
  const probe = clusterState.later;
  const servers = new Map(ledger.servers.map((server) => [server.name, server]));
  const members = isKnown(probe.meta) ? knownOr(probe.meta.peers, []).map(({ peer }) => peer) : [];
  for (const server of probe.servers) {
    servers.set(server.name, mergeServer(servers.get(server.name), server, members.includes(server.peer), probe));
  }
  const deleted = deletedStreams({ ...ledger, servers: [...servers.values()] }, probe);
  const losses = streamLosses(ledger, clusterState);
  const streams = new Map<string, LedgerStream>();
  const listed = new Set(allStreams(probe).map(({ account, name }) => streamKey(account, name)));
  for (const known of ledger.streams) {
    const key = streamKey(known.account, known.name);
    if (isTemporary({ stream: known.name }) && !listed.has(key)) continue;
    const goneOnRequestAt = known.goneOnRequestAt ?? (deleted.has(key) ? probe.takenAt : null);
    const longAgo = goneOnRequestAt !== null && Date.parse(probe.takenAt) - Date.parse(goneOnRequestAt) > forgottenMs;
    if (!longAgo) streams.set(key, { ...known, goneOnRequestAt });
  }
  for (const { streams: seen } of probe.accounts) {
    for (const stream of seen) {
      const key = streamKey(stream.account, stream.name);
      const known = streams.get(key);
      // Servers still list a deleted stream for a moment. Its entry stays, because a person may want it back.
      if (stream.answer.kind === "not-found" && known?.goneOnRequestAt != null) continue;
      // A removed server that is back serves its old copy for a moment, until it learns that it has to delete it.
      if (known?.owed != null && servers.get(knownOr(stream.leader, null) ?? "")?.removedAt != null) continue;
      const isRemade = known !== undefined && isRestoredOnRequest({ ledger, known, seen: stream, probe });
      streams.set(key, mergeStream(known, stream, probe, { loss: losses.get(key), isRemade }));
    }
  }
  const made = Object.fromEntries([...deleted].map((key) => [key, probe.takenAt]));
  return {
    ...ledger,
    accepted: deleted.size > 0 ? { ...ledger.accepted, ...made } : ledger.accepted,
    deletedOnRequest: deleted.size > 0 ? { ...ledger.deletedOnRequest, ...made } : ledger.deletedOnRequest,
    updatedAt: probe.takenAt,
    servers: [...servers.values()].sort((a, b) => order(a.name, b.name)),
    streams: [...streams.values()].sort((a, b) => order(a.account, b.account) || order(a.name, b.name)),
  };
}

function mergeServer(
  known: LedgerServer | undefined,
  seen: ObservedServer,
  member: boolean,
  { takenAt }: Probe,
): LedgerServer {
  const answers = knownOr(seen.answers, false);
  const process = known?.process ?? null;
  return {
    name: seen.name,
    peer: seen.peer,
    cluster: knownOr(seen.cluster, known?.cluster ?? null),
    tags: knownOr(seen.tags, known?.tags ?? []),
    lastSeen: seen.lastSeen ?? known?.lastSeen ?? null,
    missedAt: answers ? null : (known?.missedAt ?? (seen.answers === false ? takenAt : null)),
    // A removed server counts as back only if it is a member with JetStream on. An answer alone is not enough.
    removedAt:
      answers && member && isKnown(seen.jetstream) && seen.jetstream.enabled ? null : (known?.removedAt ?? null),
    process: isKnown(seen.id) && seen.id !== process?.id ? { id: seen.id, since: takenAt } : process,
  };
}

/** What the probes show of a stream's messages. */
interface History {
  readonly loss: StreamLoss | undefined;
  /** Somebody has restored the stream. */
  readonly isRemade: boolean;
}

/** Whether what the stream has now may become its baseline. */
function continuesBaseline(known: LedgerStream | undefined, seen: ObservedStream, history: History): boolean {
  if (known === undefined || history.isRemade) return true;
  if (history.loss || isUnchecked(known, seen)) return false;
  return compareStates(asState(known.counters), asState(knownOr(seen.state, null))) === undefined;
}

function mergeStream(
  before: LedgerStream | undefined,
  seen: ObservedStream,
  probe: Probe,
  history: History,
): LedgerStream {
  const at = probe.takenAt;
  const times = creationTimes(seen);
  // If a deleted stream's name is in use again, that is a new stream, unless its identity shows that it is the old one.
  const isBack = before?.created == null || (times.length > 0 && isSameStream(before, seen));
  const known = before?.goneOnRequestAt != null && !isBack ? undefined : before;
  const config = isKnown(seen.config) ? seen.config : undefined;
  const leader = knownOr(seen.leader, null);
  const state = knownOr(seen.state, null);
  const created = knownOr(seen.created, null);
  const unbroken = known === undefined || isSameStream(known, seen);
  const other = !unbroken && created !== null ? created : null;
  const same = known?.created != null && created !== null && unbroken;
  // Changes of a stream that Relight has deleted or is restoring are expected.
  const settling = known?.deletedAt != null || known?.restoringAt != null;
  const anew =
    other !== null && !settling && leader !== null && state !== null && state.lastSeq > 0
      ? { created: other, createdToo: times, counters: furtherOf(known?.anew, times, state), countersAt: at }
      : (known?.anew ?? null);
  // What an unfinished restore has left may be deleted again, so the restore stays pending.
  const isBackAgain =
    known?.owed != null && known.restoringAt === null && leader !== null && isRestored(known.owed, seen);
  const pending = isBackAgain ? null : (known?.owed ?? null);
  const lacking = known?.owedConsumers?.filter(
    ({ name }) => !knownOr(seen.consumers, []).some((one) => one.name === name),
  );
  // The stream that took the place of a lost one never sets the baseline.
  const grew = state !== null && unbroken && pending === null && continuesBaseline(known, seen, history);
  const positions = known === undefined || (grew && wasRestored(known, seen)) ? [] : known.consumers;
  const peers = knownOr(seen.peers, []);
  const servers = peers.length > 0 ? peers.map(({ name, peer }) => name ?? peer) : leader === null ? [] : [leader];
  // A stream that no server reports may be on a server that answers but has forgotten it.
  const unheld =
    !isKnown(seen.leader) &&
    isKnown(seen.replicas) &&
    seen.replicas.length === 0 &&
    probe.servers.some(({ name, answers }) => knownOr(answers, false) && known?.servers.includes(name));
  const leaderless = (isKnown(seen.leader) && leader === null && servers.length > 0) || unheld;
  const behind = leader !== null && peers.some(isBehind);
  const moving = seen.desired !== null || (config !== undefined && peers.length > config.replicas);
  const since = (trouble: boolean, before: string | null | undefined): string | null =>
    trouble ? (before ?? at) : null;
  return {
    account: seen.account,
    name: seen.name,
    created: unbroken ? (created ?? known?.created ?? null) : known.created,
    createdToo: unbroken ? [...new Set([...(known ? knownTimes(known) : []), ...times])] : (known.createdToo ?? []),
    raftGroup: knownOr(seen.raftGroup, null) ?? known?.raftGroup ?? null,
    replicas: config?.replicas ?? known?.replicas ?? null,
    storage: config?.storage ?? known?.storage ?? null,
    servers: leader !== null && servers.length > 0 ? servers : (known?.servers ?? servers),
    origins: config ? localOrigins(config) : (known?.origins ?? []),
    counters: grew ? state : (known?.counters ?? null),
    countersAt: grew ? at : (known?.countersAt ?? null),
    seenAt: at,
    consumers: grew && isKnown(seen.consumers) ? seen.consumers.map((one) => remember(one, positions, at)) : positions,
    leaderlessSince: since(leaderless, known?.leaderlessSince),
    behindSince: since(behind, known?.behindSince),
    movingSince: since(moving, known?.movingSince),
    stepDownAt: leaderless ? (known?.stepDownAt ?? null) : null,
    scaledFrom: !settling && hasReplicas(seen, known?.scaledFrom) ? null : (known?.scaledFrom ?? null),
    // If the same stream still has everything, its deletion was never sent or had no effect.
    deletedAt: grew && leader !== null && state.lastSeq > 0 && same ? null : (known?.deletedAt ?? null),
    goneOnRequestAt: null,
    restoringAt: known?.restoringAt ?? null,
    anew: same ? null : anew,
    restoredFrom: known?.restoredFrom ?? [],
    owed: pending,
    owedConsumers: lacking?.length ? lacking : undefined,
    ...withLoss(before, known && history.loss),
  };
}

/** Whether the stream has all the replicas that it had before it was scaled down. */
function hasReplicas({ leader, config, peers }: ObservedStream, wanted: number | null | undefined): boolean {
  if (!wanted || knownOr(leader, null) === null || !isKnown(config) || !isKnown(peers)) return false;
  const current = peers.filter(isCurrent);
  return config.replicas >= wanted && current.length >= wanted;
}

/** The counters that reach further: they never go back. */
function furtherOf(
  known: LedgerHistory | null | undefined,
  times: readonly string[],
  seen: StreamCounters,
): StreamCounters {
  const same = known != null && knownTimes(known).some((time) => isAmong(time, times));
  return same && known.counters.lastSeq > seen.lastSeq ? known.counters : seen;
}

/** Positions never go back, like counters. So a consumer that was reset shows less than the ledger. */
function remember(consumer: ObservedConsumer, positions: readonly LedgerConsumer[], at: string): LedgerConsumer {
  const known = positions.find(({ name }) => name === consumer.name);
  const further = (seen: number | null, before: number | null | undefined): number | null =>
    seen === null ? (before ?? null) : Math.max(seen, before ?? 0);
  const peers = knownOr(consumer.peers, []).map(({ name, peer }) => name ?? peer);
  const leader = knownOr(consumer.leader, null);
  return {
    name: consumer.name,
    durable: knownOr(consumer.durable, known?.durable ?? false),
    replicas: knownOr(consumer.replicas, known?.replicas ?? 1),
    servers: peers.length > 0 ? peers : leader === null ? (known?.servers ?? []) : [leader],
    delivered: further(knownOr(consumer.delivered, null), known?.delivered),
    ackFloor: further(knownOr(consumer.ackFloor, null), known?.ackFloor),
    stepDownAt: (leader === null && known?.stepDownAt) || undefined,
    behindSince: leader !== null && laggards(consumer).length > 0 ? (known?.behindSince ?? at) : undefined,
  };
}

const order = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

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
import { trackPosition } from "./consumer-positions.ts";
import { isUnchecked } from "./continuity.ts";
import { deletedStreams } from "./deleted-streams.ts";
import { isKnown, knownOr } from "./known.ts";
import {
  type Ledger,
  type LedgerConsumer,
  type LedgerHistory,
  type LedgerServer,
  type LedgerStream,
  type PendingRestore,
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

/** The ledger's entry of a stream; undefined: the stream is new to the ledger. */
type Entry = LedgerStream | undefined;

function mergeStream(before: Entry, seen: ObservedStream, probe: Probe, history: History): LedgerStream {
  const at = probe.takenAt;
  const known = isNameReused(before, seen) ? undefined : before;
  const owed = pendingRestore(known, seen);
  // The stream that took the place of a lost one never sets the baseline.
  const baseline = owed === null && continuesBaseline(known, seen, history) ? knownOr(seen.state, null) : null;
  return {
    account: seen.account,
    name: seen.name,
    ...mergeCreationTimes(known, seen),
    ...mergeGroup(known, seen),
    origins: isKnown(seen.config) ? localOrigins(seen.config) : (known?.origins ?? []),
    ...(baseline ? { counters: baseline, countersAt: at } : keptBaseline(known)),
    seenAt: at,
    consumers: baseline ? mergeConsumers(known, seen, probe) : (known?.consumers ?? []),
    ...mergeTroubles(known, seen, probe),
    scaledFrom: pendingReplicas(known, seen),
    deletedAt: baseline ? pendingDeletion(known, seen) : (known?.deletedAt ?? null),
    goneOnRequestAt: null,
    restoringAt: known?.restoringAt ?? null,
    anew: newerIncarnation(known, seen, at),
    restoredFrom: known?.restoredFrom ?? [],
    owed,
    owedConsumers: pendingConsumers(known, seen),
    ...withLoss(before, known && history.loss),
  };
}

/** If a deleted stream's name is in use again, that is a new stream, unless its identity shows that it is the old one. */
function isNameReused(before: Entry, seen: ObservedStream): boolean {
  if (before?.goneOnRequestAt == null || before.created == null) return false;
  return creationTimes(seen).length === 0 || !isSameStream(before, seen);
}

/** Whether the probe shows that another stream has the name now. */
const isOtherStream = (known: LedgerStream, seen: ObservedStream): boolean => !isSameStream(known, seen);

/** Unlike `isSameStream`, this is false if the ledger or the probe has no creation time. */
const isProvenSame = (known: LedgerStream, seen: ObservedStream): boolean =>
  known.created != null && isKnown(seen.created) && isSameStream(known, seen);

/** Relight has deleted the stream or is restoring it, so changes of it are expected. */
const isBeingReplaced = ({ deletedAt, restoringAt }: LedgerStream): boolean => deletedAt != null || restoringAt != null;

const hasLeader = ({ leader }: ObservedStream): boolean => knownOr(leader, null) !== null;

/** The counters that a leader reports of a stream that has ever had a message; null: there are none. */
function usedCounters(seen: ObservedStream): StreamCounters | null {
  return hasLeader(seen) && isKnown(seen.state) && seen.state.lastSeq > 0 ? seen.state : null;
}

/** Whether what the stream has now may become its baseline. */
function continuesBaseline(known: Entry, seen: ObservedStream, { isRemade, loss }: History): boolean {
  if (known === undefined) return true;
  if (isOtherStream(known, seen)) return false;
  if (isRemade) return true;
  if (loss || isUnchecked(known, seen)) return false;
  return compareStates(asState(known.counters), asState(knownOr(seen.state, null))) === undefined;
}

const keptBaseline = (known: Entry): Pick<LedgerStream, "counters" | "countersAt"> => ({
  counters: known?.counters ?? null,
  countersAt: known?.countersAt ?? null,
});

/** The times of another stream with the same name are never added. */
function mergeCreationTimes(known: Entry, seen: ObservedStream): Pick<LedgerStream, "created" | "createdToo"> {
  if (known && isOtherStream(known, seen)) return { created: known.created, createdToo: known.createdToo ?? [] };
  return {
    created: knownOr(seen.created, known?.created ?? null),
    createdToo: [...new Set([...(known ? knownTimes(known) : []), ...creationTimes(seen)])],
  };
}

function mergeGroup(
  known: Entry,
  seen: ObservedStream,
): Pick<LedgerStream, "raftGroup" | "replicas" | "storage" | "servers"> {
  const { replicas = null, storage = null } = knownOr(seen.config, known) ?? {};
  return {
    raftGroup: knownOr(seen.raftGroup, null) ?? known?.raftGroup ?? null,
    replicas,
    storage,
    // Only a leader knows the members for certain.
    servers: known && !hasLeader(seen) ? known.servers : membersOf(seen),
  };
}

/** The servers of a stream's or a consumer's group. With one replica, only the leader is reported. */
function membersOf({ peers, leader }: Pick<ObservedStream, "peers" | "leader">): readonly string[] {
  const names = knownOr(peers, []).map(({ name, peer }) => name ?? peer);
  const only = knownOr(leader, null);
  return names.length > 0 || only === null ? names : [only];
}

/** The consumers of a stream that sets a new baseline. */
function mergeConsumers(known: Entry, seen: ObservedStream, probe: Probe): readonly LedgerConsumer[] {
  const positions = known === undefined || wasRestored(known, seen) ? [] : known.consumers;
  if (!isKnown(seen.consumers)) return positions;
  return seen.consumers.map((consumer) => {
    const remembered = positions.find(({ name }) => name === consumer.name);
    return {
      ...remember(consumer, remembered, probe.takenAt),
      ...trackPosition(remembered, { consumer, stream: seen, probe }),
    };
  });
}

/** Each trouble keeps the time of the first probe that showed it, until a probe shows it no more. */
function mergeTroubles(
  known: Entry,
  seen: ObservedStream,
  probe: Probe,
): Pick<LedgerStream, "leaderlessSince" | "behindSince" | "movingSince" | "stepDownAt"> {
  const at = probe.takenAt;
  const isLeaderless = reportsNoLeader(seen) || isForgottenByServer(known, seen, probe);
  return {
    leaderlessSince: isLeaderless ? (known?.leaderlessSince ?? at) : null,
    behindSince: hasReplicaBehind(seen) ? (known?.behindSince ?? at) : null,
    movingSince: isMoving(seen) ? (known?.movingSince ?? at) : null,
    stepDownAt: isLeaderless ? (known?.stepDownAt ?? null) : null,
  };
}

const reportsNoLeader = ({ leader, peers }: ObservedStream): boolean =>
  leader === null && knownOr(peers, []).length > 0;

/** A stream that no server reports may be on a server that answers but has forgotten it. */
function isForgottenByServer(known: Entry, { leader, replicas }: ObservedStream, { servers }: Probe): boolean {
  const isUnreported = !isKnown(leader) && knownOr(replicas, null)?.length === 0;
  return isUnreported && servers.some(({ name, answers }) => answers === true && known?.servers.includes(name));
}

const hasReplicaBehind = (seen: ObservedStream): boolean => hasLeader(seen) && knownOr(seen.peers, []).some(isBehind);

/** Servers before 2.15 do not report a move, but show more peers than replicas. */
const isMoving = ({ desired, config, peers }: ObservedStream): boolean =>
  desired !== null || (isKnown(config) && knownOr(peers, []).length > config.replicas);

/** The restore that is still to come. What an unfinished one has left may be deleted again, so it does not count. */
function pendingRestore(known: Entry, seen: ObservedStream): PendingRestore | null {
  if (known?.owed == null) return null;
  const isBack = known.restoringAt === null && hasLeader(seen) && isRestored(known.owed, seen);
  return isBack ? null : known.owed;
}

/** The consumers that the stream had before its restore, and that were not seen since. */
function pendingConsumers(known: Entry, seen: ObservedStream): LedgerStream["owedConsumers"] {
  const present = knownOr(seen.consumers, []).map(({ name }) => name);
  const lacking = known?.owedConsumers?.filter(({ name }) => !present.includes(name));
  return lacking?.length ? lacking : undefined;
}

/** How many replicas a stream that Relight has scaled down must still get back. */
function pendingReplicas(known: Entry, seen: ObservedStream): number | null {
  if (known?.scaledFrom == null) return null;
  return !isBeingReplaced(known) && hasReplicas(seen, known.scaledFrom) ? null : known.scaledFrom;
}

/** For a stream that sets a new baseline. If it is the same and has messages, its deletion was never sent or failed. */
function pendingDeletion(known: Entry, seen: ObservedStream): string | null {
  if (known?.deletedAt == null) return null;
  return isProvenSame(known, seen) && usedCounters(seen) !== null ? null : known.deletedAt;
}

/** The stream with messages that has taken the name of the remembered one. It is forgotten when that one is back. */
function newerIncarnation(known: Entry, seen: ObservedStream, at: string): LedgerHistory | null {
  if (known === undefined || isProvenSame(known, seen)) return null;
  const created = seen.created;
  const counters = usedCounters(seen);
  const times = creationTimes(seen);
  const hasTakenName = isOtherStream(known, seen) && !isBeingReplaced(known);
  if (!hasTakenName || !isKnown(created) || counters === null) return known.anew ?? null;
  return { created, createdToo: times, counters: furtherOf(known.anew, times, counters), countersAt: at };
}

/** Whether the stream has all the replicas that it had before it was scaled down. */
function hasReplicas(seen: ObservedStream, wanted: number): boolean {
  const configured = knownOr(seen.config, null)?.replicas ?? 0;
  const current = knownOr(seen.peers, []).filter(isCurrent).length;
  return hasLeader(seen) && configured >= wanted && current >= wanted;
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
function remember(consumer: ObservedConsumer, known: LedgerConsumer | undefined, at: string): LedgerConsumer {
  const further = (seen: number | null, before: number | null | undefined): number | null =>
    seen === null ? (before ?? null) : Math.max(seen, before ?? 0);
  const members = membersOf(consumer);
  const leader = knownOr(consumer.leader, null);
  return {
    name: consumer.name,
    durable: knownOr(consumer.durable, known?.durable ?? false),
    replicas: knownOr(consumer.replicas, known?.replicas ?? 1),
    servers: members.length > 0 ? members : (known?.servers ?? []),
    delivered: further(knownOr(consumer.delivered, null), known?.delivered),
    ackFloor: further(knownOr(consumer.ackFloor, null), known?.ackFloor),
    stepDownAt: (leader === null && known?.stepDownAt) || undefined,
    behindSince: leader !== null && laggards(consumer).length > 0 ? (known?.behindSince ?? at) : undefined,
  };
}

const order = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

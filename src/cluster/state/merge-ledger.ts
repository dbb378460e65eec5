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
  for (const entry of ledger.streams) {
    const key = streamKey(entry.account, entry.name);
    if (isTemporary({ stream: entry.name }) && !listed.has(key)) continue;
    const goneOnRequestAt = entry.goneOnRequestAt ?? (deleted.has(key) ? probe.takenAt : null);
    const isExpired = goneOnRequestAt !== null && Date.parse(probe.takenAt) - Date.parse(goneOnRequestAt) > forgottenMs;
    if (!isExpired) streams.set(key, { ...entry, goneOnRequestAt });
  }
  for (const { streams: observedStreams } of probe.accounts) {
    for (const stream of observedStreams) {
      const key = streamKey(stream.account, stream.name);
      const entry = streams.get(key);
      // Servers still list a deleted stream for a moment. Its entry stays, because a person may want it back.
      if (stream.answer.kind === "not-found" && entry?.goneOnRequestAt != null) continue;
      // A removed server that is back serves its old copy for a moment, until it learns that it has to delete it.
      if (entry?.owed != null && servers.get(knownOr(stream.leader, null) ?? "")?.removedAt != null) continue;
      const isRemade = entry !== undefined && isRestoredOnRequest({ ledger, entry, observed: stream, probe });
      streams.set(key, mergeStream(entry, stream, probe, { loss: losses.get(key), isRemade }));
    }
  }
  const deletionTimes = Object.fromEntries([...deleted].map((key) => [key, probe.takenAt]));
  return {
    ...ledger,
    accepted: deleted.size > 0 ? { ...ledger.accepted, ...deletionTimes } : ledger.accepted,
    deletedOnRequest: deleted.size > 0 ? { ...ledger.deletedOnRequest, ...deletionTimes } : ledger.deletedOnRequest,
    updatedAt: probe.takenAt,
    servers: [...servers.values()].sort((a, b) => order(a.name, b.name)),
    streams: [...streams.values()].sort((a, b) => order(a.account, b.account) || order(a.name, b.name)),
  };
}

function mergeServer(
  entry: LedgerServer | undefined,
  observed: ObservedServer,
  member: boolean,
  { takenAt }: Probe,
): LedgerServer {
  const answers = knownOr(observed.answers, false);
  const process = entry?.process ?? null;
  return {
    name: observed.name,
    peer: observed.peer,
    cluster: knownOr(observed.cluster, entry?.cluster ?? null),
    tags: knownOr(observed.tags, entry?.tags ?? []),
    lastSeen: observed.lastSeen ?? entry?.lastSeen ?? null,
    missedAt: answers ? null : (entry?.missedAt ?? (observed.answers === false ? takenAt : null)),
    // A removed server counts as back only if it is a member with JetStream on. An answer alone is not enough.
    removedAt:
      answers && member && isKnown(observed.jetstream) && observed.jetstream.enabled
        ? null
        : (entry?.removedAt ?? null),
    process: isKnown(observed.id) && observed.id !== process?.id ? { id: observed.id, since: takenAt } : process,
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

function mergeStream(before: Entry, observed: ObservedStream, probe: Probe, history: History): LedgerStream {
  const at = probe.takenAt;
  const entry = isNameReused(before, observed) ? undefined : before;
  const owed = pendingRestore(entry, observed);
  // The stream that took the place of a lost one never sets the baseline.
  const baseline = owed === null && continuesBaseline(entry, observed, history) ? knownOr(observed.state, null) : null;
  return {
    account: observed.account,
    name: observed.name,
    ...mergeCreationTimes(entry, observed),
    ...mergeGroup(entry, observed),
    origins: isKnown(observed.config) ? localOrigins(observed.config) : (entry?.origins ?? []),
    ...(baseline ? { counters: baseline, countersAt: at } : keptBaseline(entry)),
    seenAt: at,
    consumers: baseline ? mergeConsumers(entry, observed, probe) : (entry?.consumers ?? []),
    ...mergeTroubles(entry, observed, probe),
    scaledFrom: pendingReplicas(entry, observed),
    deletedAt: baseline ? pendingDeletion(entry, observed) : (entry?.deletedAt ?? null),
    goneOnRequestAt: null,
    restoringAt: entry?.restoringAt ?? null,
    anew: newerIncarnation(entry, observed, at),
    restoredFrom: entry?.restoredFrom ?? [],
    owed,
    owedConsumers: pendingConsumers(entry, observed),
    ...withLoss(before, entry && history.loss),
  };
}

/** If a deleted stream's name is in use again, that is a new stream, unless its identity shows that it is the old one. */
function isNameReused(before: Entry, observed: ObservedStream): boolean {
  if (before?.goneOnRequestAt == null || before.created == null) return false;
  return creationTimes(observed).length === 0 || !isSameStream(before, observed);
}

/** Whether the probe shows that another stream has the name now. */
const isOtherStream = (entry: LedgerStream, observed: ObservedStream): boolean => !isSameStream(entry, observed);

/** Unlike `isSameStream`, this is false if the ledger or the probe has no creation time. */
const isProvenSame = (entry: LedgerStream, observed: ObservedStream): boolean =>
  entry.created != null && isKnown(observed.created) && isSameStream(entry, observed);

/** Relight has deleted the stream or is restoring it, so changes of it are expected. */
const isBeingReplaced = ({ deletedAt, restoringAt }: LedgerStream): boolean => deletedAt != null || restoringAt != null;

const hasLeader = ({ leader }: ObservedStream): boolean => knownOr(leader, null) !== null;

/** The counters that a leader reports of a stream that has ever had a message; null: there are none. */
function usedCounters(observed: ObservedStream): StreamCounters | null {
  return hasLeader(observed) && isKnown(observed.state) && observed.state.lastSeq > 0 ? observed.state : null;
}

/** Whether what the stream has now may become its baseline. */
function continuesBaseline(entry: Entry, observed: ObservedStream, { isRemade, loss }: History): boolean {
  if (entry === undefined) return true;
  if (isOtherStream(entry, observed)) return false;
  if (isRemade) return true;
  if (loss || isUnchecked(entry, observed)) return false;
  return compareStates(asState(entry.counters), asState(knownOr(observed.state, null))) === undefined;
}

const keptBaseline = (entry: Entry): Pick<LedgerStream, "counters" | "countersAt"> => ({
  counters: entry?.counters ?? null,
  countersAt: entry?.countersAt ?? null,
});

/** The times of another stream with the same name are never added. */
function mergeCreationTimes(entry: Entry, observed: ObservedStream): Pick<LedgerStream, "created" | "createdToo"> {
  if (entry && isOtherStream(entry, observed)) return { created: entry.created, createdToo: entry.createdToo ?? [] };
  return {
    created: knownOr(observed.created, entry?.created ?? null),
    createdToo: [...new Set([...(entry ? knownTimes(entry) : []), ...creationTimes(observed)])],
  };
}

function mergeGroup(
  entry: Entry,
  observed: ObservedStream,
): Pick<LedgerStream, "raftGroup" | "replicas" | "storage" | "servers"> {
  const { replicas = null, storage = null } = knownOr(observed.config, entry) ?? {};
  return {
    raftGroup: knownOr(observed.raftGroup, null) ?? entry?.raftGroup ?? null,
    replicas,
    storage,
    // Only a leader knows the members for certain.
    servers: entry && !hasLeader(observed) ? entry.servers : membersOf(observed),
  };
}

/** The servers of a stream's or a consumer's group. With one replica, only the leader is reported. */
function membersOf({ peers, leader }: Pick<ObservedStream, "peers" | "leader">): readonly string[] {
  const names = knownOr(peers, []).map(({ name, peer }) => name ?? peer);
  const only = knownOr(leader, null);
  return names.length > 0 || only === null ? names : [only];
}

/** The consumers of a stream that sets a new baseline. */
function mergeConsumers(entry: Entry, observed: ObservedStream, probe: Probe): readonly LedgerConsumer[] {
  const positions = entry === undefined || wasRestored(entry, observed) ? [] : entry.consumers;
  if (!isKnown(observed.consumers)) return positions;
  return observed.consumers.map((consumer) => {
    const remembered = positions.find(({ name }) => name === consumer.name);
    return {
      ...remember(consumer, remembered, probe.takenAt),
      ...trackPosition(remembered, { consumer, stream: observed, probe }),
    };
  });
}

/** Each trouble keeps the time of the first probe that showed it, until a probe shows it no more. */
function mergeTroubles(
  entry: Entry,
  observed: ObservedStream,
  probe: Probe,
): Pick<LedgerStream, "leaderlessSince" | "behindSince" | "movingSince" | "stepDownAt"> {
  const at = probe.takenAt;
  const isLeaderless = reportsNoLeader(observed) || isForgottenByServer(entry, observed, probe);
  return {
    leaderlessSince: isLeaderless ? (entry?.leaderlessSince ?? at) : null,
    behindSince: hasReplicaBehind(observed) ? (entry?.behindSince ?? at) : null,
    movingSince: isMoving(observed) ? (entry?.movingSince ?? at) : null,
    stepDownAt: isLeaderless ? (entry?.stepDownAt ?? null) : null,
  };
}

const reportsNoLeader = ({ leader, peers }: ObservedStream): boolean =>
  leader === null && knownOr(peers, []).length > 0;

/** A stream that no server reports may be on a server that answers but has forgotten it. */
function isForgottenByServer(entry: Entry, { leader, replicas }: ObservedStream, { servers }: Probe): boolean {
  const isUnreported = !isKnown(leader) && knownOr(replicas, null)?.length === 0;
  return isUnreported && servers.some(({ name, answers }) => answers === true && entry?.servers.includes(name));
}

const hasReplicaBehind = (observed: ObservedStream): boolean =>
  hasLeader(observed) && knownOr(observed.peers, []).some(isBehind);

/** Servers before 2.15 do not report a move, but show more peers than replicas. */
const isMoving = ({ desired, config, peers }: ObservedStream): boolean =>
  desired !== null || (isKnown(config) && knownOr(peers, []).length > config.replicas);

/** The restore that is still to come. What an unfinished one has left may be deleted again, so it does not count. */
function pendingRestore(entry: Entry, observed: ObservedStream): PendingRestore | null {
  if (entry?.owed == null) return null;
  const isBack = entry.restoringAt === null && hasLeader(observed) && isRestored(entry.owed, observed);
  return isBack ? null : entry.owed;
}

/** The consumers that the stream had before its restore, and that were not seen since. */
function pendingConsumers(entry: Entry, observed: ObservedStream): LedgerStream["owedConsumers"] {
  const present = knownOr(observed.consumers, []).map(({ name }) => name);
  const lacking = entry?.owedConsumers?.filter(({ name }) => !present.includes(name));
  return lacking?.length ? lacking : undefined;
}

/** How many replicas a stream that Relight has scaled down must still get back. */
function pendingReplicas(entry: Entry, observed: ObservedStream): number | null {
  if (entry?.scaledFrom == null) return null;
  return !isBeingReplaced(entry) && hasReplicas(observed, entry.scaledFrom) ? null : entry.scaledFrom;
}

/** For a stream that sets a new baseline. If it is the same and has messages, its deletion was never sent or failed. */
function pendingDeletion(entry: Entry, observed: ObservedStream): string | null {
  if (entry?.deletedAt == null) return null;
  return isProvenSame(entry, observed) && usedCounters(observed) !== null ? null : entry.deletedAt;
}

/** The stream with messages that has taken the name of the remembered one. It is forgotten when that one is back. */
function newerIncarnation(entry: Entry, observed: ObservedStream, at: string): LedgerHistory | null {
  if (entry === undefined || isProvenSame(entry, observed)) return null;
  const created = observed.created;
  const counters = usedCounters(observed);
  const times = creationTimes(observed);
  const hasTakenName = isOtherStream(entry, observed) && !isBeingReplaced(entry);
  if (!hasTakenName || !isKnown(created) || counters === null) return entry.anew ?? null;
  return { created, createdToo: times, counters: furtherOf(entry.anew, times, counters), countersAt: at };
}

/** Whether the stream has all the replicas that it had before it was scaled down. */
function hasReplicas(observed: ObservedStream, wanted: number): boolean {
  const configured = knownOr(observed.config, null)?.replicas ?? 0;
  const current = knownOr(observed.peers, []).filter(isCurrent).length;
  return hasLeader(observed) && configured >= wanted && current >= wanted;
}

/** The counters that reach further: they never go back. */
function furtherOf(
  entry: LedgerHistory | null | undefined,
  times: readonly string[],
  observed: StreamCounters,
): StreamCounters {
  const same = entry != null && knownTimes(entry).some((time) => isAmong(time, times));
  return same && entry.counters.lastSeq > observed.lastSeq ? entry.counters : observed;
}

/** Positions never go back, like counters. So a consumer that was reset shows less than the ledger. */
function remember(consumer: ObservedConsumer, entry: LedgerConsumer | undefined, at: string): LedgerConsumer {
  const further = (observed: number | null, before: number | null | undefined): number | null =>
    observed === null ? (before ?? null) : Math.max(observed, before ?? 0);
  const members = membersOf(consumer);
  const leader = knownOr(consumer.leader, null);
  return {
    name: consumer.name,
    durable: knownOr(consumer.durable, entry?.durable ?? false),
    replicas: knownOr(consumer.replicas, entry?.replicas ?? 1),
    servers: members.length > 0 ? members : (entry?.servers ?? []),
    delivered: further(knownOr(consumer.delivered, null), entry?.delivered),
    ackFloor: further(knownOr(consumer.ackFloor, null), entry?.ackFloor),
    stepDownAt: (leader === null && entry?.stepDownAt) || undefined,
    behindSince: leader !== null && laggards(consumer).length > 0 ? (entry?.behindSince ?? at) : undefined,
  };
}

function order(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/**
 * Decides whether two observations are of the same stream. NATS gives a stream no stable id, and its creation time is
 * only an approximation of one.
 *
 * One stream can have several creation times: after a restore each replica reports its own, and after a restart a
 * restored stream reports that of its backup. The ledger therefore keeps a set of times. If none matches, the messages
 * decide, because a stored message never changes its timestamp.
 */
import type { EarlierState } from "../../backup/loss/compare-states.ts";
import { type HistoryTrace, isSameHistory } from "../../backup/loss/history-trace.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import type { ObservedStream, StreamCounters } from "./cluster-state.ts";
import { isKnown, knownOr } from "./known.ts";
import type { LedgerStream } from "./ledger.ts";

/** The creation times that a stream's leader and followers report, the leader's first. */
export function creationTimes(stream: ObservedStream): readonly string[] {
  const leader = knownOr(stream.leader, null);
  const times = new Set(isKnown(stream.created) ? [stream.created] : []);
  for (const replica of knownOr(stream.replicas, [])) {
    // A rejoining server may briefly report an older stream of this name. That replica does not follow the leader.
    const followsLeader = leader !== null && replica.leader === leader;
    if (followsLeader && replica.created !== undefined) times.add(replica.created);
  }
  return [...times];
}

/** How many creation times are remembered: every replaced replica may bring another one. */
const maxTimes = 16;

/** The creation times that the ledger has recorded for a stream, newest last. */
export function knownTimes({
  created,
  createdToo = [],
}: Pick<LedgerStream, "created" | "createdToo">): readonly string[] {
  const times = new Set(createdToo);
  if (created !== null) times.add(created);
  return [...times].slice(-maxTimes);
}

/** A ledger entry, or its record of a newer stream that took the name. */
type RecordedStream = Pick<LedgerStream, "created" | "createdToo" | "counters" | "countersAt" | "restoredFrom"> &
  Partial<Pick<LedgerStream, "replicas">>;

/** Whether the observed stream is the recorded one, even if emptied since. True if either has no creation time. */
export function isSameStream(recorded: RecordedStream, observed: ObservedStream): boolean {
  const recordedTimes = knownTimes(recorded);
  const observedTimes = creationTimes(observed);
  const [leaderCreated] = observedTimes;
  // Right after a restore, for example, the ledger has no creation time yet.
  if (recordedTimes.length === 0 || leaderCreated === undefined) return true;

  const lineage = [...recordedTimes, ...(recorded.restoredFrom ?? [])];
  if (observedTimes.some((time) => isAmong(time, lineage))) return true;

  const hasSameMessages = isSameHistory(recorded.counters, knownOr(observed.state, null));
  if (hasSameMessages !== null) return hasSameMessages;

  // There is no common message to compare. The new leader may be a replica whose creation time was never recorded. If
  // it already existed when the baseline was taken, it belonged to this stream.
  const isReplicated = (recorded.replicas ?? 1) > 1;
  if (!isReplicated || recorded.countersAt === null) return false;
  return Date.parse(leaderCreated) <= Date.parse(recorded.countersAt);
}

/**
 * Whether a backup is of the stream with these creation times and counters. Streams of two accounts can have the same
 * name and be created in the same second, so the messages decide unless the time is exactly the same.
 */
export function isBackupOf(
  { created, trace }: { readonly created: string | null; readonly trace?: HistoryTrace },
  times: readonly string[],
  counters: HistoryTrace | null,
): boolean {
  const hasExactTime = created !== null && times.includes(created);
  if (hasExactTime) return true;
  const hasSameMessages = isSameHistory(trace ?? null, counters);
  if (hasSameMessages !== null) return hasSameMessages;
  // `isAmong` tolerates a difference of one second.
  return created !== null && isAmong(created, times);
}

/** Converts counters to the input of `compareStates`. */
export const asState = (counters: StreamCounters | null | undefined): Pick<EarlierState, "lastSeq" | "trace"> =>
  counters ? { lastSeq: counters.lastSeq, trace: counters } : {};

/**
 * Whether a restore has rebuilt the stream since the ledger recorded it. A restore changes both the Raft group and all
 * creation times, whereas a move or a new replica changes only one of the two.
 *
 * Callers then ignore the recorded consumer positions, because an undo rewinds consumers on purpose.
 */
export function wasRestored(entry: LedgerStream, observed: ObservedStream): boolean {
  const raftGroup = knownOr(observed.raftGroup, null);
  const hasNewRaftGroup = raftGroup !== null && entry.raftGroup !== null && raftGroup !== entry.raftGroup;
  const recordedTimes = knownTimes(entry);
  const observedTimes = creationTimes(observed);
  const hasOnlyNewTimes = observedTimes.length > 0 && !observedTimes.some((time) => recordedTimes.includes(time));
  return hasNewRaftGroup && hasOnlyNewTimes;
}

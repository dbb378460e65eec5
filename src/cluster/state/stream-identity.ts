import type { EarlierState } from "../../backup/loss/compare-states.ts";
import { type HistoryTrace, isSameHistory } from "../../backup/loss/history-trace.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import type { ObservedStream, StreamCounters } from "./cluster-state.ts";
import { knownOr } from "./known.ts";
import type { LedgerHistory, LedgerStream } from "./ledger.ts";

/**
 * All creation times that are reported for a stream, the leader's first. After a restore to several replicas each has
 * its own time, so another time does not always mean another stream.
 */
export function creationTimes(seen: ObservedStream): readonly string[] {
  const leader = knownOr(seen.leader, null);
  const created = knownOr(seen.created, null);
  // A server that comes back may first report an older stream of this name. Such a replica does not follow the leader.
  const group = knownOr(seen.replicas, []).filter((replica) => leader !== null && replica.leader === leader);
  const told = group.flatMap((replica) => replica.created ?? []);
  return [...new Set([...(created === null ? [] : [created]), ...told])];
}

/** How many creation times are remembered: every replaced replica may bring another one. */
const maxTimes = 16;

/** The creation times by which a remembered stream is known, newest last. */
export function knownTimes({
  created,
  createdToo = [],
}: Pick<LedgerStream, "created" | "createdToo">): readonly string[] {
  return [...new Set([...createdToo, ...(created === null ? [] : [created])])].slice(-maxTimes);
}

/**
 * Whether the stream is still the remembered one, even if it was emptied since. True if nothing shows that it is
 * another one.
 */
export function isSameStream(
  known:
    | Pick<LedgerStream, "created" | "createdToo" | "counters" | "countersAt" | "replicas" | "restoredFrom">
    | LedgerHistory,
  seen: ObservedStream,
): boolean {
  const own = knownTimes(known);
  // One that was restored tells the time of its backup after a restart.
  const times = [...own, ...("restoredFrom" in known ? (known.restoredFrom ?? []) : [])];
  const now = creationTimes(seen);
  // Right after a restore the ledger has no time of the new stream yet.
  if (own.length === 0 || now.length === 0 || now.some((time) => isAmong(time, times))) return true;
  const history = isSameHistory(known.counters, knownOr(seen.state, null));
  if (history !== null) return history;
  // A replica that existed when the stream was last seen belongs to it, even if its time was never reported before.
  const replicated = "replicas" in known && (known.replicas ?? 1) > 1;
  return replicated && known.countersAt !== null && Date.parse(now[0] ?? "") <= Date.parse(known.countersAt);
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
  if (created !== null && times.includes(created)) return true;
  return isSameHistory(trace ?? null, counters) ?? (created !== null && isAmong(created, times));
}

/** What counters tell `compareStates`. */
export const asState = (counters: StreamCounters | null | undefined): Pick<EarlierState, "lastSeq" | "trace"> =>
  counters ? { lastSeq: counters.lastSeq, trace: counters } : {};

/**
 * Whether a restore has made the stream again since the ledger saw it. An undo sets consumers back on purpose, so their
 * earlier positions no longer count. A move or a new replica changes only one of these two signs.
 */
export function wasRestored(known: LedgerStream, seen: ObservedStream): boolean {
  const group = knownOr(seen.raftGroup, null);
  const times = creationTimes(seen);
  const hasOtherGroup = group !== null && known.raftGroup !== null && group !== known.raftGroup;
  return hasOtherGroup && times.length > 0 && !times.some((time) => knownTimes(known).includes(time));
}

import { isAmong, sameMomentMs } from "../../jetstream/server-times.ts";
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
const mostTimes = 16;

/** The creation times by which a remembered stream is known, newest last. */
export function knownTimes({
  created,
  createdToo = [],
}: Pick<LedgerStream, "created" | "createdToo">): readonly string[] {
  return [...new Set([...createdToo, ...(created === null ? [] : [created])])].slice(-mostTimes);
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

/** The counters and times that tell whether two streams have the same messages. */
export type HistoryTrace = Pick<StreamCounters, "messages" | "firstSeq" | "lastSeq" | "firstTime" | "lastTime">;

/**
 * Whether two states belong to the same sequence of messages: a message never changes, so the same sequence has the
 * same time. null: they have no message in common, so nobody can tell.
 */
export function isSameHistory(one: HistoryTrace | null, other: HistoryTrace | null): boolean | null {
  if (one === null || other === null || one.messages === 0 || other.messages === 0) return null;
  const [early, late] = one.firstSeq <= other.firstSeq ? [one, other] : [other, one];
  const first = timeOf(late.firstTime);
  if (first === null || late.firstSeq > early.lastSeq) return null;
  if (late.firstSeq === early.firstSeq) {
    const same = timeOf(early.firstTime);
    return same === null ? null : same === first;
  }
  const [from, to] = [timeOf(early.firstTime), timeOf(early.lastTime)];
  return from === null || to === null ? null : from <= first && first <= to;
}

/**
 * Whether a stream began again and uses the sequences of a backup for newer messages. It can then end later than the
 * backup, and still have nothing of it.
 */
export function reusesSequences(stream: HistoryTrace | null, backup: HistoryTrace | undefined): boolean {
  if (!stream?.messages || !backup?.messages || stream.firstSeq > backup.lastSeq) return false;
  const [first, last] = [timeOf(stream.firstTime), timeOf(backup.lastTime)];
  return first !== null && last !== null && first > last + sameMomentMs;
}

export type WentBack =
  /** It has no sequence at all. */
  | "emptied"
  /** Its last sequence is lower. */
  | "ends-earlier"
  /** It reaches as far, but has newer messages under the same sequences. */
  | "began-again"
  /** It reaches as far, but the times of its messages do not fit in another way. */
  | "other-messages";

/**
 * How a stream fails to continue an earlier state, which ended at `lastSeq`: the ledger's baseline or a backup. null:
 * nothing shows that it went back.
 */
export function wentBack(now: HistoryTrace, lastSeq: number, before: HistoryTrace | undefined): WentBack | null {
  if (now.lastSeq < lastSeq) return now.lastSeq === 0 ? "emptied" : "ends-earlier";
  if (reusesSequences(now, before)) return "began-again";
  return isSameHistory(before ?? null, now) === false ? "other-messages" : null;
}

/** The time in whole ms, because formats differ in the digits after that. */
function timeOf(time: string | null | undefined): number | null {
  const ms = time == null ? Number.NaN : Date.parse(time);
  return Number.isNaN(ms) || ms <= 0 ? null : ms;
}

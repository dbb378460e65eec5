import { sameMomentMs } from "../../jetstream/server-times.ts";

/** The counters and times that tell whether two streams have the same messages. */
export interface HistoryTrace {
  readonly messages: number;
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** When the first and the last message were stored. Null: there is none. */
  readonly firstTime?: string | null;
  readonly lastTime?: string | null;
}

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
  const from = timeOf(early.firstTime);
  const to = timeOf(early.lastTime);
  return from === null || to === null ? null : from <= first && first <= to;
}

/**
 * Whether a stream began again and uses the sequences of a backup for newer messages. It can then end later than the
 * backup, and still have nothing of it.
 */
export function reusesSequences(stream: HistoryTrace | null, backup: HistoryTrace | undefined): boolean {
  if (!stream?.messages || !backup?.messages || stream.firstSeq > backup.lastSeq) return false;
  const first = timeOf(stream.firstTime);
  const last = timeOf(backup.lastTime);
  return first !== null && last !== null && first > last + sameMomentMs;
}

/** The time in whole ms, because formats differ in the digits after that. */
function timeOf(time: string | null | undefined): number | null {
  const ms = time == null ? Number.NaN : Date.parse(time);
  return Number.isNaN(ms) || ms <= 0 ? null : ms;
}

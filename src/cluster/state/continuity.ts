import { sameMomentMs } from "../../jetstream/server-times.ts";
import type { ObservedServer, ObservedStream, Probe, StreamCheck, StreamCounters } from "./cluster-state.ts";
import { isKnown, knownOr } from "./known.ts";
import type { Ledger, LedgerStream } from "./ledger.ts";

/** A sequence that a stream has reached, and a time by which every message up to it was stored. */
export interface Mark {
  readonly seq: number;
  /** null: the ledger does not say. */
  readonly time: string | null;
}

/** What is left of the messages up to a mark. */
export type Continuity = Pick<StreamCheck, "keptSeq" | "reused">;

export function continuityMark({ counters, loss }: LedgerStream): Mark | null {
  if (loss?.deliveredBy !== undefined) return { seq: loss.lastSeq, time: loss.deliveredBy };
  return counters && { seq: counters.lastSeq, time: counters.lastTime ?? null };
}

/** The servers of a stream whose process is newer than `since`: only those can have lost messages by themselves. */
export function restartedServers(
  ledger: Ledger,
  entry: LedgerStream,
  { servers }: Pick<Probe, "servers">,
  since = entry.countersAt ?? "",
): readonly ObservedServer[] {
  return servers.filter(({ name, id }) => {
    const process = entry.servers.includes(name) && ledger.servers.find((server) => server.name === name)?.process;
    return process && ((isKnown(id) && id !== process.id) || process.since > since);
  });
}

/** Whether a message is newer than the one that had its sequence. Two leaders' clocks may differ a little. */
export const reusesSequence = (mark: Mark, seq: number, timeMs: number): boolean =>
  seq <= mark.seq && timeMs > Date.parse(mark.time ?? "") + (seq === mark.seq ? 0 : sameMomentMs);

/** From the messages that the probe has read, or else from the counters. null: neither tells. Pure. */
export function continuityOf(mark: Mark, { check, state }: ObservedStream): Continuity | null {
  if (check !== undefined && isKnown(check) && check.seq === mark.seq) return check;
  return isKnown(state) ? byCounters(mark, state) : null;
}

function byCounters(
  mark: Mark,
  { messages, firstSeq, firstTime, lastSeq, lastTime }: StreamCounters,
): Continuity | null {
  if (messages > 0 && firstTime && reusesSequence(mark, firstSeq, Date.parse(firstTime)))
    return { keptSeq: 0, reused: { seq: firstSeq, time: firstTime } };
  const hasNewer = Date.parse(lastTime ?? "") > Date.parse(mark.time ?? "");
  return hasNewer ? null : { keptSeq: Math.min(lastSeq, mark.seq), reused: null };
}

/**
 * The mark that a stream's messages must be compared with. null: the counters tell enough, or nothing suggests a loss,
 * as on any ordinary day. Pure.
 */
export function markToCheck(
  ledger: Ledger,
  entry: LedgerStream,
  observed: ObservedStream,
  probe: Pick<Probe, "servers">,
): Mark | null {
  const mark = continuityMark(entry);
  const state = knownOr(observed.state, null);
  if (!mark?.seq || state === null || entry.storage === "memory" || byCounters(mark, state) !== null) return null;
  const isInDoubt = entry.loss || state.lastSeq < mark.seq || restartedServers(ledger, entry, probe).length > 0;
  return isInDoubt ? mark : null;
}

/** Whether the probe could not compare the messages with this baseline. The baseline must then stay for the next one. */
export const isUnchecked = (entry: LedgerStream | undefined, { check }: ObservedStream): boolean =>
  entry?.counters != null && check !== undefined && !(isKnown(check) && check.seq === continuityMark(entry)?.seq);

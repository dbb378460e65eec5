import type { LossKind } from "../../repository/snapshots/loss-record.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { type HistoryTrace, isSameHistory, reusesSequences } from "./history-trace.ts";
import { type LaterMessages, lacksMessages } from "./lacks-messages.ts";

export type { LossKind };

/** A stream as a backup or the ledger remembers it. */
export interface EarlierState {
  readonly lastSeq?: number | undefined;
  readonly trace?: HistoryTrace | undefined;
  readonly record?: StreamRecord | undefined;
}

/** The stream that has the name later. */
export interface LaterState {
  /** It is another stream. Restores and new replicas change the creation time, so only the caller can tell. */
  readonly isOther?: boolean | undefined;
  /** Its messages were read, and do not continue the earlier ones. */
  readonly hasDiverged?: boolean | undefined;
  readonly lastSeq?: number | undefined;
  readonly trace?: HistoryTrace | undefined;
  /** They are compared with the earlier `record`. */
  readonly messages?: LaterMessages | undefined;
}

/**
 * What a stream has lost between two states, for backups, undos and cluster recoveries. It compares only what both
 * states tell, and names the gravest loss. Pure.
 */
export function compareStates(earlier: EarlierState, later: LaterState): Exclude<LossKind, "vanished"> | undefined {
  if (later.isOther) return "created-anew";
  if (later.hasDiverged || wentBack(earlier, later)) return "went-back";
  const { record } = earlier;
  return record && later.messages && lacksMessages(record, later.messages) ? "messages-lost" : undefined;
}

function wentBack(earlier: EarlierState, { lastSeq, trace }: LaterState): boolean {
  if (lastSeq !== undefined && lastSeq < (earlier.lastSeq ?? 0)) return true;
  if (!trace || !earlier.trace) return false;
  // A stream that began again can reach as far as before. Then only the times of its messages show it.
  return reusesSequences(trace, earlier.trace) || isSameHistory(earlier.trace, trace) === false;
}

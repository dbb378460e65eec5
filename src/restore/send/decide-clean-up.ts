import { isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";

/** By this host's clock; ms since 1970. */
export interface RunTimes {
  readonly startedMs: number;
  /** When the server's answer about the stream arrived. */
  readonly nowMs: number;
}

/** How far the server's clock may be off after the measured skew is taken out. */
const clockMarginMs = 2_000;

/** The end of an unverified backup was held back, so no server can have completed its stream. */
const wasHeldBack = ({ content }: PreparedRestore): boolean => content.basis !== "verified";

/** Whether a failed restore may have left something that it has to remove. Pure. */
export function needsCleanUp(prepared: PreparedRestore, error: unknown, isClustered: boolean): boolean {
  // A merge tells its own stream from others by the subjects, and removes it itself.
  if (prepared.plan.action === "merge") return false;
  if (isRelightError(error, "STREAM_EXISTS")) return false;
  // Only a cluster keeps anything of a transfer that has not ended.
  return isClustered || !wasHeldBack(prepared);
}

/** Whether a failed restore has created this stream, and so may delete it. Pure. */
export function isOwnStream(found: StreamInfo, prepared: PreparedRestore, times: RunTimes): boolean {
  const sent = holderOf(prepared.plan);
  const holder = holderOf(found);
  const wasSentClosed = sent.stage !== undefined;
  if (wasSentClosed) return holder.stage === "restored" && holder.mark === sent.mark;
  if (wasHeldBack(prepared)) return false;
  // A standalone server keeps the creation time of a v1 archive.
  const hasBackupsCreationTime = Date.parse(found.created) === Date.parse(prepared.backup.created ?? "");
  return hasBackupsCreationTime || (wasCreatedDuringRun(found, times) && fitsInBackup(found, prepared));
}

function wasCreatedDuringRun({ created, ts }: StreamInfo, { startedMs, nowMs }: RunTimes): boolean {
  const skewMs = ts ? Date.parse(ts) - nowMs : 0;
  return Date.parse(created) >= startedMs + skewMs - clockMarginMs;
}

function fitsInBackup({ state }: StreamInfo, { plan, facts }: PreparedRestore): boolean {
  // With this route, gaps are temporarily filled with messages.
  const maxMessages = plan.route === "by-message" ? facts.streamLastSequence : facts.messages;
  return state.messages <= maxMessages && state.last_seq <= facts.streamLastSequence;
}

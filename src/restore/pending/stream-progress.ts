import { isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { restoreLeftover } from "../../jetstream/restore-leftovers.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import type { LastMessage, OriginalStream, PendingRestore } from "./pending-restore.ts";

export type StreamProgress = "stands" | "missing" | "half-made";

/** Checks whether the stream of a note is complete now. Undefined if the server does not say. */
export async function streamProgress(
  api: JetStreamApi,
  { stream, before, after, merge }: PendingRestore,
): Promise<StreamProgress | undefined> {
  try {
    const info = await api.findStream(stream);
    if (!info) return "missing";
    // Only a merge can tell whether the stream has all that an earlier one saved.
    if (merge || restoreLeftover(info.config)) return "half-made";
    if (before && (await isAsBefore(api, info, before))) return "stands";
    return ((await hasLast(api, info, after)) ?? true) ? "stands" : "half-made";
  } catch (error) {
    if (isRelightError(error)) return undefined;
    throw error;
  }
}

/** Whether the original stream was never deleted, or was restored. */
export async function isAsBefore(api: JetStreamApi, info: StreamInfo, before: OriginalStream): Promise<boolean> {
  return (await hasLast(api, info, before)) ?? (before.created !== null && isAmong(info.created, [before.created]));
}

/**
 * Whether a stream has the expected last message. Messages are restored in order, so then it has all of them. The time
 * is compared too, because a new message may have that sequence in a half-made stream. Undefined if there is no message
 * to compare.
 */
export async function hasLast(api: JetStreamApi, info: StreamInfo, last: LastMessage): Promise<boolean | undefined> {
  const { state } = info;
  if (state.last_seq < last.streamLastSequence) return false;
  if (last.lastTime === null || state.first_seq > last.lastSequence) return undefined;
  try {
    const message = await findMessage(api, info, { seq: last.lastSequence });
    // It may no longer exist: acknowledged, removed by a limit, or deleted.
    return message && message.timeMs === Date.parse(last.lastTime);
  } catch (error) {
    if (isRelightError(error, "STREAM_NOT_FOUND")) return undefined;
    // The message cannot be read from here, but the state has the time of the last one.
    const isLast = isRelightError(error, "SNAPSHOT_UNSUPPORTED") && state.last_seq === last.lastSequence;
    if (isLast && Date.parse(state.last_ts) === Date.parse(last.lastTime)) return true;
    throw error;
  }
}

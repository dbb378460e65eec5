import { isRelightError } from "../../../errors.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { holderOf } from "../../../jetstream/name-holder.ts";
import { askedOn, evaluateStream, expectEnds, type StreamEnds } from "../../../source/evaluate-stream.ts";
import type { LastMessage, OriginalStream, PendingRestore } from "./pending-restore.ts";

/** `unverified`: the stream is long enough, but has no message left that shows it to be the restored one. */
export type StreamProgress = "stands" | "missing" | "half-made" | "unverified";

/** Checks whether the stream of a note is complete now. Undefined if the server does not say. */
export async function streamProgress(
  api: JetStreamApi,
  { stream, before, after, merge }: PendingRestore,
): Promise<StreamProgress | undefined> {
  try {
    const info = await api.findStream(stream);
    if (!info) return "missing";
    // Only a merge can tell whether the stream has all that an earlier one saved.
    if (merge || holderOf(info).kind !== "open") return "half-made";
    if (before && (await isAsBefore(api, info, before))) return "stands";
    const verdict = await evaluateStream(askedOn(api, info), expectEnds(endsOf(after)));
    if (verdict !== "unproven") return verdict === "back" ? "stands" : "half-made";
    // After the deletion, a controller may have created a queue whose workers have passed the backup's last sequence.
    return before && after.lastSequence > 0 ? "unverified" : "stands";
  } catch (error) {
    if (isRelightError(error)) return undefined;
    throw error;
  }
}

/** Whether the original stream was never deleted, or was restored. */
export async function isAsBefore(api: JetStreamApi, info: StreamInfo, before: OriginalStream): Promise<boolean> {
  const created = before.created === null ? [] : [before.created];
  return (await evaluateStream(askedOn(api, info), expectEnds({ ...endsOf(before), created }))) === "back";
}

/** What a note knows of a stream, for the judge. Pure. */
export const endsOf = ({ streamLastSequence, lastSequence, lastTime }: LastMessage): StreamEnds => ({
  lastSequence: streamLastSequence,
  last: { sequence: lastSequence, time: lastTime },
});

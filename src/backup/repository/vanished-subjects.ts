// A limit per subject explains missing messages by the number of new ones. So a bucket that is purged, and then gets as
// many other keys, looks as if each key was overwritten. Only the names tell the difference.

import { bucketKind } from "../../archive/read/bucket-content.ts";
import { headerFields, isKeyMarker } from "../../formats/header-block.ts";
import { messagesOf } from "../../formats/message-batches.ts";
import { isText } from "../../formats/subjects/subject-text.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import { onlySequences, SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { evicted, type RunClock } from "../loss/evicted.ts";
import { leavesNoTrace } from "../loss/lacks-messages.ts";
import { isLargeLoss } from "../loss/loss-threshold.ts";
import { type CurrentStream, changeOf, strictest } from "../loss/stream-change.ts";
import type { StoreContext } from "./store-context.ts";

const sampleSize = 32;
let scanner: SegmentReader | undefined;

type Context = RunClock & Pick<StoreContext, "repository" | "session">;

/**
 * Whether a stream with a limit per subject has none of its last backup's messages left, and a sample shows that their
 * subjects are gone too. Always false with a write-only key. Throws what the repository and the API throw.
 */
export async function lacksSubjects(context: Context, known: StreamRecord, current: CurrentStream): Promise<boolean> {
  const { config } = current.info;
  // A rollup can replace a whole stream, but no client of a bucket sends such a one.
  const mayRollUp = config.allow_rollup_hdrs && bucketKind(config) !== "key-value";
  if (mayRollUp || isMqttStream(config.name) || [config, known.config].some(leavesNoTrace)) return false;
  if (known.live.count === 0 || current.live.first <= known.through || !context.repository.readsMessages) return false;
  const change = changeOf(known, current);
  const candidates = known.live.count - evicted(change, context);
  if (candidates === 0 || !Number.isFinite(strictest(change, "max_msgs_per_subject"))) return false;

  const sample = await sampleSubjects(context, known, Math.min(candidates, sampleSize));
  const ask = (subject: string) =>
    context.session.api.request<StreamInfo>(`STREAM.INFO.${config.name}`, { subjects_filter: subject });
  const answers = await Array.fromAsync(readAhead(sample, 8, ask));
  const vanished = answers.filter(({ state }) => Object.keys(state.subjects ?? {}).length === 0);
  const { last_seq, messages, first_seq } = vanished.at(-1)?.state ?? {};
  if (last_seq === undefined || messages === undefined || Number(first_seq) <= known.through) return false;
  // A subject also vanishes with its successor, as when a deleted key is compacted. Each such case leaves a gap.
  const gaps = last_seq - known.through - messages;
  return isLargeLoss(vanished.length - gaps, sample.length);
}

/** The subjects of the backup's last `count` messages, as far as its last segment has them, except deleted keys. */
async function sampleSubjects(
  { repository }: Context,
  { segments, live }: StreamRecord,
  count: number,
): Promise<string[]> {
  const segment = segments.findLast(({ first }) => first <= live.last);
  if (!segment) return [];
  const firstRank = live.count - count + 1;
  const subjects = new Set<string>();
  scanner ??= new SegmentReader();
  scanner.read(await repository.readPiece(segment), (batch) => {
    if (live.countUpTo(batch.rows.sequence[batch.count - 1] as number) < firstRank) return;
    for (const { sequence, subject, headers } of messagesOf(onlySequences(batch, live))) {
      if (live.countUpTo(sequence) < firstRank || !isText(subject)) continue;
      if (isKeyMarker(headerFields(headers))) subjects.delete(subject);
      else subjects.add(subject);
    }
  });
  return [...subjects];
}

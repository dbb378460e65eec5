import { chunksOf } from "../../../archive/read/bucket-content.ts";
import type { ArchivedMessage, ReadOptions, StreamIndex } from "../../../archive/read/message-source.ts";
import { type PassingMessage, takeRows } from "../../../formats/message-batches.ts";
import type { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { subjectText } from "../../../formats/subjects/subject-text.ts";
import { allObjectMetadata } from "../../../repository/snapshots/object-outline.ts";
import type { BackupDescription, BackupSource } from "../../../source/backup-source.ts";
import { drain } from "../../../source/read-edited.ts";
import type { BucketContents, Chunk } from "./bucket-contents.ts";
import { chunkPrefix } from "./bucket-entry.ts";

export interface IndexedBackup extends Pick<BackupDescription, "lastBefore"> {
  readonly source: BackupSource;
  readonly index: StreamIndex;
  readonly live: SequenceRanges;
}

interface WantedObjects {
  readonly isSelected: (name: string) => boolean;
  /** Nothing will be restored, so the chunks are only counted, by the index where it can. */
  readonly isCountOnly: boolean | undefined;
  /** With `isCountOnly`: read the chunks that the index cannot count. */
  readonly countsAll: boolean | undefined;
  /** The point in time of the contents. */
  readonly cutoffNs: bigint | undefined;
}

/**
 * Fills `contents` with all metadata of an object store, and with the chunks of only the selected objects. For those
 * objects, a plan is the same as after a full scan. Throws what the source throws.
 */
export async function readSelectedObjects(
  { source, index, live, lastBefore }: IndexedBackup,
  contents: BucketContents,
  { isSelected, isCountOnly, countsAll, cutoffNs }: WantedObjects,
  reading: ReadOptions,
): Promise<void> {
  const read = (options: ReadOptions, take: (message: PassingMessage) => void): AsyncGenerator<void, unknown> =>
    source.read((batch) => takeRows(batch, take), { ...reading, ...options });
  let lastBeforeCutoff = 0;
  const addMetadata = (message: PassingMessage): void => {
    contents.add(message);
    if (!Number.isFinite(contents.firstLater)) lastBeforeCutoff = message.sequence;
  };
  await drain(read({ select: { subjects: [allObjectMetadata] } }, addMetadata));
  const metadata = contents.sequences;
  contents.sequences = live;

  const { config } = contents.origin;
  const prefix = chunkPrefix(config.mirror?.name ?? config.name);
  const chunks = [contents.newest, contents.atMoment, contents.beforeDeletion]
    .flatMap((entries) => [...entries.values()].filter(({ name }) => isSelected(name)))
    .flatMap(({ sequence, object = {} }) => chunksOf({ subject: prefix, sequence }, object) ?? []);
  const expected = new Map(chunks.map(({ subject, count }) => [subject, count]));
  const { signal } = reading;
  const audit = (all: boolean | undefined) => index.auditChunks(expected, metadata, { countsAll: all, signal });
  const suspects = isCountOnly ? ((await audit(countsAll)) ?? (await audit(true))) : undefined;
  contents.hasUncountedChunks = Boolean(suspects?.uncounted.size);
  for (const [subject, count] of suspects ? expected : [])
    if (!suspects?.subjects.has(subject)) contents.chunks.set(subject.slice(prefix.length), count);
  const subjects = [...(suspects?.subjects ?? expected.keys())];
  const found: Chunk[] = [];
  const take = (group: readonly ArchivedMessage[]): void => {
    for (const { subject, sequence, time } of group) found.push({ subject, sequence, time });
  };
  if (!suspects && (await index.locateChunks(chunks, take, signal))) {
    for (const chunk of found.sort((a, b) => a.sequence - b.sequence)) contents.addChunk(chunk);
  } else if (subjects.length > 0) {
    const add = (chunk: PassingMessage): void => contents.addChunk({ ...chunk, subject: subjectText(chunk.subject) });
    await drain(read({ select: { subjects }, only: suspects?.sequences }, add));
  }

  // A plan also depends on the last message, and on the first one after the point in time. Either can be a chunk.
  const noteTime = (message: PassingMessage): void => void contents.noteTime(message);
  if (live.last > metadata.last) await drain(read({ select: { firstSequence: live.last }, isProbe: true }, noteTime));
  if (cutoffNs === undefined) return;
  const firstSequence = Math.max(lastBeforeCutoff, lastBefore?.(cutoffNs) ?? 0) + 1;
  const firstLaterKnown = contents.firstLater;
  if (!Number.isFinite(firstLaterKnown)) return;
  for await (const _ of read({ select: { firstSequence, lastSequence: firstLaterKnown - 1 }, isProbe: true }, noteTime))
    if (contents.firstLater < firstLaterKnown) break;
}

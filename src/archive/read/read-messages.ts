import { type ArchiveReport, refuseIncomplete } from "../../formats/archive/archive-report.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { LiveReader, refuseHidden } from "../../formats/archive/live-reader.ts";
import { MessageFilter } from "../../formats/edit/message-filter.ts";
import type { StreamEnd } from "../../formats/edit/stream-editor.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { readFileAhead } from "../../system/files/read-in-turns.ts";
import { formatOf } from "../format-of.ts";
import { outlineOf } from "../outline-of.ts";
import { namingFile, sameAsProven } from "../prove-archive.ts";
import type { StoredStream } from "../read-backup.ts";
import { type ArchivedMessage, copiedMessages, type ReadOptions } from "./message-source.ts";
import { checkArchive } from "./scan-archive.ts";

/** Compressed bytes to decode at once. The result is at most a few blocks of a few MiB. */
const stepBytes = 4 * 1024;

/** Like {@link readBatches}, but yields copies of the messages, a few at a time. */
export const readMessages = (
  stored: StoredStream,
  options: ReadOptions = {},
): AsyncGenerator<readonly ArchivedMessage[]> =>
  copiedMessages((take, wanted) => readBatches(stored, take, wanted), options);

/**
 * Passes the selected live messages of an archive to `take`, in ascending order, and yields after each batch. Errors
 * that concern the whole archive are thrown at its end, so not if the caller stops earlier.
 * Throws ARCHIVE_DAMAGED, SNAPSHOT_INCOMPLETE, FILE_SYSTEM, CANCELLED.
 */
export async function* readBatches(
  stored: StoredStream,
  take: (batch: EntryBatch) => void,
  options: ReadOptions & { readonly live?: SequenceRanges | undefined } = {},
): AsyncGenerator<void, StreamEnd> {
  const { signal } = options;
  const isV1 = formatOf(stored.archive) === "v1";
  const live = isV1
    ? (options.live ?? liveByProvenIndex(stored) ?? (await wholeReport(stored, signal)).live.ranges)
    : undefined;
  const filter = new MessageFilter(options.select ?? {});
  const last = options.select?.lastSequence ?? Number.POSITIVE_INFINITY;
  let found = 0;
  let isAny = false;
  let passed = false;
  let announced = 0;
  let messages = 0;
  let lastSequence = 0;
  let read = 0;
  const reader = new LiveReader(
    { live },
    {
      state: (state) => {
        announced = state.messages;
        lastSequence = state.last_seq;
      },
      messages: (batch) => {
        messages += batch.count;
        if ((batch.rows.sequence[batch.count - 1] as number) >= last) passed = true;
        const count = filter.keep(batch);
        if (count > 0) take({ ...batch, count });
        found += count;
      },
    },
    options.kernels,
  );
  const end = (): StreamEnd => ({ lastSequence, lastTime: reader.lastTime });
  try {
    for await (const piece of readFileAhead(stored.archive, Math.min(1024 * 1024, Math.max(1, stored.archiveBytes)))) {
      read += piece.length;
      options.onRead?.(read);
      for (let at = 0; at < piece.length; at += stepBytes) {
        signal?.throwIfAborted();
        reader.push(piece.subarray(at, at + stepBytes));
        if (found > 0) {
          isAny = true;
          found = 0;
          yield;
        }
        // Without any message, read on: the archive may be damaged, which only its end shows.
        if (passed && isAny) return end();
      }
    }
    reader.end();
    if (stored.salvaged) return end();
    refuseHidden(reader, announced, messages);
    sameAsProven(stored, messages);
    return end();
  } catch (error) {
    throw namingFile(stored, error);
  }
}

/**
 * Reads the live sequences of a v1 archive from its index, which is a hundred times faster than a scan. Returns
 * undefined unless the index was correct when the archive was verified.
 */
function liveByProvenIndex({ archive, manifest, salvaged }: StoredStream): SequenceRanges | undefined {
  if (!manifest?.content.indexMatches || salvaged) return undefined;
  const { messages, firstSequence, lastSequence } = manifest.content;
  const live = outlineOf(archive, Kernels.create())?.index.live;
  const isSame = live?.count === messages && live.first === firstSequence && live.last === lastSequence;
  return isSame ? live : undefined;
}

/** Inspects an archive, which finds the live messages of a v1 archive. Throws if the archive is incomplete. */
export async function wholeReport(stored: StoredStream, signal: AbortSignal | undefined): Promise<ArchiveReport> {
  try {
    const { report } = await checkArchive(stored, signal);
    if (!stored.salvaged) refuseIncomplete(report.problems);
    return report;
  } catch (error) {
    throw namingFile(stored, error);
  }
}

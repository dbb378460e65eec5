import { join } from "node:path";
import { RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { Kernels } from "../../formats/kernels/kernels.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { applyLimits } from "../../source/apply-limits.ts";
import type { Context } from "../../system/context.ts";
import { SpoolFile } from "../../system/files/spool-file.ts";
import { type ArchiveFile, readSelected } from "../reader/archive-reading.ts";
import type { ReadContext } from "../reader/live-messages.ts";
import { readTrailingWrites } from "../reader/read-trailing-writes.ts";
import { TrailingSpool } from "./trailing-spool.ts";

/** A stream whose messages are in one or more archives. */
export interface ArchivedStream {
  /** In ascending order of their sequences. Each has the messages after the previous one, up to `through`. */
  readonly parts: readonly { readonly file: ArchiveFile; readonly through: number }[];
  readonly live: SequenceRanges;
  /** The last sequence that is covered. */
  readonly through: number;
}

/** Passes the `live` messages to `take`, and yields after each part. Throws ARCHIVE_DAMAGED, FILE_SYSTEM, CANCELLED. */
export async function* readArchived(
  { parts, live }: Pick<ArchivedStream, "parts" | "live">,
  take: (batch: EntryBatch) => void,
  { signal, kernels }: Context & { readonly kernels?: Kernels | undefined },
): AsyncGenerator<void> {
  for (const [index, { file, through }] of parts.entries()) {
    const selected = live.upTo(through).above(parts[index - 1]?.through ?? 0);
    for await (const _step of readSelected(file, selected, take, kernels)) {
      if (signal?.aborted) throw new RelightError("CANCELLED", "backup cancelled", { cause: signal.reason });
      yield;
    }
  }
}

/**
 * Adds the messages that complete overwritten keys, objects and atomic batches, and drops the values that they replace.
 * They are kept in an encrypted file in `scratch`. Returns `archived` itself if none is needed.
 *
 * Throws SNAPSHOT_INCOMPLETE if the publishers are faster than the reader, and what reading throws.
 */
export async function withTrailingWrites(
  context: ReadContext & { readonly scratch: string },
  info: StreamInfo,
  archived: ArchivedStream,
  partialWrites: { readonly hasMissed: boolean },
): Promise<ArchivedStream> {
  const { config } = info;
  await using file = await SpoolFile.create(join(context.scratch, "trailing"), { isTemporary: true });
  const sink = new TrailingSpool(file, info, archived.live);
  // An object or a batch that ends among the trailing messages may begin in the archive.
  if (sink.writes.objects || config.allow_atomic) {
    for await (const _step of readArchived(archived, (batch) => sink.writes.messages(batch), context));
  }
  const start = { info, takenAt: context.now(), live: archived.live, through: archived.through, sink };
  const { live, through, incomplete } = await readTrailingWrites(context, start, partialWrites);
  await sink.finish();
  await file.finish();
  if (incomplete !== undefined) {
    throw new RelightError("SNAPSHOT_INCOMPLETE", `the backup of "${config.name}" is incomplete: ${incomplete}`, {
      context: { stream: config.name },
      hint: "Retry the backup over a faster connection to the stream's cluster, or when traffic is lower.",
    });
  }
  if (through === archived.through) return archived;

  const parts = [...archived.parts, { file, through }];
  const read = async (only: SequenceRanges, take: (batch: EntryBatch) => void): Promise<void> => {
    for await (const _step of readArchived({ parts, live: only }, take, context));
  };
  // A restore does not repeat rollups, and `discard: new` rejects what exceeds the limits, so apply both now.
  const remaining = await applyLimits({ config, live, added: live.above(archived.through), gone: live, read });
  return { parts, live: remaining, through };
}

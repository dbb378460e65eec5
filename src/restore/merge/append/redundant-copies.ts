import type { EntryBatch } from "../../../formats/archive/archive-sink.ts";
import { messagesOf } from "../../../formats/message-batches.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { type History, hashContent, readOnly } from "../../../source/merge/history.ts";
import { drain } from "../../../source/read-edited.ts";
import type { Context } from "../../../system/context.ts";
import { parseOriginalHeaders } from "./appended-message.ts";

type Messages = Pick<History, "source" | "sequences">;

interface Copy {
  readonly sequence: number;
  readonly content: string;
}

/**
 * Finds the appended copies among `lost` whose originals are in `kept`. Throws what reading throws.
 *
 * Example: a disk is lost, and an undo appends its jobs to the new queue. Then the old disk returns with the originals.
 * A merge of the new queue's backup would store each of those jobs twice.
 *
 * An original is matched by time and content, because a merge may have renumbered it. For the same reason its time
 * cannot be searched for: the times of a merged stream need not ascend.
 */
export async function findRedundantCopies(
  { signal }: Context,
  lost: Messages,
  kept: Messages,
): Promise<SequenceRanges> {
  const copiesByTime = new Map<bigint, Copy[]>();
  const noteCopies = (batch: EntryBatch): void => {
    for (const message of messagesOf(batch)) {
      const original = parseOriginalHeaders(message.headers);
      if (!original) continue;
      const copies = copiesByTime.get(original.time) ?? [];
      copies.push({ sequence: message.sequence, content: hashContent(message) });
      copiesByTime.set(original.time, copies);
    }
  };
  await drain(readOnly(lost.source, lost.sequences, noteCopies, { signal }));
  const redundant = new SequenceRanges();
  if (copiesByTime.size === 0) return redundant;

  const matched: number[] = [];
  const matchOriginals = (batch: EntryBatch): void => {
    for (const message of messagesOf(batch)) {
      const copies = copiesByTime.get(message.time);
      if (!copies) continue;
      const content = hashContent(message);
      const index = copies.findIndex((copy) => copy.content === content);
      // Messages of one batch can share time and content, so each original accounts for only one copy.
      if (index >= 0) matched.push(...copies.splice(index, 1).map(({ sequence }) => sequence));
    }
  };
  await drain(readOnly(kept.source, kept.sequences, matchOriginals, { signal }));
  for (const sequence of Float64Array.from(matched).sort()) redundant.append(sequence);
  return redundant;
}

import { isOutOfReach } from "../../repository/latest-entries.ts";
import type { PiecePlace } from "../../repository/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import type { StreamRecord } from "../../repository/stream-record.ts";

export interface IntactRecord {
  readonly record: StreamRecord;
  /** Nothing in it is damaged. */
  readonly isWhole: boolean;
}

/**
 * Reads the last record of a stream, up to its first segment in a damaged pack. The next backup stores the rest again.
 * Returns undefined if the record itself is damaged.
 */
export async function readIntact(
  repository: Repository,
  place: PiecePlace,
  damaged: ReadonlySet<string>,
): Promise<IntactRecord | undefined> {
  const record = await repository.readRecord(place).catch((error: unknown) => {
    if (isOutOfReach(error)) return undefined;
    throw error;
  });
  if (record === undefined) return undefined;
  const end = record.segments.findIndex(({ pack }) => damaged.has(pack));
  const first = record.segments[end]?.first;
  if (first === undefined) return { record, isWhole: !damaged.has(place.pack) };
  const through = first - 1;
  const intact = { segments: record.segments.slice(0, end), live: record.live.upTo(through), through };
  return { record: { ...record, ...intact }, isWhole: false };
}

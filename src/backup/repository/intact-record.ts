import type { PiecePlace } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { unlessOutOfReach } from "../../repository/snapshots/latest-entries.ts";
import { decodeRecord, type StreamRecord } from "../../repository/snapshots/stream-record.ts";

export interface IntactRecord {
  readonly record: StreamRecord;
  /** Nothing in it is damaged. */
  readonly isWhole: boolean;
  /** Set if `record` ends early: the record with all its messages, from which a loss is detected. */
  readonly untruncated?: StreamRecord | undefined;
}

/**
 * Reads the last record of a stream, up to its first segment in a damaged pack. The next backup stores the rest again,
 * and also an index page with a damaged copy. Returns undefined if the record itself is damaged.
 */
export async function readIntact(
  repository: Repository,
  place: PiecePlace,
  damaged: Pick<ReadonlySet<string>, "has">,
): Promise<IntactRecord | undefined> {
  const record = await repository.readRecord(place).catch(unlessOutOfReach);
  if (record === undefined) return await withoutSegments(repository, place);
  const pages = record.pages?.filter(({ copies }) => !copies.some(({ pack }) => damaged.has(pack)));
  const firstDamaged = record.segments.find(({ pack }) => damaged.has(pack))?.first;
  if (firstDamaged !== undefined) return truncateRecord({ ...record, pages }, firstDamaged - 1);
  return { record: { ...record, pages }, isWhole: !damaged.has(place.pack) && pages?.length === record.pages?.length };
}

/** A record whose index pages are lost still says which backups are kept because of losses. */
async function withoutSegments(repository: Repository, place: PiecePlace): Promise<IntactRecord | undefined> {
  const content = await repository.readPiece(place).catch(unlessOutOfReach);
  if (content === undefined) return undefined;
  const { listed: _listed, ...stored } = decodeRecord(content);
  const record = repository.timeline.corrections.record(place, { ...stored, segments: [] });
  return truncateRecord(record, Math.max(0, record.live.first - 1));
}

function truncateRecord(record: StreamRecord, through: number): IntactRecord {
  const segments = record.segments.filter(({ last }) => last <= through);
  return {
    record: { ...record, segments, live: record.live.upTo(through), through },
    isWhole: false,
    untruncated: record,
  };
}

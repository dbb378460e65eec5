import { pieceLocationKey } from "../repository/packs/pack-writer.ts";
import type { Repository } from "../repository/repository.ts";
import type { SnapshotName } from "../repository/snapshots/catalogue.ts";
import { IndexPages } from "../repository/snapshots/index-pages.ts";
import { snapshotsWithStream } from "../repository/snapshots/kept-backups.ts";
import { isUnreadable, keyOf, readUndamaged } from "../repository/snapshots/latest-entries.ts";
import { scanSnapshots } from "../repository/snapshots/scan-snapshots.ts";
import type { Snapshot, StreamEntry } from "../repository/snapshots/snapshot.ts";
import { decodeRecord } from "../repository/snapshots/stream-record.ts";

/**
 * The backups of a stream that may have a message with this sequence, newest first. Of those that store it in the same
 * segment, only the newest is included. A backup whose record is unreadable is included, so that the caller reports
 * the damage. Skips damaged snapshots. Throws the store's errors.
 */
export async function* backupsWithSequence(
  repository: Repository,
  last: StreamEntry,
  sequence: number,
): AsyncGenerator<StreamEntry> {
  // Consecutive records share most of their index pages.
  const pages = new IndexPages((place) => repository.readPiece(place));
  const locationsByRecord = new Map<string, Promise<string | undefined>>();
  const locate = ({ record: place }: StreamEntry): Promise<string | undefined> | string => {
    if (place.followed) return JSON.stringify(place);
    return locationsByRecord.getOrInsertComputed(pieceLocationKey(place), async (recordKey) => {
      try {
        const record = decodeRecord(await repository.readPiece(place));
        if (!record.live.has(sequence)) return undefined;
        // Opening this backup may still remove the message from `live`, so it cannot stand in for older ones.
        if (record.exactThrough !== undefined) return recordKey;
        const { segments } = await pages.expand(record);
        const segment = segments.find(({ first, last }) => first <= sequence && sequence <= last);
        return segment && pieceLocationKey(segment);
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        return recordKey;
      }
    });
  };
  const streamKey = keyOf(last);
  const entryIn = (snapshot: Snapshot | undefined): StreamEntry | undefined =>
    snapshot?.streams.find((entry) => entry.lastSequence >= sequence && keyOf(entry) === streamKey);
  const readWithRecord = async (name: SnapshotName): Promise<Snapshot | undefined> => {
    const snapshot = await readUndamaged(repository, name);
    const entry = entryIn(snapshot);
    if (entry) await locate(entry);
    return snapshot;
  };
  const searchedLocations = new Set<string>();
  const newestFirst = (await snapshotsWithStream(repository, last)).toReversed();
  for await (const [, snapshot] of scanSnapshots(newestFirst, readWithRecord)) {
    const entry = entryIn(snapshot);
    const location = entry && (await locate(entry));
    if (!entry || location === undefined || searchedLocations.has(location)) continue;
    searchedLocations.add(location);
    yield entry;
  }
}

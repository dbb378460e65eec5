import { ignoring } from "../../errors.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { listTrimmedPacks, readTable } from "../packs/pack-objects.ts";
import { type PiecePlace, pieceLocationKey } from "../packs/pack-writer.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { retryIfForgotten } from "../snapshots/find-snapshot.ts";
import { keyOf, latestEntries } from "../snapshots/latest-entries.ts";
import { NeededPieces } from "../snapshots/needed-pieces.ts";
import type { Shard } from "../snapshots/shard.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import type { StreamRecord } from "../snapshots/stream-record.ts";
import type { Store, StoredObject } from "../store/store.ts";
import { packsOfStored } from "./run-progress.ts";

/** The part of a repository that can have trimmed packs. */
interface WithPieces extends Catalogue {
  readonly store: Store;
  hasPerStreamRetention(): Promise<boolean>;
  readPiece(place: PiecePlace): Promise<Uint8Array>;
}

export interface StoredBackup extends Pick<StreamEntry, "account" | "stream" | "record" | "packs"> {
  /** It is needed only as a pinned backup, so its own pins do not count. */
  readonly isPinned?: true;
}

const concurrency = 8;

const hasPieces = (catalogue: Catalogue): catalogue is WithPieces => "readPiece" in catalogue;

/**
 * Finds the packs whose newest generation lacks a piece of these backups. No prune drops a piece of the last backups, so
 * they vouch for theirs, and usually no generation has to be read. Throws the store's errors.
 */
export function findTrimmedAway(
  catalogue: Catalogue,
  backups: readonly (StoredBackup | StreamRecord)[],
  shard: Shard | undefined,
): Promise<ReadonlySet<string>> {
  return retryIfForgotten(async () => {
    const lacking = new Set<string>();
    if (backups.length === 0 || !hasPieces(catalogue) || !(await catalogue.hasPerStreamRetention())) return lacking;
    const trimmed = await listTrimmedPacks(catalogue.store);
    const doubtful = backups.filter((backup) => packsOfStored(backup).some((pack) => trimmed.has(pack)));
    const latest = doubtful.length > 0 ? await latestEntries(catalogue, undefined, shard) : undefined;
    const read = (place: PiecePlace): Promise<Uint8Array> => catalogue.readPiece(place);
    const wanted = new NeededPieces(read);
    const vouched = new NeededPieces(read);
    await inParallel(doubtful, concurrency, async (backup) => {
      const last = latest?.get(keyOf(backup))?.record;
      if ("record" in backup && last && pieceLocationKey(last) === pieceLocationKey(backup.record)) return;
      if (last) await vouched.addBackup(last);
      if (!("record" in backup)) await wanted.addRecord(backup);
      else if (backup.isPinned) await wanted.addPinned(backup.record);
      else await wanted.addBackup(backup.record);
    });
    await inParallel(
      wanted.packs.filter((pack) => trimmed.has(pack)),
      concurrency,
      async (pack) => {
        const unvouched = wanted.bytesIn(pack).difference(vouched.bytesIn(pack));
        if (unvouched.count === 0) return;
        const newest = trimmed.get(pack)?.objects?.at(-1) as StoredObject;
        const kept = await readTable(catalogue.store, newest).catch(ignoring("REPOSITORY_DAMAGED", "OBJECT_ARCHIVED"));
        if (!kept || unvouched.difference(kept).count > 0) lacking.add(pack);
      },
    );
    return lacking;
  });
}

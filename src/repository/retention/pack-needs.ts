import { inParallel } from "../../system/in-parallel.ts";
import { type PackObject, readAvailableBytes } from "../packs/pack-objects.ts";
import { type PackBytes, packBytesOf } from "../packs/trimmed-pack.ts";
import type { Repository } from "../repository.ts";
import { pendingPacks } from "../runs/prune-notes.ts";
import { isArchived } from "../runs/usable-packs.ts";
import { ByStream } from "../snapshots/by-stream.ts";
import { retryIfForgotten } from "../snapshots/find-snapshot.ts";
import { unlessOutOfReach } from "../snapshots/latest-entries.ts";
import { metadataPieceOf } from "../snapshots/metadata-piece.ts";
import { NeededPieces } from "../snapshots/needed-pieces.ts";
import { inStoreOrder, RecordUses } from "../snapshots/record-uses.ts";
import { scanSnapshots } from "../snapshots/scan-snapshots.ts";
import { packsOf } from "../snapshots/snapshot.ts";
import { smallRequestConcurrency } from "../store/store.ts";

/** A pack, and the bytes of it that the backups need, including its header. */
export interface PackNeed {
  readonly pack: PackObject;
  readonly needed: PackBytes;
}

/**
 * Finds what the backups need of each pack that may be trimmed. It leaves out the packs of pending runs, archived packs,
 * and those of a backup that cannot be read. Throws the store's errors, and REPOSITORY_DAMAGED for a snapshot.
 */
export function readPackNeeds(repository: Repository, now: Date): Promise<readonly PackNeed[]> {
  return retryIfForgotten(async () => {
    // The order matters: generations, then the notes of runs, then the snapshots that replace those notes.
    const packs = await repository.packs();
    const earlier = await repository.snapshots();
    const expired = repository.timeline.expiry.backups;
    const pending = await pendingPacks(repository, now);
    // A run whose note came too late for this prune checks only the pieces that the last backups lack. So a backup that a
    // concurrent `forget` removes from here on must still count: a deleted snapshot makes this start again.
    const names = new Map([...earlier, ...(await repository.snapshots())].map((name) => [name.id, name]));
    const metadataPieces = new Map<string, PackBytes>();
    const pieces = new NeededPieces((place) => repository.readPiece(place), {
      onSegment: (segment) => {
        const piece = metadataPieceOf(segment);
        if (piece)
          metadataPieces.set(
            piece.pack,
            packBytesOf(piece).union(metadataPieces.get(piece.pack) ?? packBytesOf(piece)),
          );
      },
    });
    const untouchable = new Set(pending.packs);
    const backups = new ByStream(() => new RecordUses());
    for await (const [{ time }, snapshot] of scanSnapshots([...names.values()], (name) =>
      repository.readWholeSnapshot(name),
    ))
      for (const entry of expired.removeFrom(snapshot).streams) backups.get(entry).add(entry, +time);
    await inParallel(inStoreOrder(backups.all.values()), smallRequestConcurrency, async (backup) => {
      if (!(await pieces.addBackup(backup.record))) packsOf({ streams: [backup] }, untouchable);
    });
    const header = packBytesOf({ offset: 0, length: await repository.packHeadBytes() });
    const used = new Set(pieces.packs);
    const trimmable = packs
      .filter((pack) => used.has(pack.id) && !untouchable.has(pack.id) && !isArchived(pack))
      .filter((pack) => pack.objects !== undefined || +pack.modified < pending.since);
    return await Array.fromAsync(trimmable, async (pack) => {
      const needed = header.union(pieces.bytesIn(pack.id));
      const redundant = metadataPieces.get(pack.id);
      // An earlier release may have trimmed the metadata pieces away, which must not look like damage.
      const available = redundant && (await readAvailableBytes(repository.store, pack).catch(unlessOutOfReach));
      return { pack, needed: redundant && available ? needed.union(redundant.intersection(available)) : needed };
    });
  });
}

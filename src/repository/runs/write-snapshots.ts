import { isRelightError } from "../../errors.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import type { Snapshot } from "../snapshots/snapshot.ts";
import { smallRequestConcurrency } from "../store/store.ts";

/** Receives the outcome of each write, in any order. */
export interface WriteListener {
  readonly onWritten?: (snapshot: Snapshot) => void;
  /** Without it, a snapshot that exists already fails with OBJECT_EXISTS. */
  readonly onExists?: (snapshot: Snapshot) => void;
}

/**
 * Writes snapshots concurrently, each followed by its receipt. Their packs must be durable. Throws the store's first
 * error, but only once no write is in flight: the caller then ends the note that protects the packs from prunes.
 * A kill leaves at most `smallRequestConcurrency` snapshots without a receipt.
 */
export async function writeSnapshots(
  catalogue: Catalogue,
  snapshots: readonly Snapshot[],
  { onWritten, onExists }: WriteListener,
): Promise<void> {
  const highestId = snapshots
    .map(({ id }) => id)
    .sort()
    .at(-1);
  const errors: unknown[] = [];
  await inParallel(snapshots, smallRequestConcurrency, async (snapshot) => {
    if (errors.length > 0) return;
    try {
      await catalogue.writeSnapshot(snapshot);
      await catalogue.witness?.confirm(snapshot.id, { remember: snapshot.id === highestId });
      onWritten?.(snapshot);
    } catch (error) {
      if (onExists && isRelightError(error, "OBJECT_EXISTS")) onExists(snapshot);
      else errors.push(error);
    }
  });
  if (errors.length > 0) throw errors[0];
}

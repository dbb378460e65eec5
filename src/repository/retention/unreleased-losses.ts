import { openLosses } from "../restores/open-losses.ts";
import { type RestoreRecord, restoresSince, returnFinder } from "../restores/restore-records.ts";
import { type RestoredTail, restoredTails, tailOf } from "../restores/restored-tails.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { isSalvagedLoss } from "./salvaged-loss.ts";

/** A stream vanished, began again or lost messages. That is neither undone nor released. */
export interface UnreleasedLoss {
  readonly account: string;
  readonly stream: string;
  /** Whether the account no longer has the stream. */
  readonly isGone: boolean;
  /** The time of the last backup before each loss, newest first; RFC 3339. */
  readonly backups: readonly [string, ...string[]];
  /** Those of the losses that are the history of a restored tail. */
  readonly tails?: readonly RestoredTail[] | undefined;
  /** Only unreadable messages are missing, so an undo would fail. */
  readonly isSalvaged?: true | undefined;
}

/**
 * Every snapshot repeats these, so they do not depend on the run that found the loss. `restores` begin and end a loss before the
 * next backup does. Pure.
 */
export function unreleasedLosses(
  entries: readonly StreamEntry[],
  restores: readonly RestoreRecord[] = [],
): readonly UnreleasedLoss[] {
  const since = restoresSince(restores);
  const returnOf = returnFinder(restores);
  const restored = restoredTails(restores);
  const restoresByStream = Map.groupBy(restores, keyOf);
  return entries.flatMap((entry) => {
    const { account, stream, vanishedAt } = entry;
    const [newest, ...older] = openLosses(entry, since(entry));
    const isGone = vanishedAt !== null && !entry.isRestart && returnOf(entry) === undefined;
    if (newest === undefined) return [];
    const backups = [newest, ...older] as const;
    const tails = isGone ? [] : backups.flatMap((backup) => tailOf(restored.get(keyOf(entry)), backup) ?? []);
    const loss = { account, stream, isGone, backups, ...(tails.length > 0 && { tails }) };
    const isSalvaged = isSalvagedLoss(loss, entry.losses ?? [], restoresByStream.get(keyOf(entry)) ?? []);
    return [isSalvaged ? { ...loss, isSalvaged } : loss];
  });
}

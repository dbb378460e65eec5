import { openLosses } from "../restores/open-losses.ts";
import { type RestoreRecord, restoresSince, returnFinder } from "../restores/restore-records.ts";
import { type RestoredTail, restoredTails, tailOf } from "../restores/restored-tails.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";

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
  return entries.flatMap((entry) => {
    const { account, stream, vanishedAt } = entry;
    const [newest, ...older] = openLosses(entry, since(entry));
    const isGone = vanishedAt !== null && !entry.isRestart && returnOf(entry) === undefined;
    if (newest === undefined) return [];
    const backups = [newest, ...older] as const;
    const tails = isGone ? [] : backups.flatMap((backup) => tailOf(restored.get(keyOf(entry)), backup) ?? []);
    return [{ account, stream, isGone, backups, ...(tails.length > 0 && { tails }) }];
  });
}

import type { RestoreRecord } from "../restores/restore-records.ts";
import type { RestoredTail } from "../restores/restored-tails.ts";
import type { UnreachableAccount } from "../snapshots/snapshot.ts";
import { isAlarming, type LastBackup, lossStatusFinder } from "./loss-status.ts";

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
  /** Set if the stream has vanished with its account. */
  readonly unreachable?: UnreachableAccount | undefined;
}

/** The streams with alarming losses, which the operator has to undo or release. Pure. */
export function unreleasedLosses(
  entries: readonly LastBackup[],
  restores: readonly RestoreRecord[] = [],
): readonly UnreleasedLoss[] {
  const statusOf = lossStatusFinder(restores);
  return entries.flatMap((entry) => {
    const status = statusOf(entry);
    const losses = status.losses.filter(isAlarming);
    const [newest, ...older] = losses.map(({ backupAt }) => backupAt);
    if (newest === undefined) return [];
    const tails = losses.flatMap(({ tail }) => tail ?? []);
    return {
      account: entry.account,
      stream: entry.stream,
      isGone: losses.some(({ kind }) => kind === "deletion"),
      backups: [newest, ...older] as const,
      ...(tails.length > 0 && { tails }),
      ...(status.isSalvaged && { isSalvaged: true as const }),
      ...(entry.unreachable && !status.isPresent && { unreachable: entry.unreachable }),
    };
  });
}

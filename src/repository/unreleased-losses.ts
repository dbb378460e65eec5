import type { StreamEntry } from "./snapshot.ts";

/** A stream vanished, began again or lost messages, and nobody has released its backup from before that. */
export interface UnreleasedLoss {
  readonly account: string;
  readonly stream: string;
  /** Whether the account no longer has the stream. */
  readonly isGone: boolean;
  /** The time of the last backup before each loss, newest first; RFC 3339. */
  readonly backups: readonly [string, ...string[]];
}

/** Every snapshot repeats these, so they do not depend on the run that found the loss. Pure. */
export function unreleasedLosses(entries: readonly StreamEntry[]): readonly UnreleasedLoss[] {
  return entries.flatMap(({ account, stream, takenAt, vanishedAt, beforeLosses = [] }) => {
    const [newest, ...older] = vanishedAt === null ? beforeLosses : [takenAt, ...beforeLosses];
    return newest === undefined ? [] : [{ account, stream, isGone: vanishedAt !== null, backups: [newest, ...older] }];
  });
}

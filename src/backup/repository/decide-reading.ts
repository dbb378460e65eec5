import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { hasOpenLoss, type StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { CheckedBackup, LastBackup } from "./check-backup.ts";
import type { ComparedStream } from "./compare-with-backup.ts";
import type { FollowedLoss } from "./followed-losses.ts";
import type { IntactRecord } from "./intact-record.ts";
import type { Positions } from "./read-positions.ts";
import type { StoreContext } from "./store-context.ts";

/** What a run knows of a stream before it reads new messages. */
export interface FirstLook extends ComparedStream, Omit<Positions, "readAt"> {
  /** The entry of its last backup. */
  readonly before: StreamEntry | undefined;
  /** The record of that entry, unless it is damaged. */
  readonly intact: IntactRecord | undefined;
  /** What the server lacks of a followed state. */
  readonly loss: FollowedLoss | undefined;
  /** All stored messages were compared. */
  readonly isInDoubt: boolean;
  /** What the server says about the last backup. */
  readonly checked: CheckedBackup | undefined;
  /** The times of the backups whose losses `max_age` has ended. */
  readonly expired: ReadonlySet<string>;
  /** The new record drops the pinned backups, unless it pins another one. Only with retention per stream. */
  readonly hasSpentPins?: boolean | undefined;
  /** The restores since the last backup. */
  readonly restores: readonly RestoreRecord[];
}

/** Undefined if the stream has no backup, or its record is damaged. Pure. */
export const lastBackupOf = ({ before, intact }: Pick<FirstLook, "before" | "intact">): LastBackup | undefined =>
  before && intact && { entry: before, record: intact.record };

type Compared = Pick<FirstLook, "before" | "disagrees">;

/** Whether the stream is skipped while a restore works on it. Pure. */
export const waitsForRestore = ({ before, disagrees }: Compared): boolean =>
  disagrees || (before !== undefined && hasOpenLoss(before));

/** Whether all stored messages have to be compared with the server. Pure. */
export const hasDoubt = ({ before, disagrees }: Compared, isSuspect: StoreContext["isSuspect"]): boolean =>
  disagrees || (before !== undefined && isSuspect(before));

/** The entry that keeps the last record, or undefined if the stream needs a new record. Pure. */
export function unchangedEntry(
  look: FirstLook,
  { started, isSafety }: Pick<StoreContext, "started" | "isSafety">,
): StreamEntry | undefined {
  const { before, intact, checked, ahead, expired, restores } = look;
  if (!before || !intact?.isWhole || !look.isUnchanged) return undefined;
  const { record } = intact;
  const needsNoRepair = checked?.kind === "unread" || (checked?.kind === "confirmed" && checked.record === record);
  const isKnownAhead = (consumer: string): boolean | undefined =>
    record.former?.some(({ name, cause }) => name === consumer && cause === "ahead");
  const hasExpiredLoss = before.beforeLosses?.some((time) => expired.has(time));
  const wasRestored = restores.length > 0;
  if (!needsNoRepair || !ahead.every(isKnownAhead) || hasExpiredLoss || look.hasSpentPins || wasRestored)
    return undefined;
  return { ...before, takenAt: started, vanishedAt: null, compared: checked.compared, isSafety };
}

/** Whether the stream has to be asked for its state again, because a comparison with the server has taken time. Pure. */
export const isStale = ({ checked }: Pick<FirstLook, "checked">): boolean =>
  checked !== undefined && checked.kind !== "unread";

/** The record that new messages are added to, or undefined if the whole stream has to be read. Pure. */
export function recordToContinue({ record }: LastBackup, checked: CheckedBackup): StreamRecord | undefined {
  if (checked.kind === "unread") return record;
  return checked.kind === "confirmed" ? checked.record : undefined;
}

/** The last backup, unless another stream has taken its name or its sequences. Pure. */
export const sameStreamBackup = (
  last: LastBackup | undefined,
  checked: CheckedBackup | undefined,
): LastBackup | undefined => (checked?.kind === "diverged" ? undefined : last);

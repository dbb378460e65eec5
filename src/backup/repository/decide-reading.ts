// Pure rules for how much of a stream a backup has to read: nothing, the new messages, or everything. A record
// describes a stream at one point in time. A snapshot's entry points to it, so an unchanged stream needs only a new
// entry.

import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { asPresent, mayHaveLoss, type StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { CheckedBackup, LastBackup } from "./check-backup.ts";
import type { ComparedStream } from "./compare-with-backup.ts";
import type { FollowedLoss } from "./followed-losses.ts";
import type { IntactRecord } from "./intact-record.ts";
import type { Positions } from "./read-positions.ts";
import type { Reusable } from "./reuse-restored.ts";
import type { StoreContext } from "./store-context.ts";

/** What a run knows of a stream before it reads new messages. */
export interface StreamInspection extends ComparedStream, Omit<Positions, "readAt"> {
  /** The entry of its last backup. */
  readonly lastEntry: StreamEntry | undefined;
  /** The record of that entry, unless it is damaged. */
  readonly intact: IntactRecord | undefined;
  /** The entry of a later backup whose record cannot be read, so that `lastEntry` stands in for it. */
  readonly unreadable?: StreamEntry | undefined;
  /** Set if the server has lost data that a continuous backup (`--follow`) stored after that entry. */
  readonly loss: FollowedLoss | undefined;
  /** The last backup was suspicious, so all of its messages were compared with the server. */
  readonly isInDoubt: boolean;
  /** The result of comparing stored messages with the server. */
  readonly checked: CheckedBackup | undefined;
  /** The losses whose messages `max_age` would have removed by now, by the time of the backup before each. */
  readonly expired: ReadonlySet<string>;
  /** Some pins, which protect earlier backups from prunes, are past their time limit. Only with retention per stream. */
  readonly hasSpentPins?: boolean | undefined;
  /** The packs of the last backup, and of its pins, that no longer exist. */
  readonly missingPacks?: readonly string[] | undefined;
  /** The restores since the last backup. */
  readonly restores: readonly RestoreRecord[];
  /** Set if one of them has rebuilt the stream. */
  readonly reusable?: Reusable | undefined;
}

/** Undefined if the stream has no backup, or its record is damaged. Pure. */
export const lastBackupOf = ({
  lastEntry,
  intact,
}: Pick<StreamInspection, "lastEntry" | "intact">): LastBackup | undefined =>
  lastEntry && intact && { entry: lastEntry, record: intact.record };

type Compared = Pick<StreamInspection, "lastEntry" | "disagrees">;

/** Whether a running restore postpones the backup, because a half-restored stream would be misjudged. Pure. */
export const waitsForRestore = ({ lastEntry, disagrees }: Compared): boolean =>
  disagrees || (lastEntry !== undefined && mayHaveLoss(lastEntry));

/** Whether all stored messages have to be compared with the server. Pure. */
export const hasDoubt = ({ lastEntry, disagrees }: Compared, isSuspect: StoreContext["isSuspect"]): boolean =>
  disagrees || (lastEntry !== undefined && isSuspect(lastEntry));

/** The entry that keeps the last record, or undefined if the stream needs a new record. Pure. */
export function unchangedEntry(
  inspection: StreamInspection,
  { started, isSafety }: Pick<StoreContext, "started" | "isSafety">,
): StreamEntry | undefined {
  const { lastEntry, intact, checked, ahead, expired, restores } = inspection;
  if (!lastEntry || !intact?.isWhole || !inspection.isUnchanged) return undefined;
  const { record } = intact;
  if (inspection.unreadable && inspection.unreadable.lastSequence > record.through) return undefined;
  // "unread": no comparison was due. A comparison that had to replace segments returns a different record.
  const needsNoRepair = checked?.kind === "unread" || (checked?.kind === "confirmed" && checked.record === record);
  if (!needsNoRepair) return undefined;

  // A consumer that is newly found beyond the stream's last sequence has to be added to the record.
  const isRecordedAsAhead = (consumer: string): boolean | undefined =>
    record.former?.some(({ name, cause }) => name === consumer && cause === "ahead");
  if (!ahead.every(isRecordedAsAhead)) return undefined;

  // Losses and pins can change although the stream has not.
  const hasExpiredLoss = lastEntry.beforeLosses?.some((time) => expired.has(time));
  const wasRestored = restores.length > 0;
  const hasDeadPins = !lastEntry.beforeLosses && Boolean(inspection.missingPacks?.length);
  if (hasExpiredLoss || inspection.hasSpentPins || hasDeadPins || wasRestored) return undefined;
  return { ...asPresent(lastEntry), takenAt: started, compared: checked.compared, isSafety };
}

/** Whether the stream has to be asked for its state again, because a comparison with the server has taken time. Pure. */
export const isStale = ({ checked }: Pick<StreamInspection, "checked">): boolean =>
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

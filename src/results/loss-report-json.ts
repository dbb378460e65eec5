import type { DataBack, DataGap, PlainDataInBackup, PlainLossReport } from "../restore/plan/loss-report.ts";

export interface WithLossReport {
  /** Left out after a dry run, after a restore under another name, and if every stream has failed. */
  readonly loss_report?: LossReportJson | undefined;
}

/** What is back, and what is not. Everything is whole only if the last two lists are empty. */
export interface LossReportJson {
  readonly back: readonly DataBack[];
  readonly only_in_backup: readonly DataInBackupJson[];
  readonly in_no_backup: readonly DataGapJson[];
}

/** Data that a backup has, and the server has not. */
export interface DataInBackupJson
  extends Omit<
    PlainDataInBackup,
    "isOpen" | "isWanted" | "isOfWholeBucket" | "isFromIncident" | "copyCommand" | "expiresAt"
  > {
  /** With `history` or `limits`: the command that restores the backup under another name, and so blocks nobody. */
  readonly copy_command?: string | undefined;
  /** With `history`: when `max_age` would have removed all of the backup; RFC 3339. The next backup then ends the loss. */
  readonly expires_at?: string | undefined;
  /** With `rewritten`: the command selects no keys, so the others go back too. */
  readonly whole_bucket?: boolean | undefined;
  /** With `rewritten`: the restore has written values from between two losses, instead of keeping live ones. */
  readonly from_incident?: boolean | undefined;
  /** It keeps a loss open: `status` shows that, and retention keeps the backup. */
  readonly open: boolean;
  /** The request asked for this data, so the exit code is 3. */
  readonly wanted?: boolean | undefined;
}

/** The time between a stream's last backup and its loss. What the stream received then may be gone. */
export interface DataGapJson extends Omit<DataGap, "atLeast" | "hasNoBackup" | "isOfDirectory" | "isDuringSwap"> {
  /** The stream was blocked then. Only publishers that waited for no acknowledgement have lost messages. */
  readonly during_swap?: boolean | undefined;
  /** Only a backup directory was looked at. A repository may have more. */
  readonly of_directory?: boolean | undefined;
  /** If the number is unknown: so many were seen in the stream. */
  readonly at_least?: number | undefined;
  /** The stream has no backup at all, so the gap is all that it had. */
  readonly has_no_backup?: boolean | undefined;
}

export const lossReportJson = ({ back, onlyInBackup, inNoBackup }: PlainLossReport): LossReportJson => ({
  back,
  only_in_backup: onlyInBackup.map(
    ({ isOpen, isWanted, isOfWholeBucket, isFromIncident, copyCommand, expiresAt, ...one }) => ({
      ...one,
      open: isOpen,
      wanted: isWanted,
      whole_bucket: isOfWholeBucket,
      from_incident: isFromIncident,
      copy_command: copyCommand,
      expires_at: expiresAt,
    }),
  ),
  in_no_backup: inNoBackup.map(({ atLeast, hasNoBackup, isOfDirectory, isDuringSwap, ...one }) => ({
    ...one,
    during_swap: isDuringSwap,
    at_least: atLeast,
    has_no_backup: hasNoBackup,
    of_directory: isOfDirectory,
  })),
});

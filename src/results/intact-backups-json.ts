/** What to restore in place of damaged backups. */
export interface IntactBackupsJson {
  /** Set if a backup that the command needs is damaged. Oldest first. */
  readonly intact_backups?: readonly IntactBackupJson[] | undefined;
  /** Of a restore or an undo: the IDs of missing snapshots that may have had newer backups. The exit code is then 3. */
  readonly missing_snapshots?: readonly string[] | undefined;
}

export interface IntactBackupJson {
  /** As "ACCOUNT/STREAM". */
  readonly streams: readonly string[];
  /** Null if these streams have no undamaged backup. */
  readonly snapshot: string | null;
  /** All messages were read. If false, the packs exist and none is known to be damaged. */
  readonly verified: boolean;
  /** The command that restores them. */
  readonly command: string | null;
  /** Set if another command has to precede it. */
  readonly first_command?: string | undefined;
  /** The commands that accept the loss of what only the damaged backups had. */
  readonly release: readonly string[];
}

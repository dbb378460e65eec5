/**
 * Backed-up messages that a limit removed before a durable consumer received them. It is stored in the stream's entry,
 * and protects no backup from retention. Times are RFC 3339.
 */
export interface MissedRange {
  readonly consumer: string;
  /** The consumer's counters prove that it has missed at least this many of its messages from `first` to `last`. */
  readonly count: number;
  readonly first: number;
  readonly last: number;
  /** The limits that can have removed them. */
  readonly limits: readonly string[];
  /** The time of the last backup before the removal. With `consumer`, it identifies the range. */
  readonly backupAt: string;
  /** The start of the run that found them removed. */
  readonly seenAt: string;
  /** The start of the run that found their delivered copies gone, without evidence that the consumer received them. */
  readonly reopenedAt?: string | undefined;
  /** The account whose backups have them, if the stream has moved to another since. */
  readonly account?: string | undefined;
}

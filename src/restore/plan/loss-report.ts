import type { SuggestedCommand } from "../../hints/shell-command.ts";
import { countText, timeText } from "../../text/text.ts";

/** What an operator has to tell other people after a restore, an undo or a recovery. It is plain data. */
export interface LossReport {
  readonly back: readonly DataBack[];
  readonly onlyInBackup: readonly DataInBackup[];
  readonly inNoBackup: readonly DataGap[];
}

interface OfStream {
  readonly stream: string;
  /** Set in a report of several accounts. */
  readonly account?: string | undefined;
}

export type DataUnit = "message" | "key" | "object";

export interface DataBack extends OfStream {
  readonly count: number;
  readonly unit: DataUnit;
}

/** Data that a backup has, and the server has not. */
export interface DataInBackup extends OfStream {
  /**
   * `missing`: the restore has not brought it back. `history`: it is older than the restored tail. `later`: it is newer than the chosen point in time. `limits`: the
   * stream has no room for it. `lowered`: a limit that was lowered after the loss has removed it.
   * `damaged`: the backup cannot be read there. `rewritten`: old values of keys that were written or deleted after the backup.
   * `replaced`: it was in the stream that was replaced. `unclear`: jobs that workers may have finished. `failed`: the
   * restore of the stream has failed. `unchecked`: nothing was compared, as for a skipped stream or after a kill.
   * `expired`, `ttl`: `max_age` or their own TTL has removed them before a consumer processed them. `revisions`: the
   * earlier values of a bucket's keys. `consumers`: the durable consumers in `names`, which a recreated bucket lacks.
   */
  readonly reason:
    | "missing"
    | "history"
    | "later"
    | "damaged"
    | "limits"
    | "expired"
    | "ttl"
    | "revisions"
    | "consumers"
    | "lowered"
    | "rewritten"
    | "replaced"
    | "unclear"
    | "failed"
    | "unchecked";
  /** Null: unknown. */
  readonly count: number | null;
  readonly unit: DataUnit;
  /** With `rewritten` or `consumers`: the first names. */
  readonly names?: readonly string[] | undefined;
  /** With `rewritten`: the command selects no keys, so the others go back too. */
  readonly isOfWholeBucket?: boolean | undefined;
  /** With `rewritten`: the restore has written values from between two losses, instead of keeping live ones. */
  readonly isFromIncident?: boolean | undefined;
  /** The time of that backup; RFC 3339. Null for a directory. */
  readonly backup: string | null;
  /** It keeps a loss open: `status` shows that, and retention keeps the backup. */
  readonly isOpen: boolean;
  /** The request asked for this data, so the exit code is 3. */
  readonly isWanted?: true | undefined;
  /** The command that gets the data. Null: the hint of an error says what to do. */
  readonly command: SuggestedCommand | null;
  /** With `history` or `limits`: the command that restores the backup under another name, and so blocks nobody. */
  readonly copyCommand?: SuggestedCommand | undefined;
  /** With `history`: when `max_age` would have removed all of the backup; RFC 3339. The next backup then ends the loss. */
  readonly expiresAt?: string | undefined;
  /** With `history`: the backup is of this other site. The loss is open only once that site has moved to the servers. */
  readonly site?: string | undefined;
}

/** The time between a stream's last backup and its loss. What the stream received then may be gone. */
export interface DataGap extends OfStream {
  /** RFC 3339. Null: a directory without messages does not tell. */
  readonly from: string | null;
  /** Only a backup directory was looked at. A repository may have more. */
  readonly isOfDirectory?: true | undefined;
  /** The loss was no later than this. */
  readonly until: string;
  /** The loss went on until the restore, which is `until`. */
  readonly endsAtRestore?: true | undefined;
  /** The stream was blocked then. Only publishers that waited for no acknowledgement have lost messages. */
  readonly isDuringSwap?: true | undefined;
  /** Null: unknown, and perhaps none. */
  readonly messages: number | null;
  /** If the number is unknown: so many were seen in the stream, or counted by a purge. */
  readonly atLeast?: number | undefined;
  /** If the number is unknown: no more than so many were purged. */
  readonly atMost?: number | undefined;
  /** The stream has no backup at all, so the gap is all that it had. */
  readonly hasNoBackup?: boolean | undefined;
}

/** A report for programs. Its commands are text that works when it is pasted. */
export interface PlainLossReport extends Omit<LossReport, "onlyInBackup"> {
  readonly onlyInBackup: readonly PlainDataInBackup[];
}

export interface PlainDataInBackup extends Omit<DataInBackup, "command" | "copyCommand"> {
  /** The command that gets the data. Null: the hint of an error says what to do. */
  readonly command: string | null;
  /** With `history` or `limits`: the command that restores the backup under another name, and so blocks nobody. */
  readonly copyCommand?: string | undefined;
}

/** Adds the flags that lead a command to the repository and to the servers of `account`. */
export type CompleteCommand = (command: SuggestedCommand, account: string | undefined) => string;

/** Pure. */
export const plainReport = (report: LossReport, complete: CompleteCommand): PlainLossReport => ({
  ...report,
  onlyInBackup: report.onlyInBackup.map(({ copyCommand, ...one }) => ({
    ...one,
    command: one.command && complete(one.command, one.account),
    ...(copyCommand && { copyCommand: complete(copyCommand, one.account) }),
  })),
});

export const emptyReport: LossReport = { back: [], onlyInBackup: [], inNoBackup: [] };

/** Pure. */
export const joinReports = (reports: readonly LossReport[]): LossReport => ({
  back: reports.flatMap(({ back }) => back),
  onlyInBackup: reports.flatMap(({ onlyInBackup }) => onlyInBackup),
  inNoBackup: reports.flatMap(({ inNoBackup }) => inNoBackup),
});

/** The same report, for a result that has several accounts. Pure. */
export const inAccount = ({ back, onlyInBackup, inNoBackup }: LossReport, account: string): LossReport => ({
  back: back.map((one) => ({ ...one, account })),
  onlyInBackup: onlyInBackup.map((one) => ({ ...one, account })),
  inNoBackup: inNoBackup.map((one) => ({ ...one, account })),
});

/** Only then may a result say that everything is whole. Pure. */
export const isWhole = ({ onlyInBackup, inNoBackup }: LossReport): boolean =>
  onlyInBackup.length + inNoBackup.length === 0;

/** Whether something that the request asked for is still only in a backup. This alone turns a summary into exit code 3. Pure. */
export const lacksWantedData = (report: LossReport | undefined): boolean =>
  report?.onlyInBackup.some(({ isWanted }) => isWanted) ?? false;

/** The report of a stream whose restore has failed or was refused. Pure. */
export const failedReport = (stream: string): LossReport => ({
  back: [],
  onlyInBackup: [
    { stream, reason: "failed", count: null, unit: "message", backup: null, isOpen: false, command: null },
  ],
  inNoBackup: [],
});

/** The report of a stream that nobody has compared with its backups. Pure. */
export const uncheckedReport = (stream: string, command: SuggestedCommand | null = null): LossReport => ({
  ...emptyReport,
  onlyInBackup: [{ stream, reason: "unchecked", count: null, unit: "message", backup: null, isOpen: false, command }],
});

/** No stream was lost or restored. Pure. */
export const isEmptyReport = (report: LossReport): boolean => isWhole(report) && report.back.length === 0;

/** Describes a gap with `isDuringSwap`, in a sentence without its full stop. Pure. */
export function swapGapText({ from, until, atMost }: DataGap): string {
  const amount = atMost === undefined ? "messages" : `up to ${countText(atMost, "message")}`;
  const period = `between ${timeText(from ?? until)} and ${timeText(until)}`;
  return `${amount} published without waiting for an acknowledgement may have been lost while the stream was blocked, ${period}`;
}

import { countText } from "../../text/text.ts";
import type { RestoreRecord } from "../restores/restore-records.ts";
import type { MissedRange } from "../snapshots/missed-range.ts";
import type { Snapshot, StreamEntry } from "../snapshots/snapshot.ts";
import { isNeeded, openFindings } from "./open-findings.ts";

/** All backed-up messages that limits have removed before one consumer received them. It is a warning, not a loss. */
export interface ExpiredBacklog extends Pick<StreamEntry, "account" | "stream"> {
  readonly consumer: string;
  /** A lower bound. */
  readonly messages: number;
  readonly limits: readonly string[];
  /** When a backup first found some of them removed; RFC 3339. */
  readonly since: string;
  /** The account that the stream was restored into. Its next backup takes the warning over. */
  readonly successor?: string | undefined;
}

type Entry = Pick<StreamEntry, "account" | "stream" | "takenAt" | "missed" | "findings">;

/** The entry's ranges that none of the `restores` since its backup has delivered, oldest first. Pure. */
export const openRanges = ({ missed = [] }: Entry, restores: readonly RestoreRecord[]): readonly MissedRange[] =>
  missed.filter(({ consumer, backupAt }) =>
    restores.every(
      ({ delivered, isElsewhere }) =>
        isElsewhere || delivered?.consumer !== consumer || !delivered.ranges.includes(backupAt),
    ),
  );

/** One for each consumer. The warning about a lowered limit stands for the backlogs that it has removed. Pure. */
export function expiredBacklogs(entry: Entry, restores: readonly RestoreRecord[] = []): readonly ExpiredBacklog[] {
  const lowerings = openFindings(entry, restores).filter(
    (one) => one.kind === "removal" && one.lowered && isNeeded(one),
  );
  const isCovered = (range: MissedRange): boolean =>
    lowerings.some(({ backupAt }) => range.backupAt >= (backupAt ?? ""));
  const ranges = openRanges(entry, restores).filter((range) => !isCovered(range));
  const byConsumer = Map.groupBy(ranges, ({ consumer }) => consumer);
  return Array.from(byConsumer, ([consumer, ranges]) => ({
    account: entry.account,
    stream: entry.stream,
    consumer,
    messages: ranges.reduce((sum, { count }) => sum + count, 0),
    limits: [...new Set(ranges.flatMap(({ limits }) => limits))],
    since: ranges.map(({ reopenedAt, seenAt }) => reopenedAt ?? seenAt).sort()[0] as string,
  }));
}

/** Those that this run was the first to find. A run does not repeat the warnings of earlier ones. Pure. */
export const newBacklogs = ({ streams, started }: Snapshot): readonly ExpiredBacklog[] =>
  streams.flatMap((entry) => expiredBacklogs(entry)).filter(({ since }) => since >= started);

/** Without the stream's name. Pure. */
export const backlogText = ({ consumer, messages, limits, successor }: ExpiredBacklog): string =>
  `${limits.join(" or ")} removed at least ${countText(messages, "backed-up message")} before consumer "${consumer}" received ${messages === 1 ? "it" : "them"}${successor === undefined ? "" : `. The stream is now in account ${successor}, which must be backed up first`}`;

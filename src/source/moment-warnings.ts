import type { SequenceRanges } from "../formats/sequence-ranges.ts";
import { Flag } from "../hints/flag.ts";
import { comparedStream, differingFields } from "../jetstream/compared-config.ts";
import { countText, timeText } from "../text/text.ts";
import { consumersOfMoment } from "./consumers-of-moment.ts";
import type { StreamReader } from "./stream-reader.ts";
import type { StreamState } from "./stream-state.ts";

/** The most runs of sequences that a warning names. */
const maxRuns = 5;

/** Says how the messages of a moment may differ from those that the stream had. Empty: they are exact. Pure. */
export function momentWarnings(state: StreamState, reader: StreamReader): readonly string[] {
  return [
    ...differenceWarnings(state),
    ...logWarnings(state, reader),
    ...requeuedWarnings(reader),
    ...timeWarnings(state, reader),
  ];
}

/** A restore from continuous backup requeues recently finished jobs, because their results may not be backed up. */
function requeuedWarnings({ requeued, unread }: StreamReader): readonly string[] {
  const groups = [
    [requeued, "will be requeued"],
    [unread, "entered and left the queue between two polls"],
  ] as const;
  return groups
    .filter(([sequences]) => sequences.count > 0)
    .map(
      ([sequences, what]) =>
        `${describeSequences(sequences, what)}. Processing results from the last few seconds may not be backed up`,
    );
}

/** The state's own warnings, and those for a state from the continuous backup log (`followed`). */
function logWarnings({ warnings = [] }: StreamState, { record, requeued }: StreamReader): readonly string[] {
  const { followed, live, state, takenAt } = record;
  if (followed?.missed.count) {
    const missed = describeSequences(followed.missed, "may be missing");
    return [
      ...warnings,
      `up to ${missed}. They were removed before they could be backed up. Older values may be included instead`,
    ];
  }
  const counted = live.difference(requeued).countUpTo(state.last_seq);
  if (!followed || counted <= state.messages) return warnings;
  const extra = countText(counted - state.messages, "message");
  return [
    ...warnings,
    `the backup includes ${extra} deleted before ${timeText(takenAt)}, because the server did not report the deleted sequence numbers`,
  ];
}

export const differenceWarnings = ({ differences = [] }: StreamState): readonly string[] =>
  differences.map(({ text }) => `a later backup found that this backup does not match the server: ${text}`);

/** For a time (`until`) that is not exactly a backup's. `between` is set if the backups on both sides of it are usable. */
function timeWarnings(state: StreamState, { between, record, requeued }: StreamReader): readonly string[] {
  const { entry, next, until, seenUntil } = state;
  if (until === undefined) return [];
  const hasOnlyLaterBackup = seenUntil !== undefined;
  if (hasOnlyLaterBackup) {
    return [
      `messages deleted before ${timeText(seenUntil)} are missing, because that is the time of the ${describeFirstBackup(record, until)}`,
    ];
  }
  if (between === undefined) {
    const which = next ? "the stream's history was interrupted after the backup from" : "the last backup is from";
    return [
      `${which} ${timeText(entry.takenAt)}. Messages published after that time are missing, and messages deleted after that time are still included`,
    ];
  }
  const { missed } = between;
  const removed = between.removed.difference(requeued);
  const warnings: string[] = [];
  if (missed.count > 0) {
    warnings.push(
      `up to ${describeSequences(missed, "may be missing")}. Messages published after the backup from ${timeText(entry.takenAt)} and deleted ` +
        "before the next backup were never saved. Older messages or values that they replaced may be included",
    );
  }
  if (removed.count > 0) {
    warnings.push(
      `the result includes up to ${describeSequences(removed, "that may not have existed at the specified time")}. The purge, deletion or overwrite happened ` +
        `between the backups from ${timeText(entry.takenAt)} and ${timeText(next?.takenAt ?? between.later.takenAt)}`,
    );
  }
  return warnings;
}

/** Says why no earlier backup could be used. */
function describeFirstBackup({ before: [earlier], created }: StreamReader["record"], until: Date): string {
  if (earlier?.restoredAt && earlier.restoredAt <= until.toISOString())
    return "first backup after the stream was restored";
  const isNew = earlier !== undefined && Date.parse(created) > Date.parse(earlier.takenAt);
  return isNew ? "first backup after the stream was recreated" : "oldest backup";
}

/** Advice for a plain restore of a backup that follows a loss. Pure. */
export function earlierLossWarning({ entry, until, start }: StreamState): string | undefined {
  const [beforeLoss] = entry.beforeLosses ?? [];
  if (until !== undefined || beforeLoss === undefined || start !== undefined) return undefined;
  return `the stream lost messages before this backup was taken. To also restore the lost messages from earlier backups, pass ${Flag.ifExists} merge. To use the last backup before the loss instead, pass ${Flag.at} ${beforeLoss}`;
}

/** {@link momentWarnings}, plus warnings about earlier losses, the configuration and the consumers. Pure. */
export function restoreWarnings(state: StreamState, reader: StreamReader): readonly string[] {
  const { entry } = state;
  const earlierLoss = earlierLossWarning(state);
  if (earlierLoss) return [...momentWarnings(state, reader), earlierLoss];
  const { record, between } = reader;
  const changed = between ? differingFields(comparedStream(record.config), comparedStream(between.later.config)) : [];
  return [
    ...momentWarnings(state, reader),
    ...(changed.length > 0
      ? [
          `using the stream configuration from ${timeText(entry.takenAt)}. These settings had changed by the next backup: ${changed.join(", ")}`,
        ]
      : []),
    ...consumersOfMoment(state, reader).map(({ text }) => text),
  ];
}

/** "3 messages may be missing (sequences 4, 8 to 9)". */
export function describeSequences(sequences: SequenceRanges, what: string): string {
  const runs: string[] = [];
  for (const [first, last] of sequences) {
    if (runs.push(first === last ? `${first}` : `${first} to ${last}`) === maxRuns) break;
  }
  const list = `${runs.join(", ")}${sequences.runs > maxRuns ? " and more" : ""}`;
  return `${countText(sequences.count, "message")} ${what} (sequence${sequences.count > 1 ? "s" : ""} ${list})`;
}

import type { SequenceRanges } from "../formats/sequence-ranges.ts";
import { Flag } from "../hints/flag.ts";
import { comparedStream, differingFields } from "../jetstream/compared-config.ts";
import { countText } from "../text/text.ts";
import { consumersOfMoment } from "./consumers-of-moment.ts";
import type { StreamReader } from "./stream-reader.ts";
import type { StreamState } from "./stream-state.ts";

/** The most runs of sequences that a warning names. */
const mostRuns = 5;

/** Says how the messages of a moment may differ from those that the stream had. Empty: they are exact. Pure. */
export function momentWarnings(state: StreamState, reader: StreamReader): readonly string[] {
  return [
    ...differenceWarnings(state),
    ...logWarnings(state, reader),
    ...requeuedWarnings(reader),
    ...timeWarnings(state, reader),
  ];
}

function requeuedWarnings({ requeued, unread }: StreamReader): readonly string[] {
  const groups = [
    [requeued, "will be requeued"],
    [unread, "entered and left the queue between two polls"],
  ] as const;
  return groups
    .filter(([sequences]) => sequences.count > 0)
    .map(
      ([sequences, what]) =>
        `${named(sequences, what)}: processing results from the last few seconds may not be backed up`,
    );
}

function logWarnings({ warnings = [] }: StreamState, { record, requeued }: StreamReader): readonly string[] {
  const { followed, live, state, takenAt } = record;
  if (followed?.missed.count) {
    const missed = named(followed.missed, "may be missing");
    return [...warnings, `up to ${missed} (removed before being backed up); older values may be included`];
  }
  const counted = live.difference(requeued).countUpTo(state.last_seq);
  if (!followed || counted <= state.messages) return warnings;
  const extra = countText(counted - state.messages, "message");
  return [
    ...warnings,
    `includes ${extra} deleted before ${takenAt}, because the server did not report the deleted sequence numbers`,
  ];
}

export const differenceWarnings = ({ differences = [] }: StreamState): readonly string[] =>
  differences.map(({ text }) => `a later backup found that this backup does not match the server; ${text}`);

function timeWarnings(state: StreamState, { between, record, requeued }: StreamReader): readonly string[] {
  const { entry, next, until, seenUntil } = state;
  if (until === undefined) return [];
  if (seenUntil !== undefined) {
    return [`the ${firstBackup(record, until)} is from ${seenUntil}; messages deleted before then are missing`];
  }
  if (between === undefined) {
    const which = next ? "the stream history has a break after the backup of" : "the last backup is from";
    return [
      `${which} ${entry.takenAt}; messages published after that backup are missing, and messages deleted after it are included`,
    ];
  }
  const { missed } = between;
  const removed = between.removed.difference(requeued);
  const warnings: string[] = [];
  if (missed.count > 0) {
    warnings.push(
      `up to ${named(missed, "may be missing")}: published after the backup of ${entry.takenAt} and deleted ` +
        "before the next backup. Older messages or values that they replaced may be included",
    );
  }
  if (removed.count > 0) {
    warnings.push(
      `includes up to ${named(removed, "that may not have existed at the specified time")}: purged, deleted or replaced ` +
        `between the backups of ${entry.takenAt} and ${next?.takenAt}`,
    );
  }
  return warnings;
}

/** What makes a backup the first that can show a moment. */
function firstBackup({ before: [earlier], created }: StreamReader["record"], until: Date): string {
  if (earlier?.restoredAt && earlier.restoredAt <= until.toISOString())
    return "first backup after the stream was restored";
  const isNew = earlier !== undefined && Date.parse(created) > Date.parse(earlier.takenAt);
  return isNew ? "first backup after the stream was recreated" : "oldest backup";
}

/** The same for a restore, which also brings back the stream's settings and consumers. Pure. */
export function restoreWarnings(state: StreamState, reader: StreamReader): readonly string[] {
  const { entry, until } = state;
  const [beforeLoss] = entry.beforeLosses ?? [];
  if (until === undefined && beforeLoss !== undefined && state.start === undefined) {
    const lost = `the stream lost messages before this backup. Use ${Flag.ifExists} merge to restore them too, or select the last backup before the loss with ${Flag.at} ${beforeLoss}`;
    return [...momentWarnings(state, reader), lost];
  }
  const { record, between } = reader;
  const changed = between ? differingFields(comparedStream(record.config), comparedStream(between.later.config)) : [];
  return [
    ...momentWarnings(state, reader),
    ...(changed.length > 0
      ? [`using settings from ${entry.takenAt} that had changed by the next backup: ${changed.join(", ")}`]
      : []),
    ...consumersOfMoment(state, reader).map(({ text }) => text),
  ];
}

/** "3 messages may be missing (sequences 4, 8 to 9)". */
function named(sequences: SequenceRanges, what: string): string {
  const runs: string[] = [];
  for (const [first, last] of sequences) {
    if (runs.push(first === last ? `${first}` : `${first} to ${last}`) === mostRuns) break;
  }
  const list = `${runs.join(", ")}${sequences.runs > mostRuns ? " and more" : ""}`;
  return `${countText(sequences.count, "message")} ${what} (sequence${sequences.count > 1 ? "s" : ""} ${list})`;
}

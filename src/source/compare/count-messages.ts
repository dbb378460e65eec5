import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { MessageFilter, type MessageSelection } from "../../formats/edit/message-filter.ts";
import { type Message, messagesOf } from "../../formats/message-batches.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { onlySequences } from "../../repository/snapshots/segment-reader.ts";
import { drain } from "../read-edited.ts";
import {
  AbsenceClassifier,
  type AbsenceReason,
  type AbsenceRules,
  absenceReasons,
  backlogTest,
  type ConsumersOfStream,
} from "./absence-reasons.ts";
import { type DiffOptions, diffMessages, type Messages } from "./diff-messages.ts";

export type ComparedBackup = Messages & ConsumersOfStream;

export interface CountOptions extends AbsenceRules, DiffOptions {
  /** The streams that the result replaces. It must have all their messages. */
  readonly live?: readonly Messages[] | undefined;
  /** Oldest first. */
  readonly backups: readonly ComparedBackup[];
  /** What the request selects. Sequences differ between backups, so they are left to the claims. */
  readonly select?: MessageSelection | undefined;
  /** The live stream before the restore. Its consumers may have worked since the last backup. */
  readonly planned?: ConsumersOfStream | undefined;
  /** Gets each absent message that the request selects. It is valid only during the call. False: do not count it. */
  readonly onAbsent?: ((message: Message, reason: AbsenceReason, backup: ComparedBackup) => boolean) | undefined;
}

export interface Absence {
  readonly messages: number;
  /** The part that a durable consumer had not processed: see `backlogTest`. */
  readonly unprocessed: number;
  /** The highest of their sequences in the backups, or 0. */
  readonly lastSequence: number;
}

export type Absences = Readonly<Record<AbsenceReason, Absence>>;

export function noAbsences(): Record<AbsenceReason, Record<keyof Absence, number>> {
  const entries = absenceReasons.map((reason) => [reason, { messages: 0, unprocessed: 0, lastSequence: 0 }]);
  return Object.fromEntries(entries);
}

/** The outcome of a comparison. A message that several backups have counts once. */
export interface MessageCounts {
  /** How many messages the result has. */
  readonly messages: number;
  /** Live messages that the result lacks. */
  readonly dropped: number;
  /** Messages that the result has more often than any input. */
  readonly doubled: number;
  /** Messages of the backups that the result lacks. */
  readonly absent: Absences;
}

export interface Counted extends MessageCounts {
  /** No message of the backups has a later original time; seconds since 1970. */
  readonly newestInBackups: number;
  /** How many messages the result had listed, and no longer had when it was read. */
  readonly vanished: number;
}

/**
 * Compares a stream with its inputs by identity, and says why it lacks each message that it lacks. Throws FILE_SYSTEM, and
 * what the sources throw.
 */
export async function countMessages(result: Messages, options: CountOptions): Promise<Counted> {
  const { live = [], claims = {} } = options;
  const backups = options.backups.toReversed();
  const diff = await diffMessages(result, [...live, ...backups], options);
  const ofBackups = diff.inputs.slice(live.length);

  // A running stream removes messages while it is read. Its backups may still have those.
  const vanished = result.sequences.difference(diff.result.read).count;
  const { finished = 0, superseded = 0, limit = 0 } = claims;
  const widened = { finished: finished + vanished, superseded: superseded + vanished, limit: limit + vanished };
  const absent = await classifyAbsent(ofBackups.map(({ absent }) => absent).reverse(), {
    ...options,
    claims: { ...claims, ...widened },
  });
  // Backups overlap, and a message that cannot be read has no identity, so these counts are not added up.
  const unreadable = ofBackups.map(({ read }, index) => backups[index]?.sequences.difference(read).count ?? 0);
  return {
    absent: { ...absent, unreadable: { ...absent.unreadable, messages: Math.max(0, ...unreadable) } },
    vanished,
    messages: diff.result.read.count,
    dropped: diff.inputs.slice(0, live.length).reduce((sum, input) => sum + input.absent.count, 0),
    doubled: diff.doubled,
    newestInBackups: Math.max(...ofBackups.map(({ newest }) => newest)),
  };
}

/** Reads only the absent messages, and counts them by reason. `sequences`: for each backup. Throws what the sources throw. */
export async function classifyAbsent(sequences: readonly SequenceRanges[], options: CountOptions): Promise<Absences> {
  const { backups, planned, config, onAbsent } = options;
  const classifier = new AbsenceClassifier(options);
  const absent = noAbsences();
  const filter = new MessageFilter({ ...options.select, firstSequence: undefined, lastSequence: undefined });
  for (const [index, backup] of [...backups.entries()].reverse()) {
    const isUnprocessed = backlogTest(backup, backups[index + 1] ?? planned, config);
    await readSome(backup, sequences[index] as SequenceRanges, options.signal, (batch) => {
      const count = filter.keep(batch);
      absent.excluded.messages += batch.count - count;
      for (const message of messagesOf({ ...batch, count })) {
        const reason = classifier.classify(message);
        if (onAbsent?.(message, reason, backup) === false) continue;
        const absence = absent[reason];
        absence.messages++;
        absence.lastSequence = Math.max(absence.lastSequence, message.sequence);
        if (isUnprocessed(message)) absence.unprocessed++;
      }
    });
  }
  return absent;
}

async function readSome(
  { source }: Messages,
  only: SequenceRanges,
  signal: AbortSignal | undefined,
  take: (batch: EntryBatch) => void,
): Promise<void> {
  if (only.count === 0) return;
  const select = { firstSequence: only.first, lastSequence: only.last };
  await drain(source.read((batch) => take(onlySequences(batch, only)), { only, select, signal }));
}

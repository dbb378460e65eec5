import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { MessageFilter, type MessageSelection } from "../../formats/edit/message-filter.ts";
import { messagesOf } from "../../formats/message-batches.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { onlySequences } from "../../repository/snapshots/segment-reader.ts";
import { drain } from "../read-edited.ts";
import {
  AbsenceClassifier,
  type AbsenceReason,
  type AbsenceRules,
  absenceReasons,
  backlogTest,
} from "./absence-reasons.ts";
import { type DiffOptions, diffMessages, type Messages } from "./diff-messages.ts";

export interface ComparedBackup extends Messages {
  readonly consumers: readonly ArchivedConsumer[];
}

export interface CountOptions extends AbsenceRules, DiffOptions {
  /** The streams that the result replaces. It must have all their messages. */
  readonly live?: readonly Messages[] | undefined;
  /** Oldest first. */
  readonly backups: readonly ComparedBackup[];
  /** What the request selects. Sequences differ between backups, so they are left to the claims. */
  readonly select?: MessageSelection | undefined;
}

export interface Absence {
  readonly messages: number;
  /** The part that a durable consumer had not acknowledged, according to the newest backup that has the message. */
  readonly unprocessed: number;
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
  readonly absent: Readonly<Record<AbsenceReason, Absence>>;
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
  const classifier = new AbsenceClassifier({ ...options, claims: { ...claims, ...widened } });
  const entries = absenceReasons.map((reason) => [reason, { messages: 0, unprocessed: 0 }]);
  const absent = Object.fromEntries(entries) as Record<AbsenceReason, { messages: number; unprocessed: number }>;
  const filter = new MessageFilter({ ...options.select, firstSequence: undefined, lastSequence: undefined });
  for (const [index, backup] of backups.entries()) {
    const { read, absent: sequences } = ofBackups[index] as (typeof ofBackups)[number];
    const isUnprocessed = backlogTest(backup.consumers);
    await readSome(backup, sequences, options.signal, (batch) => {
      const count = filter.keep(batch);
      absent.excluded.messages += batch.count - count;
      for (const message of messagesOf({ ...batch, count })) {
        const absence = absent[classifier.classify(message)];
        absence.messages++;
        if (isUnprocessed(message)) absence.unprocessed++;
      }
    });
    // Backups overlap, and a message that cannot be read has no identity, so these counts are not added up.
    absent.unreadable.messages = Math.max(absent.unreadable.messages, backup.sequences.difference(read).count);
  }
  return {
    absent,
    vanished,
    messages: diff.result.read.count,
    dropped: diff.inputs.slice(0, live.length).reduce((sum, input) => sum + input.absent.count, 0),
    doubled: diff.doubled,
    newestInBackups: Math.max(...ofBackups.map(({ newest }) => newest)),
  };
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

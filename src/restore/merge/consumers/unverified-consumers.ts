import { isOfApplication } from "../../../backup/loss/former-consumers.ts";
import type { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import { groupDigits } from "../../../text/text.ts";
import type { MergePlan } from "../../plan/restore-plan.ts";
import { recoverSkippedHint } from "../../send/consumer-faults.ts";
import type { SeenRecord } from "./skipping-consumers.ts";

/** A live stream that has given the sequences of lost messages to new ones. */
export interface ReusedSequences {
  /** The live consumers that the merge does not move. */
  readonly consumers: readonly ConsumerInfo[];
  /** The live messages. */
  readonly sequences: SequenceRanges;
  readonly firstReused: number;
  /** The merged backups, oldest first. */
  readonly backups: readonly MergedBackup[];
}

export interface MergedBackup extends SeenRecord {
  /** It was taken after the stream's loss. */
  readonly isAfterLoss?: boolean | undefined;
}

/** What a result says of a consumer that may have skipped messages. */
export interface ConsumerNote {
  readonly consumer: string;
  readonly text: string;
}

export interface UnverifiedConsumer {
  readonly name: string;
  /** The time of the backup to replay from; RFC 3339. */
  readonly backup: string;
}

/**
 * Finds the consumers that may have been ahead of a rolled-back stream while no backup saw them. Pure.
 *
 * Counters alone cannot decide that. A stream goes back from 300 messages to 100, and grows to 400. A consumer that
 * stayed at 300 has skipped 200 messages, and one that went back with the stream has skipped none. Both are now at 400
 * with 400 deliveries, and both have their old creation time. So the result may warn, but must never move a consumer.
 * It does not warn if other evidence shows that the consumer has skipped nothing.
 */
export function findUnverifiedConsumers(stream: ReusedSequences): readonly UnverifiedConsumer[] {
  return stream.consumers.filter(isOfApplication).flatMap((consumer) => {
    const { name } = consumer;
    // A later backup may follow the rollback, and show the consumer beyond the messages that it has skipped.
    const first = stream.backups.find((backup) => findIn(backup, name));
    if (!first) return [];
    const isVerified =
      hasPassedNothing(consumer, stream) || wasSeenBehind(name, stream) || hasRestarted(consumer, first, stream);
    return isVerified ? [] : { name, backup: first.takenAt };
  });
}

const findIn = ({ record }: SeenRecord, name: string): ConsumerInfo | undefined =>
  record.consumers.find((consumer) => consumer.name === name);

/** No new message lies behind the consumer, except pending ones. A queue keeps the jobs that a consumer has skipped. */
function hasPassedNothing({ delivered, ack_floor, num_ack_pending }: ConsumerInfo, stream: ReusedSequences): boolean {
  const newMessages = stream.sequences.above(stream.firstReused - 1);
  if (newMessages.countUpTo(delivered.stream_seq) === 0) return true;
  const areAllPending = stream.sequences.countUpTo(delivered.stream_seq) <= num_ack_pending;
  return areAllPending && newMessages.countUpTo(ack_floor.stream_seq) === 0;
}

/**
 * The newest backup follows the loss, and has the consumer before the first new message. An earlier backup would not do,
 * because a second loss may lie after it.
 */
function wasSeenBehind(name: string, { backups, firstReused }: ReusedSequences): boolean {
  const newest = backups.at(-1);
  const backedUp = newest?.isAfterLoss ? findIn(newest, name) : undefined;
  return backedUp !== undefined && backedUp.delivered.stream_seq < firstReused;
}

/** A deletion or a lost disk takes the whole stream and its consumers together. */
function hasRestarted(consumer: ConsumerInfo, first: MergedBackup, { backups, firstReused }: ReusedSequences): boolean {
  if (firstReused !== 1) return false;
  // A consumer that only backups from after the loss have is younger than the last one before it.
  const baseline = first.isAfterLoss ? (backups.findLast(({ isAfterLoss }) => !isAfterLoss) ?? first) : first;
  if (Date.parse(consumer.created) > Date.parse(baseline.takenAt)) return true;
  // In a cluster, a consumer keeps its creation time. Only a restart lowers its delivery count.
  const deliveries = findIn(first, consumer.name)?.delivered.consumer_seq ?? 0;
  const laterStates = backups
    .filter(({ isAfterLoss }) => isAfterLoss)
    .flatMap((backup) => findIn(backup, consumer.name) ?? []);
  return [...laterStates, consumer].some(({ delivered }) => delivered.consumer_seq < deliveries);
}

/**
 * The notes that still apply after a merge. A consumer that it has rewound receives every new message again, so also
 * those that it may have skipped. Pure.
 */
export const remainingNotes = (notes: readonly ConsumerNote[], merge: MergePlan | undefined): string[] =>
  notes.flatMap(({ consumer, text }) =>
    merge?.consumers.some(({ name, goesBack }) => name === consumer && goesBack?.isExact) ? [] : text,
  );

/** A consumer that was ahead skips the first new messages, so those are all that the operator has to check. */
const doubtText = (name: string, firstNewSequence: number): string =>
  `consumer "${name}" may have skipped the first messages after the data loss. Check that the application processed its messages from sequence ${groupDigits(firstNewSequence)} on`;

/** For a consumer that a move would strip of `mem_storage`, after which its application could not start. Pure. */
export const unmovableNote = (stream: string, { name, config }: ConsumerInfo, firstNewSequence: number): string =>
  `${doubtText(name, firstNewSequence)}. This server cannot move the consumer. ${recoverSkippedHint(stream, name, config, firstNewSequence)}`;

/** `stream`: as "ACCOUNT/STREAM". Pure. */
export function unverifiedNote(stream: string, { name, backup }: UnverifiedConsumer, firstNewSequence: number): string {
  const command = shellCommand`relight undo ${stream} --consumer ${name} --at ${backup}`;
  return `${doubtText(name, firstNewSequence)}. If not, replay (causes duplicates): ${command}`;
}

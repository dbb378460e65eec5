import { isOfApplication } from "../../../backup/loss/former-consumers.ts";
import type { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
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
  readonly backups: readonly SeenRecord[];
}

export interface UnverifiedConsumer {
  readonly name: string;
  /** The time of the backup to replay from; RFC 3339. */
  readonly backup: string;
}

/**
 * Finds the consumers that may have been ahead of a rolled-back stream while no backup saw them. Pure.
 *
 * Nothing on the server can decide that. A stream goes back from 300 messages to 100, and grows to 400. A consumer that
 * stayed at 300 has skipped 200 messages, and one that went back with the stream has skipped none. Both are now at 400
 * with 400 deliveries, and both have their old creation time. So the result may warn, but must never move a consumer.
 */
export function findUnverifiedConsumers(stream: ReusedSequences): readonly UnverifiedConsumer[] {
  const { sequences, firstReused, backups } = stream;
  const newMessages = sequences.above(firstReused - 1);
  return stream.consumers.filter(isOfApplication).flatMap((consumer) => {
    const { name, delivered } = consumer;
    if (newMessages.countUpTo(delivered.stream_seq) === 0) return [];
    // A later backup may follow the rollback, and show the consumer beyond the messages that it has skipped.
    for (const { record, takenAt } of backups) {
      const backedUp = record.consumers.find((candidate) => candidate.name === name);
      if (!backedUp) continue;
      const hasRestarted =
        delivered.consumer_seq < backedUp.delivered.consumer_seq || Date.parse(consumer.created) > Date.parse(takenAt);
      // A deletion or a lost disk takes the whole stream and its consumers together.
      return firstReused === 1 && hasRestarted ? [] : { name, backup: takenAt };
    }
    return [];
  });
}

const doubtText = (name: string): string =>
  `cannot verify that consumer "${name}" received all messages published after the data loss`;

/** For a consumer that a move would strip of `mem_storage`, after which its application could not start. Pure. */
export const unmovableNote = (stream: string, { name, config }: ConsumerInfo, firstNewSequence: number): string =>
  `${doubtText(name)}, and this server cannot move it. ${recoverSkippedHint(stream, name, config, firstNewSequence)}`;

/** `stream`: as "ACCOUNT/STREAM". Pure. */
export function unverifiedNote(stream: string, { name, backup }: UnverifiedConsumer): string {
  const command = shellCommand`relight undo ${stream} --consumer ${name} --at ${backup}`;
  return `${doubtText(name)}. If it skipped some, replay from the backup (also redelivers acknowledged messages): ${command}`;
}

// An incremental backup is valid only if the stream still has the history that was stored. After a rollback or a
// recreation, the same sequences hold other messages. So each record has marks, which are keyed hashes of its last
// messages, and the next backup reads those messages again and compares them.

import { isRelightError, RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { marked as endMarkCount, hashMessage, type KeyedHash } from "../../repository/snapshots/keyed-hash.ts";
import { slicesOf } from "../../repository/snapshots/segment-outline.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { timeText } from "../../text/text.ts";
import { hasResetCreation, hasSameCreation, mayHaveResetCreation } from "../loss/creation-time.ts";
import { isRefilledQueue } from "../loss/refilled-queue.ts";
import { endingAt, readFromSequence } from "../reader/read-messages.ts";
import { readCreationEvidence } from "./read-creation-evidence.ts";
import type { StoreContext } from "./store-context.ts";

/** Where to continue a stream that was stored before. */
export interface Continuation {
  /** Segments that stay as they are. */
  readonly keptSegments: readonly Segment[];
  /** Where to start reading. The first messages were stored before, and show whether this is the same stream. */
  readonly firstReadSequence: number;
  /** Messages up to this sequence are only compared, not stored. */
  readonly lastKeptSequence: number;
  /** The sequence of the newest marked message that the stream still has, or 0. It vouches for the kept segments. */
  readonly anchorSequence: number;
}

/** A smaller last segment is written again with the new messages, so that a small stream stays in one piece. */
const tinySegmentBytes = 32 * 1024;

/** Keeps nothing. */
export const fromTheStart: Continuation = {
  keptSegments: [],
  firstReadSequence: 0,
  lastKeptSequence: 0,
  anchorSequence: 0,
};

/**
 * Decides where to continue. Pure.
 *
 * A rollback replaces the end of a stream, so a marked message that is unchanged vouches for all before it. Nothing
 * vouches for the messages after the last such mark. They are stored again, and so are those that the backup lacks.
 */
export function continuationOf(backup: StreamRecord, onServer: SequenceRanges): Continuation {
  const anchorSequence = backup.marks.findLast(({ sequence }) => onServer.has(sequence))?.sequence ?? 0;
  const firstNeededSequence = firstSequenceToStore(backup, onServer, anchorSequence);

  // A segment is kept or rewritten as a whole, so storing may have to start earlier.
  const keptSegments = backup.segments.filter((segment) => segment.last < firstNeededSequence);
  const firstRewrittenSegment = backup.segments[keptSegments.length];
  const boundarySequence = Math.min(firstNeededSequence, firstRewrittenSegment?.first ?? Infinity);

  // The anchor is read again for comparison, even if its segment is kept.
  const firstReadSequence = anchorSequence > 0 ? Math.min(boundarySequence, anchorSequence) : boundarySequence;
  return { keptSegments, lastKeptSequence: boundarySequence - 1, anchorSequence, firstReadSequence };
}

function firstSequenceToStore(backup: StreamRecord, onServer: SequenceRanges, anchorSequence: number): number {
  const { live: inBackup, through: lastBackupSequence, segments } = backup;
  const oldOnServer = onServer.upTo(lastBackupSequence);
  const unverified = oldOnServer.above(anchorSequence).union(oldOnServer.difference(inBackup));
  const sequence = unverified.count > 0 ? unverified.first : lastBackupSequence + 1;
  const lastSegment = segments.at(-1);
  return lastSegment && lastSegment.bytes < tinySegmentBytes ? Math.min(sequence, lastSegment.first) : sequence;
}

/** Just after the later of a backup's last message and `time`. In effect infinite, if that message's time is unknown. */
function maxMessageTimeNs({ state }: StreamRecord, time: string): bigint {
  const lastMessageMs = Date.parse(state.last_ts);
  const maxMs = lastMessageMs > 0 ? Math.max(lastMessageMs, Date.parse(time)) : Number.MAX_SAFE_INTEGER;
  return BigInt(maxMs + 1) * 1_000_000n;
}

/**
 * When a backup was made, for a comparison with the times of messages. The server's own time counts if its clock is
 * behind, unless the backup has later messages: the clock was then set back, or a restore has brought them.
 */
function backupTimeOf({ takenAt, serverTime, state, segments }: StreamRecord): string {
  const serverMs = Date.parse(serverTime ?? "");
  if (!(serverMs < Date.parse(takenAt))) return takenAt;
  const hasLaterMessages =
    Date.parse(state.first_ts) > serverMs || segments.flatMap(slicesOf).some(({ time }) => time > serverMs);
  return hasLaterMessages ? takenAt : (serverTime as string);
}

/** Compares what arrives from the server with the end of the last backup. */
export class ContinuityCheck {
  readonly #backup: StreamRecord;
  readonly #marks: ReadonlyMap<number, string>;
  readonly #lastSequenceToCheck: number;
  readonly #hash: KeyedHash;
  /** The stream when the reading began. */
  readonly #info: StreamInfo;
  /** No message of the backup was published after this time, in ns. It allows for a wrong clock on the server or the store. */
  readonly #backupTimeNs: bigint;
  /** The server's clock alone. It suffices where the backup had no message, so a store's fast clock hides no rollback. */
  readonly #lastMessageNs: bigint;
  /**
   * The last sequence that was assigned before the backup, and now holds a message from after it. The backup need not
   * have a message there: an interest stream also assigns sequences to the messages that it drops.
   */
  #lastReplacedSequence = 0;
  /** The last marked message that is unchanged, or 0. */
  confirmedSequence = 0;

  constructor(backup: StreamRecord, info: StreamInfo, hash: KeyedHash) {
    this.#backup = backup;
    this.#info = info;
    this.#marks = new Map(backup.marks.map(({ sequence, mark }) => [sequence, mark]));
    this.#lastSequenceToCheck = Math.max(backup.through, ...this.#marks.keys());
    this.#hash = hash;
    this.#backupTimeNs = maxMessageTimeNs(backup, backupTimeOf(backup));
    this.#lastMessageNs = maxMessageTimeNs(backup, backup.state.last_ts);
  }

  /** Throws HISTORY_DIVERGED. */
  messages(batch: EntryBatch): void {
    const { sequence: sequences, timestamp } = batch.rows;
    const { state, stream, live } = this.#backup;
    for (let row = 0; row < batch.count && (sequences[row] as number) <= this.#lastSequenceToCheck; row++) {
      const sequence = sequences[row] as number;
      const mark = this.#marks.get(sequence);
      if (mark !== undefined && hashMessage(batch, row, this.#hash) !== mark) {
        throw new RelightError("HISTORY_DIVERGED", changedMessageText(this.#backup, this.#info, sequence), {
          context: { stream, sequence },
        });
      }
      if (mark !== undefined) this.confirmedSequence = Math.max(this.confirmedSequence, sequence);
      const time = timestamp[row] as bigint;
      const isNewerThanBackup = time > this.#backupTimeNs || (time > this.#lastMessageNs && !live.has(sequence));
      if (isNewerThanBackup && sequence <= state.last_seq) this.#lastReplacedSequence = sequence;
    }
  }

  /** After the reading: why the stream is not the stored one; undefined if it can be. Throws if a request fails. */
  async verdict(session: Session, info: StreamInfo): Promise<string | undefined> {
    const { live } = this.#backup;
    // A timestamp is weaker evidence than a mark, so it counts only after the last confirmed one.
    const hasUnconfirmedMessages = live.above(this.confirmedSequence).count > 0;
    if (hasUnconfirmedMessages && this.#lastReplacedSequence > this.confirmedSequence)
      return changedMessageText(this.#backup, info, this.#lastReplacedSequence);
    // An empty stream has no messages to recognise it by, and nothing to lose.
    if (hasSameCreation(this.#backup, info) || this.confirmedSequence > 0 || live.count === 0) return undefined;
    const evidence = await readCreationEvidence(session, this.#backup, info);
    if (hasResetCreation(this.#backup, evidence)) return undefined;
    const caveat = mayHaveResetCreation(this.#backup, info, evidence.server) ? `. ${restartCaveat}` : "";
    return `the stream was recreated at ${timeText(info.created)}. It has none of the newest messages from the last backup${caveat}`;
  }
}

const restartCaveat = "Before nats-server 2.14, two server restarts can also change the creation time";

/** A recreated stream that has grown past its old end shows a changed message first, but that is only the symptom. */
function changedMessageText(backup: StreamRecord, info: StreamInfo, sequence: number): string {
  const isRecreated = !hasSameCreation(backup, info) && !mayHaveResetCreation(backup, info);
  return isRecreated
    ? `the stream was recreated at ${timeText(info.created)}. New messages have reused the sequences of the last backup`
    : `the message at sequence ${sequence} of "${backup.stream}" has changed since the last backup`;
}

/** Why the stream with this name cannot be the stored one; undefined if it can be. Pure. */
export function otherStream(backup: StreamRecord, info: StreamInfo): string | undefined {
  const { created, state } = info;
  if (hasSameCreation(backup, info) && isRefilledQueue(backup, info))
    return changedMessageText(backup, info, state.last_seq);
  // A backup may have read on after the state that it saw.
  const storedLastSequence = Math.max(backup.state.last_seq, backup.live.last);
  if (state.last_seq >= storedLastSequence) return undefined;
  const recreation = created === backup.created ? "" : `. The stream was recreated at ${timeText(created)}`;
  return `the last sequence dropped from ${storedLastSequence} to ${state.last_seq} since the last backup${recreation}`;
}

export interface StreamEnd {
  /** Why it is another stream; undefined if it can be the stored one. */
  readonly other: string | undefined;
  /** The messages of the backup, without those at its end that the stream no longer has. */
  readonly live: SequenceRanges;
}

/** Compares the last messages of a backup with the stream, and stores nothing. Throws what reading throws. */
export async function compareEnd(
  { session, repository, signal }: Pick<StoreContext, "session" | "repository" | "signal">,
  record: StreamRecord,
  info: StreamInfo,
): Promise<StreamEnd> {
  const { marks, through } = record;
  const other = otherStream(record, info);
  if (other !== undefined) return { other, live: record.live };
  const check = new ContinuityCheck(record, info, repository.hash);
  let live = record.live;
  // The older marks may be far back, so they are read only if the last ones are gone.
  const fromOldestMark = marks[0]?.sequence ?? through + 1;
  const fromNewestMarks = marks.at(-endMarkCount)?.sequence ?? fromOldestMark;
  for (const from of new Set([fromNewestMarks, fromOldestMark])) {
    const arrived = new SequenceRanges();
    const messages = (batch: EntryBatch): void => {
      check.messages(batch);
      for (const sequence of batch.rows.sequence.subarray(0, batch.count)) arrived.append(sequence);
    };
    try {
      await readFromSequence(session, endingAt(info, through), from, {
        sink: { messages, room: async () => {} },
        signal,
      });
    } catch (error) {
      if (isRelightError(error, "HISTORY_DIVERGED")) return { other: error.message, live };
      throw error;
    }
    live = record.live.upTo(from - 1).union(arrived);
    if (check.confirmedSequence > 0) break;
  }
  return { other: await check.verdict(session, info), live };
}

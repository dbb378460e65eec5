import { createHash } from "node:crypto";
import type { ReadOptions } from "../../archive/read/message-source.ts";
import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { withinStream } from "../../formats/edit/edit-consumers.ts";
import type { Kernels } from "../../formats/kernels/kernels.ts";
import { messagesOf } from "../../formats/message-batches.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import { onlySequences } from "../../repository/snapshots/segment-reader.ts";
import type { BackupDescription, BackupSource } from "../backup-source.ts";
import { borrowKernels, drain } from "../read-edited.ts";
import type { GoBackReason } from "./rewind-reason.ts";

/** A source whose sequences are known. */
export interface History {
  readonly source: BackupSource;
  readonly description: BackupDescription;
  readonly sequences: SequenceRanges;
  /** The stream's last sequence, whose message may be gone. */
  readonly lastSequence: number;
  readonly consumers: readonly ArchivedConsumer[];
  /** It has the messages of several histories, so no server has applied the stream's rollups to all of them. */
  readonly isMerged?: true | undefined;
  /** A merged history: its consumers that were lost with an earlier stream. */
  readonly comingBack?: ReadonlySet<string>;
  /** A merged history in which a later sequence can have an earlier time. */
  readonly stepsBack?: boolean | undefined;
  /** A merged history: what the positions of its consumers no longer show. */
  readonly past?: ReadonlyMap<string, ConsumerPast>;
}

/** What it costs a consumer to get messages below its position. Without a field, it gets them in order and repeats none. */
export interface ConsumerOrder {
  /** It keeps its position, and gets so many old messages as redeliveries, after newer ones. */
  readonly redelivered?: number | undefined;
  /** It goes back, and so gets `repeats` acknowledged messages again. Unless `isExact`, that is an upper bound. */
  readonly goesBack?:
    | { readonly because: GoBackReason; readonly repeats: number; readonly isExact: boolean }
    | undefined;
}

export interface ConsumerPast extends ConsumerOrder {
  /** The sequences under which its clients may still acknowledge other messages. */
  readonly lateAcks: SequenceRanges;
  /** At most so many messages reach it again from its position. */
  readonly twice: number;
  /** Messages that it may have received although its position does not show that, as after a rollback. */
  readonly possiblyReceived: SequenceRanges;
  /** At most so many deliveries it has had, from all merged streams together. */
  readonly deliveries: number;
  /** The count of its ack floor in the newest merged stream. That of the merged state can be higher. */
  readonly ackedDeliveries?: number | undefined;
}

/** What tells a message from others. */
export interface Stamp {
  readonly sequence: number;
  /** Nanoseconds since 1970. */
  readonly time: bigint;
  /** A hash of its subject and payload. */
  readonly content: string;
}

/** Verifies and reads an archive, which does not list its sequences. Throws what the source throws. */
export async function openHistory(source: BackupSource, signal?: AbortSignal): Promise<History> {
  const described = await source.describe(signal);
  const { facts } = (await described.archive?.verify({ signal })) ?? described;
  const sequences = described.live ?? new SequenceRanges();
  const list = ({ rows, count }: EntryBatch): void => {
    for (const sequence of rows.sequence.subarray(0, count)) sequences.append(sequence);
  };
  if (!described.live) await drain(source.read(list, { signal }));
  const lastSequence = Math.max(facts.streamLastSequence, sequences.last);
  const consumers = (await source.consumers(signal))
    .filter(({ config }) => !isOwnConsumer(config))
    .map((one) => withinStream(one, lastSequence));
  return { source, description: { ...described, facts }, sequences, lastSequence, consumers };
}

/** Passes the messages with these sequences to `take`. Throws what the source throws. */
export async function* readOnly(
  source: BackupSource,
  only: SequenceRanges,
  take: (batch: EntryBatch) => void,
  options: Omit<ReadOptions, "only"> = {},
): AsyncGenerator<void> {
  if (only.count === 0) return;
  const select = { ...options.select, firstSequence: only.first, lastSequence: only.last };
  const takeWanted = (batch: EntryBatch): void => {
    const wanted = onlySequences(batch, only);
    if (wanted.count > 0) take(wanted);
  };
  yield* source.read(takeWanted, { ...options, select, only });
}

/** The first message from a sequence on. */
export function firstFrom(
  { source, sequences }: Pick<History, "source" | "sequences">,
  sequence: number,
): Promise<Stamp | undefined> {
  return firstOf((take, kernels) => readOnly(source, sequences.above(sequence - 1), take, { kernels, isProbe: true }));
}

/** The first message that was stored at or after a time. Times ascend. */
export async function firstSince(history: History, time: bigint): Promise<Stamp | undefined> {
  const { source, description, sequences } = history;
  // An archive is always read from its start, so one pass is quicker than a search.
  if (description.archive)
    return await firstOf((take, kernels) => source.read(take, { kernels, select: { after: time } }));
  let since: Stamp | undefined;
  // A record tells the segment, so the search gallops from there, and reads no other.
  const near = description.lastBefore && Math.max(sequences.first, description.lastBefore(time));
  let low = sequences.first;
  let high = sequences.last;
  while (low <= high && sequences.count > 0) {
    const half = Math.floor((low + high) / 2);
    const middle: number =
      near === undefined || near > high || since ? half : Math.min(high, Math.max(near, 2 * low - near));
    const stamp = await firstFrom(history, middle);
    if (stamp && stamp.time < time) low = stamp.sequence + 1;
    else {
      since = stamp ?? since;
      high = middle - 1;
    }
  }
  return since;
}

/** Identifies a message whose sequence or time a restore may have changed. Pure. */
const hashContent = ({ subject, payload }: { readonly subject: string; readonly payload: Uint8Array }): string =>
  createHash("sha256").update(`${subject} `).update(payload).digest("base64");

/** Each takes about 100 bytes of memory. */
const maxHashedMessages = 500_000;

/**
 * Whether two histories may have a message with the same subject and payload, at any sequence. It reads both in full.
 * True if both are too large to compare. Throws what the sources throw.
 */
export async function mayShareContent(first: History, second: History, signal?: AbortSignal): Promise<boolean> {
  const [smaller, larger] = first.sequences.count <= second.sequences.count ? [first, second] : [second, first];
  if (smaller.sequences.count > maxHashedMessages) return true;
  const hashes = new Set<string>();
  const remember = (batch: EntryBatch): void => {
    for (const message of messagesOf(batch)) hashes.add(hashContent(message));
  };
  await drain(readOnly(smaller.source, smaller.sequences, remember, { signal }));
  let isShared = false;
  const compare = (batch: EntryBatch): void => {
    for (const message of messagesOf(batch)) isShared ||= hashes.has(hashContent(message));
  };
  for await (const _part of readOnly(larger.source, larger.sequences, compare, { signal })) if (isShared) break;
  return isShared;
}

async function firstOf(
  read: (take: (batch: EntryBatch) => void, kernels: Kernels) => AsyncGenerator<void>,
): Promise<Stamp | undefined> {
  let stamp: Stamp | undefined;
  const take = (batch: EntryBatch): void => {
    const [first] = stamp ? [] : messagesOf(batch);
    if (!first) return;
    stamp = { sequence: first.sequence, time: first.time, content: hashContent(first) };
  };
  using borrowed = borrowKernels();
  for await (const _part of read(take, borrowed.kernels)) if (stamp) break;
  return stamp;
}

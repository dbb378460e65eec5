// The API reports how many messages a consumer has pending, but not which. Only the safety backup learns that, after the
// plan was shown. This file predicts which consumers will lose the timers of those messages.

import type { ArchivedConsumer } from "../../../formats/archive/archive-report.ts";
import { pendingAcks } from "../../../formats/filestore/consumer-state.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import type { History } from "../../../source/merge/history.ts";
import { lostBackupTimers } from "../../../source/merge/merge-consumers.ts";
import { applyMerge, type Merge } from "../../../source/merge/merge-histories.ts";
import { readDelays, timedSequences } from "../../../source/merge/pending-timers.ts";
import type { ConsumerUndo } from "../../plan/choices.ts";

export interface LiveTimers {
  /** The live stream, with its consumers at their ack floors. */
  readonly newer: History;
  readonly reported: readonly ConsumerInfo[];
  /** Whether the safety backup can read a consumer's timers, and the restore can pass them on. */
  readonly canTransfer: (consumer: ConsumerInfo) => boolean;
  /** Ms since 1970. */
  readonly now: number;
}

/** Runs the merge with the least favourable pending messages that the reported counters allow. Pure. */
export function timersLostInSwap(merge: Merge, { newer, reported, canTransfer, now }: LiveTimers): readonly string[] {
  const busy = new Map(reported.filter((info) => info.num_ack_pending > 0).map((info) => [info.name, info]));
  const consumers = newer.consumers.map((consumer): ArchivedConsumer => {
    const info = busy.get(consumer.name);
    if (!info || !consumer.state) return consumer;
    const delivered = { consumer: info.delivered.consumer_seq, stream: info.delivered.stream_seq };
    const candidates = newer.sequences.above(consumer.state.ackFloor.stream).upTo(delivered.stream);
    const sequences = worstCase(candidates, info.num_ack_pending, merge.alignment.newer.place(candidates.first));
    const pending = pendingAcks(sequences.map((sequence) => [sequence, 0, BigInt(Math.floor(now)) * 1_000_000n]));
    return { ...consumer, state: { ...consumer.state, delivered, pending } };
  });
  const lostTimers = [...busy.values()].filter((info) => !canTransfer(info)).map(({ name }) => name);
  const assumed = { ...newer, consumers, description: { ...newer.description, lostTimers } };
  return applyMerge(merge, assumed).description.lostTimers ?? [];
}

/** The message after the floor is always pending. The others may include the last one, and the first one's new sequence. */
function worstCase(candidates: SequenceRanges, count: number, firstRenumbered: number): number[] {
  const sequences = new Set([candidates.first, candidates.last, firstRenumbered].filter((one) => candidates.has(one)));
  for (const [first, last] of candidates) {
    for (let sequence = first; sequence <= last && sequences.size < count; sequence++) sequences.add(sequence);
  }
  return count > 1 ? [...sequences] : [...sequences].slice(0, 1);
}

/** An append publishes messages as new ones, so those that were delayed in the backup lose their timers. Pure. */
export function timersLostInAppend({ older, alignment, unacknowledged }: Merge): string[] {
  return older.consumers
    .filter((consumer) => {
      const wanted = unacknowledged.get(consumer.name) ?? new SequenceRanges();
      const hasTimers = timedSequences(readDelays(consumer, wanted, alignment.older)).count > 0;
      return hasTimers || lostBackupTimers(consumer.name, wanted, { older, alignment });
    })
    .map(({ name }) => name);
}

/** A backup remembers which messages were pending at a lost position, but not their timers. Pure. */
export const timersLostWithPosition = (undo: ConsumerUndo | undefined): string[] =>
  (undo ? [undo, ...(undo.others ?? [])] : [])
    .filter(({ former }) => former.some(({ aboveFloor }) => (aboveFloor?.pendingCount ?? 0) > 0))
    .map(({ name }) => name);

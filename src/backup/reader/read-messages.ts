import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { EntryBatcher } from "../../formats/archive/entry-batcher.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { type CaptureOptions, captureStream } from "../../jetstream/capture/capture-stream.ts";
import type { Session } from "../../jetstream/session.ts";

/** Takes messages in ascending order. */
export interface MessageSink {
  messages(batch: EntryBatch): void;
  /** Resolves when there is room for more. */
  room(): Promise<void>;
}

/** Larger reads use a separate connection. */
const largeBytes = 1024 * 1024;

export interface SequenceReading extends Pick<CaptureOptions, "signal" | "further" | "sparesConsumer"> {
  readonly sink: MessageSink;
  /** Gets the last sequence that has arrived. The reading ends early if it returns true. */
  readonly isEnough?: (sequence: number) => boolean;
}

const stopReading = new Error("enough was read");

/**
 * Reads a stream message by message, from a sequence to the last one in `info`. Returns false if `isEnough` ended it.
 * Throws what `captureStream` throws.
 */
export async function readFromSequence(
  { api, apiOptions, dedicate }: Session,
  info: StreamInfo,
  from: number,
  { sink, signal, further, isEnough, sparesConsumer }: SequenceReading,
): Promise<boolean> {
  const { state } = info;
  const first = Math.max(from, state.first_seq);
  if (state.messages === 0 || first > state.last_seq) return true;
  const batcher = new EntryBatcher(Kernels.create(), (batch) => sink.messages(batch));
  // Scale the counts to the part that is read, because the reader uses the average message size.
  const share = (state.last_seq - first + 1) / Math.max(1, state.last_seq - state.first_seq + 1);
  const messages = Math.max(1, Math.round(state.messages * share));
  const rest = { ...info, state: { ...state, first_seq: first, messages, bytes: state.bytes * share } };
  let hasReachedEnd = true;
  await captureStream(api, rest, {
    sink: {
      take: (...message) => {
        batcher.take(...message);
        if (isEnough?.(message[0])) throw stopReading;
      },
      batch: (batch) => {
        const last = batch.rows.sequence[batch.count - 1] as number;
        batcher.flush();
        sink.messages(batch);
        if (isEnough?.(last)) throw stopReading;
      },
      room: () => sink.room(),
    },
    dedicate: rest.state.bytes > largeBytes ? dedicate : undefined,
    inboxPrefix: apiOptions.inboxPrefix,
    signal,
    further,
    sparesConsumer,
  }).catch((error: unknown) => {
    if (error !== stopReading) throw error;
    hasReachedEnd = false;
  });
  batcher.flush();
  return hasReachedEnd;
}

/** The stream as if it ended at that sequence, with its counts scaled to match. */
export function endingAt(info: StreamInfo, last: number): StreamInfo {
  const { state } = info;
  if (last >= state.last_seq) return info;
  const share = Math.max(0, last - state.first_seq + 1) / Math.max(1, state.last_seq - state.first_seq + 1);
  const counts = { messages: Math.ceil(state.messages * share), bytes: state.bytes * share };
  return { ...info, state: { ...state, ...counts, last_seq: last } };
}

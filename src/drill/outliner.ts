import { createHash, type Hash } from "node:crypto";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import type { Outline, Run } from "../formats/compare-outlines.ts";
import { headerFields } from "../formats/header-block.ts";
import { messagesOf } from "../formats/message-batches.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { reuse } from "../repository/snapshots/build-area.ts";
import type { KeyedHash } from "../repository/snapshots/keyed-hash.ts";
import { SegmentCutter } from "../repository/snapshots/segment-cutter.ts";

/** Makes an outline. Two outlines can be compared only if their outliners were made alike. */
export interface Outliner {
  /** Takes the next messages, in ascending order. The batch is not kept. */
  messages(batch: EntryBatch): void;
  /** Call it once, after the last message. */
  finish(): Outline;
}

/** The fast one: its runs are the segments that a backup would cut. */
export function segmentOutliner(hash: KeyedHash): Outliner {
  const runs: Run[] = [];
  const cutter = new SegmentCutter(hash, ({ first, last, name, content }) => {
    runs.push({ first, last, name });
    reuse(content);
  });
  return {
    messages: (batch) => cutter.messages(batch),
    finish: () => {
      cutter.flush();
      return { sequences: cutter.taken, runs };
    },
  };
}

/** Hashes message by message, so that it can leave out the times, or the headers that begin with "Nats-". */
export function messageOutliner({ runLength = 1, withTimes = true, withNatsHeaders = true } = {}): Outliner {
  const sequences = new SequenceRanges();
  const runs: Run[] = [];
  let open: { readonly first: number; readonly hash: Hash } | undefined;
  const endRun = (): void => {
    if (open) runs.push({ first: open.first, last: sequences.last, name: open.hash.digest("base64") });
    open = undefined;
  };
  return {
    messages: (batch) => {
      for (const { sequence, time, subject, headers, payload } of messagesOf(batch)) {
        if (open && sequence >= open.first + runLength) endRun();
        open ??= { first: sequence, hash: createHash("sha256") };
        const kept = withNatsHeaders
          ? Buffer.from(headers).toString("latin1")
          : headerFields(headers).filter(({ name }) => !name.startsWith("Nats-"));
        open.hash.update(JSON.stringify([sequence, withTimes && `${time}`, subject, kept, payload.length]));
        open.hash.update(payload);
        sequences.append(sequence);
      }
    },
    finish: () => {
      endRun();
      return { sequences, runs };
    },
  };
}

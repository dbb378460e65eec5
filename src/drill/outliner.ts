import { createHash, type Hash } from "node:crypto";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import type { Outline, Run } from "../formats/compare-outlines.ts";
import { headerFields } from "../formats/header-block.ts";
import type { Kernels } from "../formats/kernels/kernels.ts";
import { messagesOf } from "../formats/message-batches.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { BuildArea } from "../repository/snapshots/build-area.ts";

/** Makes an outline. Two outlines can be compared only if their outliners were made alike. */
export interface Outliner {
  /** Takes the next messages, in ascending order. The batch is not kept. */
  messages(batch: EntryBatch): void;
  /** Call it once, after the last message. */
  finish(): Outline;
}

/** A run ends after this many messages, so that its borders depend on nothing but the sequences. */
const runMessages = 10_000;

/** The fast one: it hashes the entries that a backup would store. */
export function entryOutliner(): Outliner {
  const sequences = new SequenceRanges();
  const runs: Run[] = [];
  const areas = new Map<Kernels, BuildArea>();
  let open: { readonly first: number; readonly hash: Hash } | undefined;
  const endRun = (): void => {
    if (open) runs.push({ first: open.first, last: sequences.last, name: open.hash.digest("base64") });
    open = undefined;
  };
  let total = 0;
  return {
    messages: ({ kernels, rows, count }) => {
      const area = areas.get(kernels) ?? new BuildArea(kernels);
      areas.set(kernels, area);
      for (let from = 0; from < count;) {
        const to = Math.min(count, from + runMessages - (total % runMessages));
        const { sequence } = rows;
        open ??= { first: sequence[from] as number, hash: createHash("sha256") };
        for (let row = from; row < to; row++) sequences.append(sequence[row] as number);
        area.build(rows, from, to);
        open.hash.update(area.takeView());
        total += to - from;
        if (total % runMessages === 0) endRun();
        from = to;
      }
    },
    finish: () => {
      endRun();
      return { sequences, runs };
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

import type { ReadOptions } from "../../archive/read/message-source.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { StagedMessage } from "../../formats/archive/staged-batch.ts";
import { StagedBatch } from "../../formats/archive/staged-batch.ts";
import { MessageFilter } from "../../formats/edit/message-filter.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { BackupSource } from "../backup-source.ts";
import { readOnly } from "./history.ts";
import { shifted } from "./shifts.ts";

/** Some messages of a source, under other sequences. */
export interface Part {
  readonly source: BackupSource;
  /** As the source numbers them. */
  readonly sequences: SequenceRanges;
  readonly shift: number;
}

type Take = (batch: EntryBatch) => void;

/** Bytes of messages in a batch. */
const stagingBytes = 512 * 1024;

/**
 * Reads parts as one stream, as {@link BackupSource.read} does. No two parts may give the same sequence. Throws what
 * the sources throw.
 */
export async function* readParts(given: readonly Part[], take: Take, options: ReadOptions): AsyncGenerator<void> {
  const { select = {}, only, signal, onRead, isProbe, kernels = Kernels.create() } = options;
  const { firstSequence = 1, lastSequence = Number.MAX_SAFE_INTEGER } = select;
  const parts = given
    .map((part) => {
      const inRange = part.sequences.above(Math.max(0, firstSequence - part.shift - 1)).upTo(lastSequence - part.shift);
      return { ...part, sequences: only ? inRange.intersection(shifted(only, -part.shift)) : inRange };
    })
    .filter(({ sequences }) => sequences.count > 0)
    .sort((a, b) => a.sequences.first + a.shift - b.sequences.first - b.shift);
  const filter = new MessageFilter(select);
  const takeSelected: Take = (batch) => {
    const count = filter.keep(batch);
    if (count > 0) take({ ...batch, count });
  };
  const bytes = new Map<Part, number>();
  const read = (part: Part, into: Take, memory?: Kernels): AsyncGenerator<void> => {
    const count = (done: number): void => onRead?.([...bytes.set(part, done).values()].reduce((sum, one) => sum + one));
    const moved: Take = (batch) => {
      const { sequence } = batch.rows;
      if (part.shift !== 0)
        for (let row = 0; row < batch.count; row++) sequence[row] = (sequence[row] as number) + part.shift;
      into(batch);
    };
    return readOnly(part.source, part.sequences, moved, { signal, kernels: memory, onRead: count, isProbe });
  };
  const follows = ({ sequences, shift }: Part, at: number): boolean => {
    const before = parts[at - 1];
    return !before || before.sequences.last + before.shift < sequences.first + shift;
  };
  if (parts.every(follows)) for (const part of parts) yield* read(part, takeSelected, kernels);
  else {
    const queues = parts.map((part) => new CopyQueue((into) => read(part, into)));
    yield* interleave(queues, new StagedBatch(kernels, stagingBytes, takeSelected), kernels);
  }
}

interface Copy extends StagedMessage {
  /** Subject, headers and payload. */
  readonly bytes: Uint8Array;
}

/** The next messages of a part. A batch is valid only during its call, so they are copied. */
class CopyQueue {
  readonly reading: AsyncGenerator<void>;
  copies: Copy[] = [];
  at = 0;

  constructor(read: (take: Take) => AsyncGenerator<void>) {
    this.reading = read((batch) => this.#add(batch));
  }

  /** Returns false at the end of the part. */
  async fill(): Promise<boolean> {
    [this.copies, this.at] = [[], 0];
    while (this.copies.length === 0 && !(await this.reading.next()).done);
    return this.copies.length > 0;
  }

  #add({ kernels, rows, count }: EntryBatch): void {
    const { sequence, timestamp, flags, offset, nameLength, headerLength, payloadLength } = rows;
    const sizeOf = (row: number): number =>
      (nameLength[row] as number) + (headerLength[row] as number) + (payloadLength[row] as number);
    const start = offset[0] as number;
    const all = kernels.bytes.slice(start, (offset[count - 1] as number) + sizeOf(count - 1));
    for (let row = 0; row < count; row++) {
      const at = (offset[row] as number) - start;
      this.copies.push({
        sequence: sequence[row] as number,
        time: timestamp[row] as bigint,
        flags: flags[row] as number,
        nameLength: nameLength[row] as number,
        headerLength: headerLength[row] as number,
        payloadLength: payloadLength[row] as number,
        bytes: all.subarray(at, at + sizeOf(row)),
      });
    }
  }
}

/** After a purge of some subjects, the messages that stayed lie between those that come back. */
async function* interleave(all: readonly CopyQueue[], staged: StagedBatch, kernels: Kernels): AsyncGenerator<void> {
  const next = ({ copies, at }: CopyQueue): Copy => copies[at] as Copy;
  let open: CopyQueue[] = [];
  try {
    for (const queue of all) if (await queue.fill()) open.push(queue);
    while (open.length > 0) {
      const queue = open.reduce((least, one) => (next(one).sequence < next(least).sequence ? one : least));
      const copy = next(queue);
      const at = staged.place(copy.bytes.length);
      kernels.bytes.set(copy.bytes, at);
      staged.add(copy);
      if (++queue.at < queue.copies.length) continue;
      staged.flush();
      yield;
      if (!(await queue.fill())) open = open.filter((one) => one !== queue);
    }
  } finally {
    for (const { reading } of all) await reading.return(undefined);
  }
}

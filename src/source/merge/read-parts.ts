import type { ReadOptions } from "../../archive/read/message-source.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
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
    // A repository can then skip segments. The other criteria may refer to the shifted sequences.
    const bySubject = select.subjects && { select: { subjects: select.subjects } };
    const reading = { ...bySubject, signal, kernels: memory, onRead: count, isProbe };
    return readOnly(part.source, part.sequences, moved, reading);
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

type Column = "sequence" | "timestamp" | "flags" | "offset" | "nameLength" | "headerLength" | "payloadLength";

/** A batch is valid only during its call, so it is copied. An object for each message would double a merge's time. */
interface CopiedBatch extends Pick<EntryBatch["rows"], Column> {
  /** The memory from the first message to the end of the last one. */
  readonly bytes: Uint8Array;
}

function copyBatch({ kernels, rows, count }: EntryBatch): CopiedBatch {
  const columns = {
    sequence: rows.sequence.slice(0, count),
    timestamp: rows.timestamp.slice(0, count),
    flags: rows.flags.slice(0, count),
    offset: rows.offset.slice(0, count),
    nameLength: rows.nameLength.slice(0, count),
    headerLength: rows.headerLength.slice(0, count),
    payloadLength: rows.payloadLength.slice(0, count),
  };
  const end = (columns.offset[count - 1] as number) + sizeOf(columns, count - 1);
  return { ...columns, bytes: kernels.bytes.slice(columns.offset[0], end) };
}

const sizeOf = ({ nameLength, headerLength, payloadLength }: Pick<CopiedBatch, Column>, row: number): number =>
  (nameLength[row] as number) + (headerLength[row] as number) + (payloadLength[row] as number);

/** The next messages of a part. */
class CopyQueue {
  readonly reading: AsyncGenerator<void>;
  readonly #batches: CopiedBatch[] = [];
  #row = 0;

  constructor(read: (take: Take) => AsyncGenerator<void>) {
    this.reading = read((batch) => this.#batches.push(copyBatch(batch)));
  }

  /** The sequence of the next message. The queue must not be empty. */
  get next(): number {
    return (this.#batches[0] as CopiedBatch).sequence[this.#row] as number;
  }

  /** Returns false at the end of the part. */
  async fill(): Promise<boolean> {
    while (this.#batches.length === 0 && !(await this.reading.next()).done);
    return this.#batches.length > 0;
  }

  /** Stages the next message. Returns false if the queue is empty then. */
  moveTo(staged: StagedBatch, kernels: Kernels): boolean {
    const batch = this.#batches[0] as CopiedBatch;
    const row = this.#row++;
    const from = (batch.offset[row] as number) - (batch.offset[0] as number);
    const size = sizeOf(batch, row);
    // This may grow the memory, which replaces `kernels.bytes`.
    const to = staged.place(size);
    kernels.bytes.set(batch.bytes.subarray(from, from + size), to);
    staged.add({
      sequence: batch.sequence[row] as number,
      time: batch.timestamp[row] as bigint,
      flags: batch.flags[row] as number,
      nameLength: batch.nameLength[row] as number,
      headerLength: batch.headerLength[row] as number,
      payloadLength: batch.payloadLength[row] as number,
    });
    if (this.#row < batch.sequence.length) return true;
    this.#row = 0;
    this.#batches.shift();
    return this.#batches.length > 0;
  }
}

/** After a purge of some subjects, the messages that stayed lie between those that come back. */
async function* interleave(all: readonly CopyQueue[], staged: StagedBatch, kernels: Kernels): AsyncGenerator<void> {
  let open: CopyQueue[] = [];
  try {
    for (const queue of all) if (await queue.fill()) open.push(queue);
    while (open.length > 0) {
      const empty = stageUntilEmpty(open, staged, kernels);
      staged.flush();
      yield;
      if (!(await empty.fill())) open = open.filter((queue) => queue !== empty);
    }
  } finally {
    for (const { reading } of all) await reading.return(undefined);
  }
}

/** Stages messages in the order of their sequences until a queue is empty, and returns that queue. */
function stageUntilEmpty(queues: readonly CopyQueue[], staged: StagedBatch, kernels: Kernels): CopyQueue {
  for (;;) {
    let first = queues[0] as CopyQueue;
    for (const queue of queues) if (queue.next < first.next) first = queue;
    if (!first.moveTo(staged, kernels)) return first;
  }
}

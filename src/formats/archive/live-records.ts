import type { BlockIndex } from "../filestore/block-index.ts";
import type { IndexDb } from "../filestore/index-db.ts";
import type { StreamMeta } from "../filestore/meta-inf.ts";
import { EntryRows, type Kernels, RowFlag } from "../kernels/kernels.ts";
import type { RangeCursor } from "../range-cursor.ts";
import type { SequenceRanges } from "../sequence-ranges.ts";
import type { ArchivedConsumer, ArchiveProblem } from "./archive-report.ts";
import { idleV1, type LiveSink, type RecordBatch, type V1Sink } from "./archive-sink.ts";

/** Passes the live messages of a v1 archive on as entries, and everything that the archive has to `evidence`. */
export class LiveRecords implements V1Sink {
  readonly #rows: EntryRows;
  readonly #live: RangeCursor;
  readonly #sink: LiveSink;
  readonly #evidence: V1Sink;
  #more: boolean;
  /** Sequences up to this one were passed on or are to be skipped. */
  #passed = 0;
  #highest = 0;
  /** Time of the last sequence, live or not. */
  lastTime = 0n;

  constructor(kernels: Kernels, live: SequenceRanges, sink: LiveSink, evidence = idleV1) {
    this.#rows = new EntryRows(kernels);
    this.#live = live.cursor();
    this.#more = this.#live.next();
    this.#sink = sink;
    this.#evidence = evidence;
  }

  stream(meta: StreamMeta): void {
    this.#evidence.stream(meta);
    this.#sink.stream?.(meta);
  }

  blockIndex(block: number, index: BlockIndex): void {
    this.#evidence.blockIndex(block, index);
  }

  blockStart(block: number): void {
    this.#evidence.blockStart(block);
  }

  records(batch: RecordBatch): void {
    // Call this first, as records are moved when they become entries.
    this.#evidence.records(batch);
    const count = this.#select(batch);
    if (count > 0) this.#sink.messages({ ...batch, rows: this.#rows, count });
  }

  blockEnd(block: number, bytes: number, lastChecksum: bigint): void {
    this.#evidence.blockEnd(block, bytes, lastChecksum);
  }

  index(index: IndexDb): void {
    this.#evidence.index(index);
  }

  consumer(consumer: ArchivedConsumer): void {
    this.#evidence.consumer(consumer);
    this.#sink.consumer?.(consumer);
  }

  problem(problem: ArchiveProblem): void {
    this.#evidence.problem(problem);
  }

  /** Turns the live records into entries, whose parts are contiguous, and returns their number. */
  #select({ kernels, rows, count }: RecordBatch): number {
    const live = this.#live;
    const { sequence, timestamp, flags, offset, subjectLength, headerLength, payloadLength } = rows;
    const own = this.#rows;
    const to = {
      sequence: own.sequence,
      timestamp: own.timestamp,
      flags: own.flags,
      offset: own.offset,
      nameLength: own.nameLength,
      headerLength: own.headerLength,
      payloadLength: own.payloadLength,
    };
    const { bytes } = kernels;
    let taken = 0;
    for (let row = 0; row < count; row++) {
      const next = sequence[row] as number;
      const flag = flags[row] as number;
      if (next >= this.#highest) {
        this.#highest = next;
        this.lastTime = timestamp[row] as bigint;
      }
      if ((flag & (RowFlag.erased | RowFlag.tombstone)) !== 0 || next <= this.#passed) continue;
      this.#passed = next;
      while (this.#more && live.last < next) this.#more = live.next();
      if (!this.#more || next < live.first) continue;
      const subject = subjectLength[row] as number;
      let at = (offset[row] as number) + 22;
      if ((flag & RowFlag.headers) !== 0) {
        // Records store the length of the headers between subject and headers. It is verified and not needed any more.
        bytes.copyWithin(at + 4, at, at + subject);
        at += 4;
      }
      to.sequence[taken] = next;
      to.timestamp[taken] = timestamp[row] as bigint;
      to.flags[taken] = flag;
      to.offset[taken] = at;
      to.nameLength[taken] = subject;
      to.headerLength[taken] = headerLength[row] as number;
      to.payloadLength[taken] = payloadLength[row] as number;
      taken++;
    }
    return taken;
  }
}

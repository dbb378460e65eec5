import type { BlockIndex } from "../filestore/block-index.ts";
import type { IndexDb } from "../filestore/index-db.ts";
import type { StreamMeta } from "../filestore/meta-inf.ts";
import type { EntryRows, Kernels, RecordRows } from "../kernels/kernels.ts";
import type { StreamStateJson } from "../natsarc/natsarc-json.ts";
import type { ArchivedConsumer, ArchiveProblem } from "./archive-report.ts";

/**
 * Reads the whole archive from its beginning and passes on its bytes in pieces. If `take` returns false, reading ends
 * early.
 */
export type ReadArchive = (
  // biome-ignore lint/suspicious/noConfusingVoidType: most takers return nothing
  take: (bytes: Uint8Array) => boolean | void,
  /** True for the last pass, which writes the result. */
  last?: boolean,
) => void;

const nothing = (): void => {};

/** Sinks that ignore everything, as a base for sinks that need only a part. */
export const idleV1: V1Sink = {
  stream: nothing,
  blockIndex: nothing,
  blockStart: nothing,
  records: nothing,
  blockEnd: nothing,
  index: nothing,
  consumer: nothing,
  problem: nothing,
};

export const idleV2: V2Sink = { state: nothing, messages: nothing, consumer: nothing, problem: nothing };

/** Consecutive records or entries in kernel memory, valid only during the call that passes them. */
export interface Batch<Rows> {
  readonly kernels: Kernels;
  readonly rows: Rows;
  readonly count: number;
  /** Address of the first byte, and its offset in the decoded archive. */
  readonly start: number;
  readonly offset: number;
}

export interface RecordBatch extends Batch<RecordRows> {
  /** The number in `msgs/<block>.blk`. */
  readonly block: number;
}

export type EntryBatch = Batch<EntryRows>;

/** Receives what both formats have in common. */
export interface CommonSink {
  consumer(consumer: ArchivedConsumer): void;
  problem(problem: ArchiveProblem): void;
}

/**
 * Receives a v1 archive in the order of its entries, with every checksum verified. Records include everything in a
 * block: live, deleted and erased messages, and tombstones. Which ones are live is known only at the end.
 */
export interface V1Sink extends CommonSink {
  stream(meta: StreamMeta): void;
  /** `msgs/N.idx`, which comes before its block. */
  blockIndex(block: number, index: BlockIndex): void;
  blockStart(block: number): void;
  records(batch: RecordBatch): void;
  /** `lastChecksum` is 0 for a block without records. */
  blockEnd(block: number, bytes: number, lastChecksum: bigint): void;
  index(index: IndexDb): void;
}

/** Receives a v2 archive in the order of its entries. Sequences ascend. */
export interface V2Sink extends CommonSink {
  state(state: StreamStateJson): void;
  messages(batch: EntryBatch): void;
}

/** Receives the live content of an archive of either format, with messages in ascending order of their sequences. */
export interface LiveSink {
  /** v1 only: the configuration in the archive, before everything else. */
  stream?(meta: StreamMeta): void;
  /** v2 only: the stream's state when the snapshot began, before everything else. */
  state?(state: StreamStateJson): void;
  /**
   * v2: before all messages; v1: after them. If it is absent, consumers are not read: the state of one can take many
   * megabytes.
   */
  consumer?(consumer: ArchivedConsumer): void;
  /** During the call the sink may change and drop rows. */
  messages(batch: EntryBatch): void;
}

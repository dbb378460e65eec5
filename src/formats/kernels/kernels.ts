import type { EntryRows, RecordRows } from "./rows.ts";
import { wasmBase64 } from "./wasm.generated.ts";

export { EntryRows, RecordRows, RowFlag } from "./rows.ts";

/** The functions of kernels/index.ts. */
interface Exports {
  init(): void;
  heapBase(): number;
  s2DecodeBlock(src: number, srcEnd: number, dst: number, dstEnd: number): number;
  s2EncodeBlock(src: number, srcEnd: number, dst: number): number;
  crc32c(at: number, length: number, seed: number): number;
  escapeJson(src: number, end: number, dst: number, forms: number): number;
  escapeStopped(): number;
  highwayKey(at: number): void;
  highway64(at: number, length: number): bigint;
  scanRecords(from: number, end: number, rows: number, verify: number, ...columns: number[]): number;
  scannedRecords(): number;
  recordsStop(): number;
  recordsNeed(): number;
  scanEntries(from: number, end: number, rows: number, ...columns: number[]): number;
  scannedEntries(): number;
  entriesStop(): number;
  entriesNeed(): number;
  scanDeliveries(
    from: number,
    end: number,
    rows: number,
    sid: number,
    due: number,
    through: number,
    ...columns: number[]
  ): number;
  scannedDeliveries(): number;
  deliveriesNeed(): number;
  deliveriesPending(): number;
  buildRecords(
    from: number,
    rows: number,
    out: number,
    outEnd: number,
    last: number,
    maxFill: number,
    ...columns: number[]
  ): number;
  buildEntries(from: number, rows: number, out: number, outEnd: number, ...columns: number[]): number;
  builtEntries(): number;
  buildSkipped(out: number, sequence: number, time: bigint): number;
  countSubjects(
    from: number,
    rows: number,
    offsets: number,
    names: number,
    block: number,
    table: number,
    mask: number,
    room: number,
    arena: number,
    arenaEnd: number,
  ): number;
  moveSubjects(table: number, mask: number, larger: number, largerMask: number): void;
  subjectsCounted(): number;
  subjectsRoom(): number;
  builtRows(): number;
  buildStopped(): number;
}

/**
 * Why a scan stopped. `end`: everything was scanned. `incomplete`: the last record is cut off. `full`: no rows are
 * left. `bad-length`: lengths contradict each other or exceed the limits, or a sequence is 2^53 or more. `bad-hash`: a
 * record's hash is wrong. `closing` (entries only): the next entry has sequence 0.
 */
export type ScanStop = "end" | "incomplete" | "full" | "bad-length" | "bad-hash" | "closing";
const stops: readonly ScanStop[] = ["end", "incomplete", "full", "bad-length", "bad-hash", "closing"];

/** The result of a scan. */
export interface Scan {
  /** Number of rows written, from row 0 on. */
  readonly count: number;
  /** Address after the last complete record. */
  readonly next: number;
  readonly stop: ScanStop;
  /** With `incomplete`: the full size of the record at `next`, as far as its header shows; else 0. */
  readonly need: number;
}
export type RecordScan = Scan;
export type EntryScan = Scan;

/** Number of bytes after every area that kernels may read or overwrite, as short copies move 16 bytes at a time. */
export const slackBytes = 64;

const pageBytes = 65_536;
const compiled: { own?: WebAssembly.Module; shared?: WebAssembly.Module } = {};

/**
 * One instance of the WebAssembly kernels (kernels/) with its own memory of at most 1 GiB. Instances are cheap, as the
 * module is compiled once. Addresses are plain numbers, and memory can only be freed as a whole.
 */
export class Kernels {
  readonly #memory: WebAssembly.Memory;
  readonly #exports: Exports;
  #keyAt: number;
  #top: number;
  #bytes: Uint8Array;
  #view: DataView;

  private constructor(shared: boolean) {
    const kind = shared ? "shared" : "own";
    compiled[kind] ??= new WebAssembly.Module(shared ? withSharedMemory(wasm()) : wasm());
    this.#memory = new WebAssembly.Memory({ initial: 4, maximum: 16_384, shared });
    const instance = new WebAssembly.Instance(compiled[kind], { env: { memory: this.#memory } });
    this.#exports = instance.exports as unknown as Exports;
    this.#bytes = new Uint8Array(this.#memory.buffer);
    this.#view = new DataView(this.#memory.buffer);
    this.#exports.init();
    this.#top = aligned(this.#exports.heapBase());
    this.#keyAt = this.allocate(32);
  }

  /**
   * Creates an instance synchronously. `shared`: its memory is a SharedArrayBuffer that other threads can read. Views
   * from {@link bytes} do not include memory that is added later.
   */
  static create({ shared = false } = {}): Kernels {
    return new Kernels(shared);
  }

  /** The whole memory. Fetch it again after any call that may grow it. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  /** The whole memory as a DataView. */
  get view(): DataView {
    return this.#view;
  }

  /**
   * Frees all allocated memory for the next archive. Nothing allocated before may be used afterwards. If the memory has
   * grown a lot, drop the instance instead: see {@link memoryBytes}.
   */
  reset(): void {
    this.#top = aligned(this.#exports.heapBase());
    this.#keyAt = this.allocate(32);
  }

  /** Size of this instance's memory. */
  get memoryBytes(): number {
    return this.#memory.buffer.byteLength;
  }

  /**
   * Allocates `bytes` bytes with any content, aligned to 64 and followed by {@link slackBytes}. Returns their address.
   * Throws RangeError above 1 GiB.
   */
  allocate(bytes: number): number {
    const at = this.#top;
    this.#raise(aligned(at + bytes + slackBytes));
    return at;
  }

  /**
   * Enlarges the area of `bytes` bytes at `at` to `wanted` bytes and keeps its content. The newest area grows in place;
   * any other is copied, and its old memory is lost.
   */
  enlarge(at: number, bytes: number, wanted: number): number {
    if (this.#top === aligned(at + bytes + slackBytes)) {
      this.#raise(Math.max(this.#top, aligned(at + wanted + slackBytes)));
      return at;
    }
    const to = this.allocate(wanted);
    this.#bytes.copyWithin(to, at, at + bytes);
    return to;
  }

  #raise(top: number): void {
    // Add slack once more, so that reads after the last area stay inside the memory.
    const missing = top + slackBytes - this.#memory.buffer.byteLength;
    if (missing > 0) {
      this.#memory.grow(Math.ceil(missing / pageBytes));
      this.#bytes = new Uint8Array(this.#memory.buffer);
      this.#view = new DataView(this.#memory.buffer);
    }
    this.#top = top;
  }

  /**
   * Decodes the body of one S2 or Snappy block, which must fill [dst, dstEnd) exactly. Returns 0, or a negative number
   * for a corrupt block. Both areas need their slack. Nothing outside them is written, whatever the input.
   */
  s2DecodeBlock(src: number, srcEnd: number, dst: number, dstEnd: number): number {
    return this.#exports.s2DecodeBlock(src, srcEnd, dst, dstEnd);
  }

  /**
   * Encodes one S2 block to `dst`, which needs n + n / 6 + 96 bytes. Returns the size, or 0 if compression saves too
   * little.
   */
  s2EncodeBlock(src: number, srcEnd: number, dst: number): number {
    return this.#exports.s2EncodeBlock(src, srcEnd, dst);
  }

  /** Returns the unmasked, unsigned CRC-32C. `seed` is the CRC of the data before. */
  crc32c(at: number, length: number, seed = 0): number {
    return this.#exports.crc32c(at, length, seed) >>> 0;
  }

  /**
   * Escapes [src, end) for a JSON string, up to the first byte that has no entry in `forms` (see kernels/json-escape.ts).
   * Returns the end of the output, which needs its slack.
   */
  escapeJson(src: number, end: number, dst: number, forms: number): number {
    return this.#exports.escapeJson(src, end, dst, forms);
  }

  /** The first byte that the last {@link escapeJson} did not write. */
  get escapeStop(): number {
    return this.#exports.escapeStopped();
  }

  /** Sets the key of {@link highway64} and {@link scanRecords}: 32 bytes. */
  setHighwayKey(key: Uint8Array): void {
    if (key.length !== 32) throw new RangeError(`expected a 32-byte HighwayHash key but found ${key.length} bytes`);
    this.#bytes.set(key, this.#keyAt);
    this.#exports.highwayKey(this.#keyAt);
  }

  /** Returns the HighwayHash-64 with the current key. It is stored as a little-endian u64. */
  highway64(at: number, length: number): bigint {
    return BigInt.asUintN(64, this.#exports.highway64(at, length));
  }

  /**
   * Scans file store records from `at` to `end`, as long as they are complete and valid and rows are left. Checks each
   * hash with the current key, unless `verify` is false. Source: nats-server server/filestore.go.
   */
  scanRecords(at: number, end: number, rows: RecordRows, verify: boolean): RecordScan {
    const exports = this.#exports;
    const next = exports.scanRecords(at, end, rows.capacity, verify ? 1 : 0, ...rows.addresses) >>> 0;
    return scan(exports.scannedRecords(), next, exports.recordsStop(), exports.recordsNeed());
  }

  /** Scans message entries of a NATSARC1 archive in the same way. Source: nats-server server/archive/archive.go. */
  scanEntries(at: number, end: number, rows: EntryRows): EntryScan {
    const exports = this.#exports;
    const next = exports.scanEntries(at, end, rows.capacity, ...rows.addresses) >>> 0;
    return scan(exports.scannedEntries(), next, exports.entriesStop(), exports.entriesNeed());
  }

  /**
   * Scans complete deliveries of one consumer to subscription `sid`, from delivery `due` up to message `through`. Stops
   * at anything else. Moves each subject in front of its message's headers.
   */
  scanDeliveries(at: number, end: number, rows: EntryRows, { sid, due, through }: Deliveries): DeliveryScan {
    const exports = this.#exports;
    const next = exports.scanDeliveries(at, end, rows.capacity, sid, due, through, ...rows.addresses) >>> 0;
    const count = exports.scannedDeliveries();
    const need = exports.deliveriesNeed() >>> 0;
    return { count, next, need, pending: exports.deliveriesPending() };
  }

  /**
   * Builds file store records at `out` from the rows `from` to `count`, hashed with the current key, until `outEnd`. Up
   * to `maxFill` missing sequences after `last` (0 if there is none) are filled with records that mark them as skipped.
   * Source: nats-server server/filestore.go (`writeMsgRecordLocked`, `SkipMsg`).
   */
  buildRecords(
    rows: EntryRows,
    from: number,
    count: number,
    target: Area & { readonly last: number; readonly maxFill: number },
  ): RecordBuild {
    const exports = this.#exports;
    const { out, outEnd, last, maxFill } = target;
    const next = exports.buildRecords(from, count, out, outEnd, last, maxFill, ...rows.addresses) >>> 0;
    const stop = (["end", "full", "gap"] as const)[exports.buildStopped()] ?? "end";
    return { count: exports.builtRows(), next, stop };
  }

  /**
   * Builds message entries of a NATSARC1 archive at `out` from the rows `from` to `count`, as long as they fit before
   * `outEnd` with 50 bytes to spare for each. Source: nats-server server/archive/archive.go.
   */
  buildEntries(rows: EntryRows, from: number, count: number, target: Area): EntryBuild {
    const exports = this.#exports;
    const next = exports.buildEntries(from, count, target.out, target.outEnd, ...rows.addresses) >>> 0;
    return { count: exports.builtEntries(), next };
  }

  /**
   * Counts the subjects of the rows `from` to `count`, which are in `block`, until the table or the arena is full.
   * kernels/subject-count.ts describes the table's slots.
   */
  countSubjects(rows: EntryRows, from: number, count: number, block: number, table: SubjectSlots): SubjectCount {
    const exports = this.#exports;
    const { at, slots, room, arena, arenaEnd } = table;
    const offsets = rows.addresses[3] as number;
    const names = rows.addresses[4] as number;
    const next = exports.countSubjects(from, count, offsets, names, block, at, slots - 1, room, arena, arenaEnd) >>> 0;
    return { count: exports.subjectsCounted(), room: exports.subjectsRoom(), arena: next };
  }

  /** Copies the slots of a table to a larger, zeroed one. */
  moveSubjects(from: { at: number; slots: number }, to: { at: number; slots: number }): void {
    this.#exports.moveSubjects(from.at, from.slots - 1, to.at, to.slots - 1);
  }

  /** Builds a record that marks `sequence` as skipped, and returns the address after its 30 bytes. */
  buildSkipped(out: number, sequence: number, time: bigint): number {
    return this.#exports.buildSkipped(out, sequence, time) >>> 0;
  }
}

/** Which deliveries to scan. */
export interface Deliveries {
  readonly sid: number;
  readonly due: number;
  readonly through: number;
}

export interface DeliveryScan extends Pick<Scan, "count" | "next" | "need"> {
  /** Messages that the consumer has left after the last row. */
  readonly pending: number;
}

/** The memory area for the output. */
export interface Area {
  readonly out: number;
  readonly outEnd: number;
}

/** A table of subjects, and the memory for new ones. */
export interface SubjectSlots {
  readonly at: number;
  /** A power of two. */
  readonly slots: number;
  /** Number of slots that may still be used. */
  readonly room: number;
  readonly arena: number;
  readonly arenaEnd: number;
}

/** The result of counting subjects. */
export interface SubjectCount {
  /** Rows counted. */
  readonly count: number;
  readonly room: number;
  readonly arena: number;
}

/** The result of building entries. */
export interface EntryBuild {
  /** Rows taken. */
  readonly count: number;
  /** Address after the last entry. */
  readonly next: number;
}

/** The result of building records. */
export interface RecordBuild {
  /** Rows taken. */
  readonly count: number;
  /** Address after the last record. */
  readonly next: number;
  /**
   * `full`: the next record does not fit. `gap`: too many sequences are missing before it, so it belongs in a new
   * block.
   */
  readonly stop: "end" | "full" | "gap";
}

function scan(count: number, next: number, stop: number, need: number): Scan {
  return { count, next, stop: stops[stop] as ScanStop, need: need >>> 0 };
}

function aligned(address: number): number {
  return Math.ceil(address / 64) * 64;
}

/** Returns the module for shared memory, which the flags of its memory import must declare. */
function withSharedMemory(module: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  // Import "env" "memory", of kind memory, with a maximum. Source: WebAssembly core specification, binary format of
  // imports.
  const unshared = [3, ...new TextEncoder().encode("env"), 6, ...new TextEncoder().encode("memory"), 2, 1];
  const at = module.findIndex((_, start) => unshared.every((byte, index) => module[start + index] === byte));
  if (at < 0) throw new Error("the WebAssembly module has no memory import");
  module[at + unshared.length - 1] = 3;
  return module;
}

const wasm = (): Uint8Array<ArrayBuffer> => Uint8Array.fromBase64(wasmBase64);

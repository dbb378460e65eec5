/**
 * The worker that reads an archive from its file while the file is still being written, and decodes and hashes it, or
 * only hashes it. Shared memory tells it how many bytes the file has.
 */
import { createHash } from "node:crypto";
import { closeSync, openSync, readSync } from "node:fs";
import { ArchiveInspector, type InspectOptions } from "../../formats/archive/archive-inspector.ts";
import { skipMessages } from "../../formats/archive/archive-outline.ts";
import { idleV1, idleV2 } from "../../formats/archive/archive-sink.ts";
import { ArchiveWalk } from "../../formats/archive/archive-walk.ts";
import type { Kernels } from "../../formats/kernels/kernels.ts";
import { fileSystemError } from "../../system/files/file-system-error.ts";
import { serveOrders } from "../../system/workers/worker-task.ts";
import { taskKernels } from "../task-kernels.ts";
import { type CheckAnswer, type CheckShared, Count, consumerColumns, Flag, packReport } from "./check-protocol.ts";

export interface CheckOrder {
  readonly path: string;
  readonly shared: CheckShared;
  /** Undefined: only hash the file. */
  readonly options: InspectOptions | undefined;
  readonly hashes: boolean;
}

const buffer = new Uint8Array(1024 * 1024);

function check({ path, shared, options, hashes }: CheckOrder): CheckAnswer {
  const counters = new BigInt64Array(shared.counters);
  const flags = new Int32Array(shared.flags);
  const setCounter = (count: number, value: number): void => void Atomics.store(counters, count, BigInt(value));
  const hash = hashes ? createHash("sha256") : undefined;
  const file = openSync(path, "r");
  const inspector = options && new ArchiveInspector(options, taskKernels());
  const hopping = options ? undefined : new HoppingWalk(file, taskKernels());
  let position = 0;
  try {
    for (;;) {
      // Read the state before the size. Otherwise the last write could be missed between the two loads.
      const state = Atomics.load(flags, Flag.state);
      const lastTick = Atomics.load(flags, Flag.ticks);
      const written = Number(Atomics.load(counters, Count.written));
      if (state === Flag.cancelled) return { kind: "cancelled" };
      if (position < written) {
        const length = readSync(file, buffer, 0, Math.min(buffer.length, written - position), position);
        if (length === 0) throw new Error(`unexpected end of file at byte ${position} (${written} bytes were written)`);
        const bytes = buffer.subarray(0, length);
        hash?.update(bytes);
        position += length;
        setCounter(Count.readBack, position);
        if (inspector) {
          inspector.push(bytes);
          setCounter(Count.decoded, inspector.decodedBytes);
          setCounter(Count.messages, inspector.messages);
        }
        // A restore may send these bytes already, because a server commits nothing before the archive's end.
        const beforeEnd = inspector ? !inspector.complete && position : hopping?.advance(position);
        if (beforeEnd) setCounter(Count.beforeEnd, beforeEnd);
      } else if (state === Flag.ended) {
        const report = inspector && packReport(inspector.end());
        return { kind: "report", report, sha256: hash?.digest("hex") ?? "", bytes: position };
      } else {
        Atomics.wait(flags, Flag.ticks, lastTick, 500);
      }
    }
  } finally {
    closeSync(file);
  }
}

serveOrders((order: CheckOrder) => {
  try {
    return check(order);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    throw fileSystemError(`cannot read ${order.path}`, error);
  }
}, consumerColumns);

/**
 * Finds the end of a v1 archive while its file is being hashed. It only reads the headers and skips the messages, which
 * costs almost nothing.
 */
class HoppingWalk {
  readonly #file: number;
  readonly #walk: ArchiveWalk;
  /** Buffer for one chunk, reused to spare the garbage collector. */
  #chunk = new Uint8Array(1024 * 1024);
  #at = 0;
  #lost = false;

  /** `file`: open for reading. */
  constructor(file: number, kernels: Kernels) {
    this.#file = file;
    this.#walk = new ArchiveWalk({ v1: () => idleV1, v2: () => idleV2 }, kernels, { readRecords: false });
  }

  /**
   * Continues up to `until`. Returns the position before the end; undefined once the archive has ended or is damaged.
   */
  advance(until: number): number | undefined {
    if (this.#lost) return undefined;
    const read = (at: number, length: number): Uint8Array => {
      if (length > this.#chunk.length) this.#chunk = new Uint8Array(length);
      const bytes = this.#chunk.subarray(0, length);
      if (readSync(this.#file, bytes, 0, length, at) !== length)
        throw new Error("the file was truncated while it was being read");
      return bytes;
    };
    try {
      this.#at = skipMessages({ size: until, read }, this.#walk, this.#at, until);
    } catch {
      // Ignore the damage: the hash will differ too.
      this.#lost = true;
    }
    this.#lost ||= this.#walk.complete;
    return this.#lost ? undefined : this.#at;
  }
}

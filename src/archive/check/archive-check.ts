import { RelightError } from "../../errors.ts";
import type { ArchiveReport, InspectOptions } from "../../formats/archive/archive-inspector.ts";
import { WorkerPool } from "../../system/workers/worker-pool.ts";
import { type TaskError, thrownBy } from "../../system/workers/worker-task.ts";
import { type CheckAnswer, type CheckShared, Count, Flag, unpackReport } from "./check-protocol.ts";
import type { CheckOrder } from "./check-worker.ts";

const pool = new WorkerPool<CheckOrder, CheckAnswer>(import.meta.url, "./check-worker", {
  // Most memory is in WebAssembly and typed arrays, so a small young generation is enough.
  resourceLimits: { maxYoungGenerationSizeMb: 3, maxOldGenerationSizeMb: 512 },
});

export interface CheckedArchive {
  readonly report: ArchiveReport;
  /** Hash of the file as it was read back, in lower-case hex. Empty if it was not requested. */
  readonly sha256: string;
  readonly bytes: number;
}

/** A check of a file that is still being written. */
export type RunningCheck = Pick<
  ArchiveCheck,
  "available" | "cancel" | "decodedBytes" | "failed" | "finish" | "messages"
>;

/**
 * Verifies an archive in a worker, while its file is still being written.
 *
 * The file is the buffer between the network and the check. So a slow check never delays acknowledgements, memory use
 * stays flat, and the check reads the same file as a later restore.
 */
export class ArchiveCheck {
  readonly #counters: BigInt64Array;
  readonly #flags: Int32Array;
  readonly #answer: Promise<CheckAnswer | TaskError>;
  #failed = false;

  private constructor(path: string, options: InspectOptions | undefined, hashes: boolean) {
    const shared: CheckShared = {
      counters: new SharedArrayBuffer(Count.size * 8),
      flags: new SharedArrayBuffer(2 * 4),
    };
    this.#counters = new BigInt64Array(shared.counters);
    this.#flags = new Int32Array(shared.flags);
    this.#answer = pool.run({ path, shared, options, hashes });
    this.#answer.then((answer) => {
      this.#failed = answer.kind === "error";
    });
  }

  /** Gets a worker ready for a check that will be started soon. */
  static prepare(): void {
    pool.warm();
  }

  /**
   * Starts the check. The file must exist. `hashes`: false if the SHA-256 is not needed; it is slow on some machines.
   */
  static start(path: string, options: InspectOptions = {}, { hashes = true } = {}): ArchiveCheck {
    return new ArchiveCheck(path, options, hashes);
  }

  /** Only hashes a file of `bytes` bytes, whose content was verified before. Get the result with {@link hashed}. */
  static hash(path: string, bytes: number): ArchiveCheck {
    const check = new ArchiveCheck(path, undefined, true);
    check.available(bytes);
    return check;
  }

  /** True once the check has found damage, so that receiving the rest makes no sense. */
  get failed(): boolean {
    return this.#failed;
  }

  get decodedBytes(): number {
    return Number(Atomics.load(this.#counters, Count.decoded));
  }

  /** Bytes of the file that the check has read. */
  get encodedBytes(): number {
    return Number(Atomics.load(this.#counters, Count.readBack));
  }

  /** Bytes before the end of a v1 archive. They may be sent to a server before the check is done. */
  get bytesBeforeEnd(): number {
    return Number(Atomics.load(this.#counters, Count.beforeEnd));
  }

  get messages(): number {
    return Number(Atomics.load(this.#counters, Count.messages));
  }

  /** Tells the worker that the file now has `bytes` bytes. */
  available(bytes: number): void {
    Atomics.store(this.#counters, Count.written, BigInt(bytes));
    this.#tick();
  }

  /** The file is complete: waits for the verdict. Throws ARCHIVE_DAMAGED, SNAPSHOT_INCOMPLETE. */
  async finish(): Promise<CheckedArchive> {
    const { report, ...file } = await this.#end();
    if (!report) throw new RelightError("INTERNAL", "the archive was hashed but not inspected");
    return { ...file, report: unpackReport(report) };
  }

  /** The SHA-256 of the whole file. */
  async hashed(): Promise<string> {
    return (await this.#end()).sha256;
  }

  async #end(): Promise<Extract<CheckAnswer, { readonly kind: "report" }>> {
    Atomics.store(this.#flags, Flag.state, Flag.ended);
    this.#tick();
    const answer = await this.#answer;
    switch (answer.kind) {
      case "report":
        return answer;
      case "cancelled":
        throw new RelightError("CANCELLED", "archive verification was cancelled");
      case "error":
        throw thrownBy(answer);
    }
  }

  /** Ends the check without a verdict. */
  async cancel(): Promise<void> {
    Atomics.store(this.#flags, Flag.state, Flag.cancelled);
    this.#tick();
    await this.#answer;
  }

  #tick(): void {
    Atomics.add(this.#flags, Flag.ticks, 1);
    Atomics.notify(this.#flags, Flag.ticks);
  }
}

import { readSync } from "node:fs";
import { skipMessages } from "../../formats/archive/archive-outline.ts";
import { ArchiveWalk } from "../../formats/archive/archive-walk.ts";
import { idleV1, idleV2 } from "../../formats/archive/idle-sinks.ts";
import type { Kernels } from "../../formats/kernels/kernels.ts";

/**
 * Finds the end of a v1 archive while its file is being hashed. It only reads the headers and skips the messages, which
 * costs almost nothing.
 */
export class HoppingWalk {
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
      if (readSync(this.#file, bytes, 0, length, at) !== length) throw new Error("the file became shorter");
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

import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { Kernels } from "../../formats/kernels/kernels.ts";
import { BuildArea } from "../../repository/snapshots/build-area.ts";
import { freeMemory } from "../../system/free-memory.ts";

/** All streams share these: memory for each of hundreds would add up. */
const areas = new WeakMap<Kernels, BuildArea>();
const nothing = new Uint8Array();

/** Collects messages in the form of a segment. It has one buffer, because one for each message keeps V8's collector busy. */
export class EntryStore {
  #memory: Uint8Array = nothing;
  bytes = 0;

  /** Appends the messages of a batch from a row on, and returns their size. */
  add({ kernels, rows, count }: EntryBatch, from: number): number {
    const area = areas.get(kernels) ?? new BuildArea(kernels);
    areas.set(kernels, area);
    const size = area.build(rows, from, count);
    if (this.bytes + size > this.#memory.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(this.bytes + size, 2 * this.#memory.length));
      larger.set(this.entries);
      freeMemory(this.#memory);
      this.#memory = larger;
    }
    this.#memory.set(area.takeView(), this.bytes);
    this.bytes += size;
    return size;
  }

  /** Valid until the next `add`. */
  get entries(): Uint8Array {
    return this.#memory.subarray(0, this.bytes);
  }

  /** Empties it. The result is the caller's own. */
  take(): Uint8Array {
    const { entries } = this;
    [this.#memory, this.bytes] = [nothing, 0];
    return entries;
  }
}

import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { type Deliveries, EntryRows, Kernels } from "../../formats/kernels/kernels.ts";

/** Takes the messages of an ordered consumer out of what a connection receives, many at a time. */
export class DeliveryScanner {
  readonly #kernels = Kernels.create();
  readonly #rows = new EntryRows(this.#kernels, 4096);
  #at = 0;
  #capacity = 0;
  #need = 0;

  /**
   * Returns how many bytes it consumed. `wanted` is called before each batch. `take` receives the batch, which is valid
   * only during the call, and the number of messages that the consumer has left.
   */
  scan(bytes: Uint8Array, wanted: () => Deliveries, take: (batch: EntryBatch, pending: number) => void): number {
    // A large message arrives in many parts: do not copy it for each of them.
    if (bytes.length < this.#need) return 0;
    if (bytes.length > this.#capacity) {
      const capacity = Math.max(bytes.length, 2 * this.#capacity);
      this.#at = this.#kernels.enlarge(this.#at, 0, capacity);
      this.#capacity = capacity;
    }
    this.#kernels.bytes.set(bytes, this.#at);
    const end = this.#at + bytes.length;
    let at = this.#at;
    for (;;) {
      const { count, next, need, pending } = this.#kernels.scanDeliveries(at, end, this.#rows, wanted());
      this.#need = need;
      if (count === 0) return next - this.#at;
      at = next;
      take({ kernels: this.#kernels, rows: this.#rows, count, start: this.#at, offset: 0 }, pending);
    }
  }
}

import type { AckWatermark } from "./ack-watermark.ts";

/** The changes of one chain that record acknowledgements which the {@link AckWatermark} has not passed. */
export class UncoveredAcks {
  readonly #watermark: Pick<AckWatermark, "time" | "expect">;
  /** Oldest first, as of the chain's last state. */
  #changes: { readonly number: number; readonly seenAt: number }[] = [];

  constructor(watermark: Pick<AckWatermark, "time" | "expect">) {
    this.#watermark = watermark;
  }

  get isEmpty(): boolean {
    return this.#changes.length === 0;
  }

  /** Whether some are covered by now, and the log does not say so yet. */
  get hasNews(): boolean {
    const [oldest] = this.#changes;
    return oldest !== undefined && oldest.seenAt <= this.#watermark.time;
  }

  /** `seenAt`: after the server has reported the acknowledgements, by the monotonic clock. */
  add(number: number, seenAt: number): void {
    this.#changes.push({ number, seenAt });
    this.#watermark.expect(seenAt);
  }

  /** Returns `uncoveredFrom` for the next state, which the caller must add to the log. */
  write(): number | undefined {
    this.#changes = this.#changes.filter(({ seenAt }) => seenAt > this.#watermark.time);
    return this.#changes[0]?.number;
  }
}

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { clockMs } from "./clock-ms.ts";
import type { PublisherData } from "./publisher.ts";

/** A figure counts only if the machine has carried the load. */
export const isReached = (perSecond: number, rate: number): boolean => perSecond >= 0.95 * rate;

const maxMessages = 2 ** 24;

/**
 * Publishes messages of 0.5 KB to the subjects "S0", "S1" and so on in turn. It has its own thread, so that nothing in
 * the benchmark delays it.
 */
export class Load implements AsyncDisposable {
  readonly #worker: Worker;
  readonly #streams: number;
  readonly #counts = new Int32Array(new SharedArrayBuffer(4));
  /** For each message, when it was sent and when it was acknowledged, by `clockMs`. 0: not yet. */
  readonly #sent = new Float64Array(new SharedArrayBuffer(8 * maxMessages));
  readonly #acknowledged = new Float64Array(new SharedArrayBuffer(8 * maxMessages));
  #since = { index: 0, at: 0 };

  private constructor(port: number, streams: number) {
    const workerData: PublisherData = {
      port,
      streams,
      counts: this.#counts,
      sent: this.#sent,
      acknowledged: this.#acknowledged,
    };
    this.#streams = streams;
    this.#worker = new Worker(new URL("./publisher.ts", import.meta.url), { workerData });
  }

  static async connect(port: number, streams: number): Promise<Load> {
    const load = new Load(port, streams);
    await once(load.#worker, "message");
    return load;
  }

  /** Infinity: as fast as they are acknowledged. The figures below count from this call. */
  publish(perSecond: number): void {
    this.#since = { index: this.#count, at: clockMs() };
    this.#worker.postMessage(perSecond);
  }

  get #count(): number {
    return Atomics.load(this.#counts, 0);
  }

  /** The acknowledgements in a second. */
  get perSecond(): number {
    const { index, at } = this.#since;
    const seconds = (clockMs() - at) / 1_000;
    return Math.round(this.#acknowledged.subarray(index, this.#count).filter(Boolean).length / seconds);
  }

  /** `shares`: 0.5 for the median. */
  latenciesMs(shares: readonly number[]): readonly number[] {
    const { index } = this.#since;
    const all = this.#acknowledged
      .subarray(index, this.#count)
      .map((at, offset) => at - (this.#sent[index + offset] as number))
      .filter((ms) => ms >= 0)
      .sort();
    return shares.map((share) => all[Math.floor(share * (all.length - 1))] ?? Number.NaN);
  }

  /** For how long the first message after `sequence` of a stream had been acknowledged at a time. */
  lostMs(stream: number, sequence: number, at: number): number {
    return Math.max(0, at - (this.#acknowledged[sequence * this.#streams + stream] || at));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate();
  }
}

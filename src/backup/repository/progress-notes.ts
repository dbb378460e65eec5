import type { Run } from "../../repository/runs/run.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { Clock } from "../../system/clock.ts";
import { type Context, clockOf } from "../../system/context.ts";

/** A checkpoint is written after this many bytes, or after this share of all bytes. */
const leastStep = 2 * 1024 * 1024;
const stepShare = 0.025;
/** The minimum time between checkpoints. Each costs a tenth of a second, and short work is cheap to repeat. */
const leastMs = 2_000;
/** Reading may run this many steps ahead of the checkpoint, so a killed run loses about 10 % at most. */
const stepsAhead = 2;

/** Reports the bytes read from all streams, and the estimated total. */
export type ReadListener = (done: number, total: number) => void;

export interface ProgressOptions extends Context {
  readonly onRead?: ReadListener | undefined;
  /** The minimum time between checkpoints, in milliseconds. Default: 2,000. */
  readonly noteEveryMs?: number | undefined;
  /** Makes the run a background job: it reads on only when this has resolved, and holds less in memory. */
  readonly giveWay?: (() => Promise<unknown>) | undefined;
}

/** Writes checkpoints of a run, so that the next run can resume if this one is killed. */
export class ProgressNotes {
  readonly #run: Run;
  readonly #entries: StreamEntry[] = [];
  readonly #parts = new Map<string, () => StreamRecord | undefined>();
  #expected = 0;
  #bytes = 0;
  #read = 0;
  readonly #onRead: ReadListener | undefined;
  readonly #giveWay: ProgressOptions["giveWay"];
  #writing: Promise<void> | undefined;
  readonly #everyMs: number;
  readonly #clock: Clock;
  #written: number;

  constructor(run: Run, { onRead, giveWay, noteEveryMs = leastMs, clock }: ProgressOptions) {
    this.#clock = clockOf({ clock });
    this.#written = this.#clock.monotonic();
    this.#run = run;
    this.#onRead = onRead;
    this.#giveWay = giveWay;
    if (giveWay) for (const writer of [run.messages, run.survivors]) writer.isLean = true;
    this.#everyMs = noteEveryMs;
  }

  /** Adds to the estimated number of bytes to read. */
  expect(bytes: number): void {
    this.#expected += bytes;
  }

  /** Counts bytes that were read. */
  read(bytes: number): void {
    this.#read += bytes;
    this.#onRead?.(this.#read, Math.max(this.#read, this.#expected));
  }

  get #stepBytes(): number {
    return Math.max(leastStep, this.#expected * stepShare);
  }

  /** Registers a stream that is being stored. `part` returns the part stored so far. */
  begin(stream: Pick<StreamEntry, "account" | "stream">, part: () => StreamRecord | undefined): void {
    this.#parts.set(keyOf(stream), part);
  }

  finish(entry: StreamEntry): void {
    this.#parts.delete(keyOf(entry));
    this.#entries.push(entry);
  }

  stored(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes < this.#stepBytes || this.#writing || this.#clock.monotonic() - this.#written < this.#everyMs)
      return;
    this.#bytes = 0;
    const parts = [...this.#parts.values()].flatMap((part) => part() ?? []);
    this.#writing = this.#run
      .note({ entries: [...this.#entries], parts })
      // If the store is failing, writing the messages ends the run.
      .catch(() => {})
      .finally(() => {
        this.#writing = undefined;
        this.#written = this.#clock.monotonic();
      });
  }

  /** Resolves when the last checkpoint is recent enough to read on. */
  async room(): Promise<void> {
    while (this.#writing && this.#bytes > stepsAhead * this.#stepBytes) await this.#writing;
    await this.#giveWay?.();
  }

  /** Resolves when nothing is being written. */
  async settled(): Promise<void> {
    await this.#writing;
  }
}

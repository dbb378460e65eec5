import type { Run } from "../../repository/runs/run.ts";
import type { RunProgress } from "../../repository/runs/run-progress.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { Clock } from "../../system/clock.ts";
import { type Context, clockOf } from "../../system/context.ts";

/** A checkpoint is written after this many bytes, or after this share of all bytes. */
const minStepBytes = 2 * 1024 * 1024;
const stepShare = 0.025;
/** The minimum time between checkpoints. Each costs a tenth of a second, and short work is cheap to repeat. */
const minIntervalMs = 2_000;
/** Reading may run this many steps ahead of the checkpoint, so a killed run loses about 10 % at most. */
const stepsAhead = 2;
/** A run that has stored less than this leaves no checkpoint at its end. */
const minCheckpointBytes = 1024 * 1024;
/** How long a cancelled run waits for its last checkpoint. The agent has 10 s to end. */
const afterCancelMs = 4_000;

type Named = Pick<StreamEntry, "account" | "stream">;

/** Reports the bytes read from all streams, and the estimated total. */
export type ReadListener = (done: number, total: number) => void;

export interface ProgressOptions extends Context {
  readonly onRead?: ReadListener | undefined;
  /** The minimum time between checkpoints, in milliseconds. Default: 2,000. */
  readonly noteEveryMs?: number | undefined;
  /** Makes the run a background job: it awaits this before it reads more, and uses low-memory writers (`isLean`). */
  readonly giveWay?: (() => Promise<unknown>) | undefined;
}

/** Writes checkpoints while a run goes on and at its end, so that the next run can resume. */
export class ProgressNotes {
  readonly #run: Run;
  readonly #completedEntries: StreamEntry[] = [];
  /** For each unfinished stream, a function that returns a record of what is stored so far. */
  readonly #parts = new Map<string, () => StreamRecord | undefined>();
  #expectedBytes = 0;
  #bytesSinceCheckpoint = 0;
  #storedBytes = 0;
  #hasEnded = false;
  readonly #segmentWrites = new Set<Promise<unknown>>();
  readonly #signal: AbortSignal | undefined;
  readonly #isSameSite: () => boolean;
  #readBytes = 0;
  readonly #onRead: ReadListener | undefined;
  readonly #giveWay: ProgressOptions["giveWay"];
  #checkpointWrite: Promise<void> | undefined;
  readonly #everyMs: number;
  readonly #clock: Clock;
  #lastCheckpointAt: number;

  /** `isSameSite`: whether the servers are still known to be those of the site. */
  constructor(
    run: Run,
    { onRead, giveWay, noteEveryMs = minIntervalMs, clock, signal }: ProgressOptions,
    isSameSite: () => boolean,
  ) {
    this.#signal = signal;
    this.#isSameSite = isSameSite;
    this.#clock = clockOf({ clock });
    this.#lastCheckpointAt = this.#clock.monotonic();
    this.#run = run;
    this.#onRead = onRead;
    this.#giveWay = giveWay;
    if (giveWay) for (const writer of [run.messages, run.survivors]) writer.isLean = true;
    this.#everyMs = noteEveryMs;
  }

  /** Adds to the estimated number of bytes to read. */
  expect(bytes: number): void {
    this.#expectedBytes += bytes;
  }

  /** Counts bytes that were read. */
  read(bytes: number): void {
    this.#readBytes += bytes;
    this.#onRead?.(this.#readBytes, Math.max(this.#readBytes, this.#expectedBytes));
  }

  get #stepBytes(): number {
    return Math.max(minStepBytes, this.#expectedBytes * stepShare);
  }

  /** The longest part of a stream that this run has stored. */
  partOf(stream: Named): StreamRecord | undefined {
    return this.#parts.get(keyOf(stream))?.();
  }

  /** Registers an attempt to store a stream. `part` returns the part stored so far. */
  begin(stream: Named, part: () => StreamRecord | undefined): void {
    const earlier = this.partOf(stream);
    this.#parts.set(keyOf(stream), () => {
      const current = part();
      return (current?.through ?? 0) >= (earlier?.through ?? 0) ? current : earlier;
    });
  }

  /**
   * Marks a stream as complete. The next run adopts a complete entry without checking it. So the stream stays a partial
   * checkpoint if it has findings that would be lost, or if it may have been read from another site.
   */
  finish(entry: StreamEntry, hasFindings: boolean): void {
    if (hasFindings || !this.#isSameSite()) {
      // An empty attempt freezes the part that is stored so far.
      this.begin(entry, () => undefined);
      return;
    }
    this.#parts.delete(keyOf(entry));
    this.#completedEntries.push(entry);
  }

  get #progress(): RunProgress {
    return { entries: [...this.#completedEntries], parts: [...this.#parts.values()].flatMap((part) => part() ?? []) };
  }

  /** The last checkpoint waits for this segment, because it has been read already. The promise must not reject. */
  storing(segment: Promise<unknown>): void {
    this.#segmentWrites.add(segment);
    void segment.then(() => this.#segmentWrites.delete(segment));
  }

  /** Counts bytes that were stored, and starts a checkpoint in the background if one is due. */
  stored(bytes: number): void {
    this.#bytesSinceCheckpoint += bytes;
    this.#storedBytes += bytes;
    const isDue =
      this.#bytesSinceCheckpoint >= this.#stepBytes &&
      this.#clock.monotonic() - this.#lastCheckpointAt >= this.#everyMs;
    if (!isDue || this.#checkpointWrite || this.#hasEnded) return;
    this.#bytesSinceCheckpoint = 0;
    this.#checkpointWrite = this.#run
      .note(this.#progress)
      // If the store is failing, writing the messages ends the run.
      .catch(() => {})
      .finally(() => {
        this.#checkpointWrite = undefined;
        this.#lastCheckpointAt = this.#clock.monotonic();
      });
  }

  /** Resolves when the last checkpoint is recent enough to read on. */
  async room(): Promise<void> {
    while (this.#checkpointWrite && this.#bytesSinceCheckpoint > stepsAhead * this.#stepBytes)
      await this.#checkpointWrite;
    await this.#giveWay?.();
  }

  /** Resolves when nothing is being written. */
  async settled(): Promise<void> {
    await this.#checkpointWrite;
  }

  /** Ends the run, with a last checkpoint of what it has not committed. Never rejects. */
  async end(): Promise<void> {
    this.#hasEnded = true;
    const last = Promise.all(this.#segmentWrites).then(() =>
      this.#storedBytes < minCheckpointBytes ? undefined : this.#progress,
    );
    const ended = new AbortController();
    const ending = this.#run.end(last).finally(() => ended.abort());
    // A cancelled run waits for the checkpoint too, but only up to a timeout.
    if (this.#signal?.aborted) await this.#clock.sleep(afterCancelMs, ended.signal);
    else await ending;
  }
}

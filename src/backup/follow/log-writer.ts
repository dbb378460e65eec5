import { asRelightError, RelightError } from "../../errors.ts";
import type { Change } from "../../repository/log/change.ts";
import { logName } from "../../repository/log/log-names.ts";
import { type LogSegment, putLog, sealLog } from "../../repository/log/log-object.ts";
import { compressNow } from "../../repository/packs/compress-now.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { randomPart, type Shard } from "../../repository/snapshots/shard.ts";
import { clockOf, type EndlessContext } from "../../system/context.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { freeMemory } from "../../system/free-memory.ts";
import { sum } from "../../system/sum.ts";
import { shortNameList, timeText } from "../../text/text.ts";
import { ReadingTurns } from "./reading-turns.ts";

/** A flush starts at this size. It must be below `pauseBytes`, or paused readers could wait forever. */
const flushBytes = 16 * 1024 * 1024;
/** Readers pause at this size. */
const pauseBytes = 24 * 1024 * 1024;
/** Servers keep sending until they notice a pause. At this size, readers drop messages and read them again later. */
const dropBytes = 40 * 1024 * 1024;
/** The estimated memory of one change or consumer. */
const entryBytes = 1024;
const firstBackoffMs = 100;
const maxBackoffMs = 5_000;
/** A hanging upload is reported after this time, because a store's client retries for minutes before it fails. */
const reportAfterMs = 5_000;
/** A healthy store accepts an object within this time. */
const slowUploadMs = 1_000;

/** A batch of changes on its way to the store. */
interface Upload {
  /** Its start by the store's clock. */
  readonly storeTime: number;
  /** Its start by the monotonic clock. */
  readonly startedAt: number;
  readonly changes: readonly Change<LogSegment>[];
}

/** Aborting the signal stops the retries. */
export interface LogWriterOptions extends EndlessContext {
  /** All changes are of streams of this shard. */
  readonly shard?: Shard | undefined;
  /** The time by the store's clock, in ms. */
  readonly now: () => number;
  /** Gets each failure of the store, and undefined when it works again. */
  readonly onTrouble: (error: RelightError | undefined) => void;
  /** Makes every stream `add` the messages that it holds. */
  readonly gather: () => void;
}

/**
 * Batches the changes of all followed streams, and writes each batch to the repository as one log object.
 *
 * Only one upload is in flight at a time, and it is retried until it succeeds, so objects arrive in order. Changes
 * that are added meanwhile form the next batch (group commit).
 *
 * Backpressure: a reader reports each buffered message with `hold`, later hands it over with `add`, and waits in
 * `room` while too much is held. Invariant: that wait depends only on the store. The memory may be held by other
 * paused readers, which would be a deadlock, so a flush under pressure first collects their buffers with `gather`.
 */
export class LogWriter {
  readonly #repository: Repository;
  readonly #options: LogWriterOptions;
  readonly #id: string;
  readonly #garbage = new GarbageNudge();
  #nextObjectNumber = 0;
  #queue: Change<LogSegment>[] = [];
  /** Set while a flush waits for its batch to start. All callers until then share it. */
  #requestedFlush: PromiseWithResolvers<void> | undefined;
  #isWriting = false;
  /** Wakes paused readers after each batch. */
  #batchDone = Promise.withResolvers<void>();
  /** The size of the messages that are still in the readers' buffers. */
  #bufferedBytes = 0;
  /** The size of the queue and the current upload. */
  #queuedBytes = 0;
  #upload: Upload | undefined;
  /** The error of the current upload's last attempt. */
  #failure: RelightError | undefined;
  readonly turns: ReadingTurns;
  /** The name of the last object that was stored. */
  lastStored: string | undefined;

  constructor(repository: Repository, options: LogWriterOptions) {
    this.#repository = repository;
    this.#options = options;
    this.#id = randomPart(options.shard);
    this.turns = new ReadingTurns({ clock: options.clock }, () => !this.isFull || options.signal.aborted);
    options.signal.addEventListener("abort", () => this.#batchDone.resolve());
  }

  /** The size of all that was read and is not stored yet. */
  get heldBytes(): number {
    return this.#bufferedBytes + this.#queuedBytes;
  }

  get isFull(): boolean {
    return this.heldBytes >= pauseBytes;
  }

  get isOverfull(): boolean {
    return this.heldBytes >= dropBytes;
  }

  /** The start of the current upload by the monotonic clock, or Infinity if there is none. */
  get uploadingSince(): number {
    return this.#upload?.startedAt ?? Number.POSITIVE_INFINITY;
  }

  /** The streams with changes that are not durable, by "ACCOUNT/STREAM". */
  get pendingStreams(): ReadonlyMap<string, Pick<Change, "account" | "stream">> {
    return new Map([...(this.#upload?.changes ?? []), ...this.#queue].map((change) => [keyOf(change), change]));
  }

  /** The current upload has failed, or is unusually slow. */
  get isStoreFailing(): boolean {
    return this.#failure !== undefined || clockOf(this.#options).monotonic() - this.uploadingSince > slowUploadMs;
  }

  /** Why the current upload has not finished. */
  get fault(): RelightError {
    return this.#failure ?? new RelightError("STORE_FAILED", this.#outageText);
  }

  get #outageText(): string {
    const since = new Date(this.#upload?.storeTime ?? this.#options.now()).toISOString();
    return `no write to ${this.#repository.store.address} has succeeded since ${timeText(since)}`;
  }

  /** An error that names the streams with unsaved changes, or undefined if everything is durable. */
  get unstored(): RelightError | undefined {
    const streams = [...this.pendingStreams.keys()].sort();
    if (streams.length === 0) return undefined;
    return new RelightError(
      "STORE_FAILED",
      `${this.#outageText}. The latest changes to ${shortNameList(streams)} are not backed up`,
      {
        hint: "Check the repository storage. The next backup will save the messages that are still in the streams.",
        context: { streams },
      },
    );
  }

  /** Accounts for messages in a reader's buffer. A negative size releases them. */
  hold(bytes: number): void {
    this.#bufferedBytes += bytes;
    // A follower that catches up must not wait for the next second.
    if (this.heldBytes >= flushBytes) void this.flush();
  }

  /** Queues a change. Its messages must have been reported with `hold`. */
  add(change: Change<LogSegment>): void {
    this.#queue.push({ ...change, segments: change.segments.map(compressedEarly) });
    this.#queuedBytes += overheadOf(change) + messageBytes(change);
    this.hold(-messageBytes(change));
  }

  /** Resolves when readers may continue, or the signal is aborted. */
  async room(): Promise<void> {
    while (this.isFull && !this.#options.signal.aborted) {
      void this.flush();
      await this.#batchDone.promise;
    }
  }

  /** Resolves when all changes so far are durable, or the signal is aborted. Never rejects. */
  flush(): Promise<void> {
    this.#requestedFlush ??= Promise.withResolvers();
    if (!this.#isWriting) {
      this.#isWriting = true;
      // Deferred, because the caller may be in the middle of updating a buffer that `gather` would empty.
      queueMicrotask(() => void this.#writeBatches());
    }
    return this.#requestedFlush.promise;
  }

  async #writeBatches(): Promise<void> {
    while (this.#requestedFlush) {
      const flush = this.#requestedFlush;
      if (this.heldBytes >= flushBytes) {
        this.#options.gather();
        this.#bufferedBytes = 0;
      }
      this.#requestedFlush = undefined;
      await this.#uploadWithRetries(this.#queue.splice(0));
      this.#batchDone.resolve();
      this.#batchDone = Promise.withResolvers();
      flush.resolve();
    }
    this.#isWriting = false;
  }

  /** Every attempt sends the same bytes under the same name, so retries are idempotent. */
  async #uploadWithRetries(changes: readonly Change<LogSegment>[]): Promise<void> {
    if (changes.length === 0) return;
    const { now, onTrouble, signal } = this.#options;
    const clock = clockOf(this.#options);
    this.#upload = { storeTime: now(), startedAt: clock.monotonic(), changes };
    const name = logName(this.#upload.storeTime, this.#id, this.#nextObjectNumber++);
    const contents = changes.flatMap(({ segments }) => segments.map(({ content }) => content));
    const batchBytes = sum(changes.map((change) => overheadOf(change) + messageBytes(change)));
    let bytes: Uint8Array | undefined;
    for (let backoffMs = firstBackoffMs; !signal.aborted; backoffMs = Math.min(2 * backoffMs, maxBackoffMs)) {
      try {
        bytes ??= await sealLog(this.#repository.keyRing, name, changes);
        for (const content of contents.splice(0)) freeMemory(content);
        await this.#put(name, bytes);
        this.lastStored = name;
        this.#upload = undefined;
        this.#failure = undefined;
        onTrouble(undefined);
        this.#garbage.used(bytes.length);
        this.#queuedBytes -= batchBytes;
        return;
      } catch (error) {
        this.#failure = asRelightError(error);
        if (!signal.aborted) onTrouble(this.#failure);
        await clock.sleep(backoffMs, signal);
      }
    }
  }

  async #put(name: string, bytes: Uint8Array): Promise<void> {
    const { store } = this.#repository;
    // The mount point of a lost volume would accept objects that nobody can read.
    const isDirectory = !store.address.includes("://");
    if (isDirectory) await this.#repository.checkPlace();
    const reportHang = (): void => this.#options.onTrouble(this.unstored);
    const cancelReport = clockOf(this.#options).after(reportAfterMs, reportHang, { inBackground: true });
    await putLog(store, name, bytes).finally(cancelReport);
  }
}

/** Compresses a segment when it is queued, so that this work does not delay the upload. */
function compressedEarly(segment: LogSegment): LogSegment {
  try {
    const content = compressNow(segment.content);
    freeMemory(segment.content);
    return { ...segment, content, isCompressed: true };
  } catch {
    // Sealing tries again, and reports the failure.
    return segment;
  }
}

const messageBytes = ({ segments }: Change<LogSegment>): number => sum(segments.map(({ bytes }) => bytes));

const overheadOf = ({ seen }: Change<LogSegment>): number =>
  entryBytes * (1 + (seen?.consumers?.length ?? 0)) + (seen?.gone.byteLength ?? 0);

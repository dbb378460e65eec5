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
import { shortNameList, timeText } from "../../text/text.ts";
import { ReadingTurns } from "./reading-turns.ts";

/** From this on, all that is held goes to the store at once. It must be below `fullBytes`, or a wait could last for ever. */
const writeBytes = 16 * 1024 * 1024;
/** From this on, readers pause. */
const fullBytes = 24 * 1024 * 1024;
/** Servers send more before they notice a pause. From this on, that is dropped and read again later. */
const overfullBytes = 40 * 1024 * 1024;
/** About what a change and a consumer cost in memory. */
const entryBytes = 1024;
const longestPauseMs = 5_000;
/** A store's client repeats a request for minutes before it fails, which is too late to tell. */
const silentMs = 5_000;
const promptMs = 1_000;

/** Its signal ends the attempts to write. */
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
 * Collects the changes of all streams, and writes them as one object after another. Whoever waits for room waits for the
 * store alone: the wait itself sends all that is held there.
 */
export class LogWriter {
  readonly #repository: Repository;
  readonly #options: LogWriterOptions;
  readonly #id: string;
  readonly #garbage = new GarbageNudge();
  #number = 0;
  #waiting: Change<LogSegment>[] = [];
  #writing: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;
  #room = Promise.withResolvers<void>();
  /** The size of the messages that are in no change yet, and of the changes that are not stored yet. */
  readonly #bytes = { loose: 0, added: 0 };
  readonly turns: ReadingTurns;
  /** The name of the last object that the store has taken. */
  lastStored: string | undefined;
  /** The first object that it has not taken. */
  #owed: { readonly time: number; readonly since: number; readonly changes: readonly Change<LogSegment>[] } | undefined;
  /** Why the last attempt to write it has failed. */
  #failure: RelightError | undefined;

  constructor(repository: Repository, options: LogWriterOptions) {
    this.#repository = repository;
    this.#options = options;
    this.#id = randomPart(options.shard);
    this.turns = new ReadingTurns({ clock: options.clock }, () => !this.isFull || options.signal.aborted);
    options.signal.addEventListener("abort", () => this.#room.resolve());
  }

  /** The size of all that was read and is not stored yet. */
  get heldBytes(): number {
    return this.#bytes.loose + this.#bytes.added;
  }

  get isFull(): boolean {
    return this.heldBytes >= fullBytes;
  }

  get isOverfull(): boolean {
    return this.heldBytes >= overfullBytes;
  }

  /** Since when the store owes an object, by the monotonic clock; infinite if it owes none. */
  get owedSince(): number {
    return this.#owed?.since ?? Number.POSITIVE_INFINITY;
  }

  /** The streams with changes that are not durable, by "ACCOUNT/STREAM". */
  get owedStreams(): ReadonlyMap<string, Pick<Change, "account" | "stream">> {
    return new Map([...(this.#owed?.changes ?? []), ...this.#waiting].map((one) => [keyOf(one), one]));
  }

  /** The store has refused the object that it owes, or takes longer than a working one would. */
  get isSilent(): boolean {
    return this.#failure !== undefined || clockOf(this.#options).monotonic() - this.owedSince > promptMs;
  }

  /** Why the store owes an object. */
  get fault(): RelightError {
    return this.#failure ?? new RelightError("STORE_FAILED", this.#silence);
  }

  get #silence(): string {
    const since = new Date(this.#owed?.time ?? this.#options.now()).toISOString();
    return `no write to ${this.#repository.store.address} has succeeded since ${timeText(since)}`;
  }

  /** Says which changes are not durable; undefined: all are. */
  get unstored(): RelightError | undefined {
    const streams = [...this.owedStreams.keys()].sort();
    if (streams.length === 0) return undefined;
    const silent = this.#silence;
    return new RelightError(
      "STORE_FAILED",
      `${silent}. The latest changes to ${shortNameList(streams)} are not backed up`,
      {
        hint: "Check the repository storage. The next backup will save the messages that are still in the streams.",
        context: { streams },
      },
    );
  }

  /** Counts messages that a later change will have. A negative size gives them up. */
  hold(bytes: number): void {
    this.#bytes.loose += bytes;
    // A follower that catches up must not wait for the next second.
    if (this.heldBytes >= writeBytes) void this.flush();
  }

  /** Its messages must have been held. */
  add(change: Change<LogSegment>): void {
    this.#waiting.push({ ...change, segments: change.segments.map(compressedEarly) });
    this.#bytes.added += overheadOf(change) + messageBytes(change);
    this.hold(-messageBytes(change));
  }

  /** Resolves when readers may go on, or the signal has ended the attempts. */
  async room(): Promise<void> {
    while (this.isFull && !this.#options.signal.aborted) {
      void this.flush();
      await this.#room.promise;
    }
  }

  /** Resolves when all changes so far are durable, or the signal has ended the attempts. Never rejects. */
  flush(): Promise<void> {
    this.#next ??= this.#writing.then(() => {
      if (this.heldBytes >= writeBytes) {
        this.#options.gather();
        this.#bytes.loose = 0;
      }
      this.#next = undefined;
      this.#writing = this.#write(this.#waiting.splice(0)).then(() => {
        this.#room.resolve();
        this.#room = Promise.withResolvers();
      });
      return this.#writing;
    });
    return this.#next;
  }

  async #write(changes: readonly Change<LogSegment>[]): Promise<void> {
    const { now, onTrouble, signal } = this.#options;
    const clock = clockOf(this.#options);
    if (changes.length === 0) return;
    this.#owed = { time: now(), since: clock.monotonic(), changes };
    const name = logName(this.#owed.time, this.#id, this.#number++);
    const contents = changes.flatMap(({ segments }) => segments.map(({ content }) => content));
    const held = sum(changes.map((one) => overheadOf(one) + messageBytes(one)));
    let bytes: Uint8Array | undefined;
    for (let pauseMs = 100; !signal.aborted; pauseMs = Math.min(2 * pauseMs, longestPauseMs)) {
      try {
        bytes ??= await sealLog(this.#repository.keyRing, name, changes);
        for (const content of contents.splice(0)) freeMemory(content);
        // The mount point of a lost volume would accept objects that nobody can read.
        if (!this.#repository.store.address.includes("://")) await this.#repository.checkPlace();
        const cancelReport = clock.after(silentMs, () => onTrouble(this.unstored), { inBackground: true });
        await putLog(this.#repository.store, name, bytes).finally(cancelReport);
        [this.lastStored, this.#owed, this.#failure] = [name, undefined, undefined];
        onTrouble(undefined);
        this.#garbage.used(bytes.length);
        this.#bytes.added -= held;
        return;
      } catch (error) {
        this.#failure = asRelightError(error);
        if (!signal.aborted) onTrouble(this.#failure);
        await clock.sleep(pauseMs, signal);
      }
    }
  }
}

/** A busy stream fills segments all through its second. What is compressed by then does not delay the object. */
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

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0);

const messageBytes = ({ segments }: Change<LogSegment>): number => sum(segments.map(({ bytes }) => bytes));

const overheadOf = ({ seen }: Change<LogSegment>): number =>
  entryBytes * (1 + (seen?.consumers?.length ?? 0)) + (seen?.gone.byteLength ?? 0);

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

/** Above this, nothing more is asked of the servers. */
const fullBytes = 32 * 1024 * 1024;
/** Readers pause earlier, so that a stream that catches up leaves room for the others. */
const readersBytes = 24 * 1024 * 1024;
/** About what a change and a consumer cost in memory. */
const entryBytes = 1024;
const longestPauseMs = 5_000;
/** A store's client repeats a request for minutes before it fails, which is too late to tell. */
const silentMs = 5_000;

/** Its signal ends the attempts to write. */
export interface LogWriterOptions extends EndlessContext {
  /** All changes are of streams of this shard. */
  readonly shard?: Shard | undefined;
  /** The time by the store's clock, in ms. */
  readonly now: () => number;
  /** Gets each failure of the store, and undefined when it works again. */
  readonly onTrouble: (error: RelightError | undefined) => void;
}

/** Collects the changes of all streams, and writes them as one object after another. */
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
  /** The size of all that was read and is not stored yet. */
  heldBytes = 0;
  /** The name of the last object that the store has taken. */
  lastStored: string | undefined;
  /** The first object that it has not taken. */
  #owed: { readonly time: number; readonly changes: readonly Change<LogSegment>[] } | undefined;

  constructor(repository: Repository, options: LogWriterOptions) {
    this.#repository = repository;
    this.#options = options;
    this.#id = randomPart(options.shard);
  }

  get isFull(): boolean {
    return this.heldBytes >= fullBytes;
  }

  /** Servers send more before they notice a pause. Above this, that is dropped and read again later. */
  get isOverfull(): boolean {
    return this.heldBytes >= 1.5 * fullBytes;
  }

  /** Says which changes are not durable; undefined: all are. */
  get unstored(): RelightError | undefined {
    const { time = this.#options.now(), changes = [] } = this.#owed ?? {};
    const streams = [...new Set([...changes, ...this.#waiting].map(keyOf))].sort();
    if (streams.length === 0) return undefined;
    const silent = `${this.#repository.store.address} has taken nothing since ${timeText(new Date(time).toISOString())}`;
    return new RelightError("STORE_FAILED", `${silent}, so it lacks the last changes of ${shortNameList(streams)}`, {
      hint: "Check the store. The next backup stores what the streams still have then.",
      context: { streams },
    });
  }

  /** Counts messages that a later change will have. A negative size gives them up. */
  hold(bytes: number): void {
    this.heldBytes += bytes;
  }

  /** Its messages must have been held. */
  add(change: Change<LogSegment>): void {
    this.#waiting.push({ ...change, segments: change.segments.map(compressedEarly) });
    this.heldBytes += overheadOf(change);
    // A follower that catches up must not wait for the next second.
    if (this.heldBytes >= fullBytes / 2) void this.flush();
  }

  async room(): Promise<void> {
    while (this.heldBytes >= readersBytes && !this.#options.signal.aborted) {
      await Promise.race([this.#room.promise, clockOf(this.#options).sleep(1_000)]);
    }
  }

  /** Resolves when all changes so far are durable, or the signal has ended the attempts. Never rejects. */
  flush(): Promise<void> {
    this.#next ??= this.#writing.then(() => {
      this.#next = undefined;
      this.#writing = this.#write(this.#waiting.splice(0));
      return this.#writing;
    });
    return this.#next;
  }

  async #write(changes: readonly Change<LogSegment>[]): Promise<void> {
    const { now, onTrouble, signal } = this.#options;
    const clock = clockOf(this.#options);
    if (changes.length === 0) return;
    this.#owed = { time: now(), changes };
    const name = logName(this.#owed.time, this.#id, this.#number++);
    const contents = changes.flatMap(({ segments }) => segments.map(({ content }) => content));
    const held = sum(changes.map((one) => overheadOf(one) + sum(one.segments.map(({ bytes }) => bytes))));
    let bytes: Uint8Array | undefined;
    for (let pauseMs = 100; !signal.aborted; pauseMs = Math.min(2 * pauseMs, longestPauseMs)) {
      try {
        bytes ??= await sealLog(this.#repository.keyRing, name, changes);
        for (const content of contents.splice(0)) freeMemory(content);
        // The mount point of a lost volume would accept objects that nobody can read.
        if (!this.#repository.store.address.includes("://")) await this.#repository.checkPlace();
        const cancelReport = clock.after(silentMs, () => onTrouble(this.unstored), { inBackground: true });
        await putLog(this.#repository.store, name, bytes).finally(cancelReport);
        [this.lastStored, this.#owed] = [name, undefined];
        onTrouble(undefined);
        this.#garbage.used(bytes.length);
        this.heldBytes -= held;
        this.#room.resolve();
        this.#room = Promise.withResolvers();
        return;
      } catch (error) {
        if (!signal.aborted) onTrouble(asRelightError(error));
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

const overheadOf = ({ seen }: Change<LogSegment>): number =>
  entryBytes * (1 + (seen?.consumers?.length ?? 0)) + (seen?.gone.byteLength ?? 0);

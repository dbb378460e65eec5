import { isRelightError, RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { checkSameStream } from "../../jetstream/capture/capture-stream.ts";
import { consumersBlockLimits } from "../../jetstream/capture/own-consumers.ts";
import { maxInFlight } from "../../jetstream/capture/read-by-message-get.ts";
import type { Session } from "../../jetstream/session.ts";
import { clockOf, type EndlessContext } from "../../system/context.ts";
import { type MessageSink, readFromSequence } from "../reader/read-messages.ts";
import { Backlog } from "./backlog.ts";
import { isRefusedChange, isSameLimits, needsConsumer } from "./consumer-limits.ts";
import type { EarlyTail } from "./early-tails.ts";
import type { LogWriter } from "./log-writer.ts";
import type { MessageBuffer } from "./message-buffer.ts";
import type { Turn } from "./reading-turns.ts";
import { allowsTail, type Lane, Tail } from "./tail.ts";

export interface FeedOptions extends EndlessContext {
  readonly buffer: MessageBuffer;
  readonly writer: LogWriter;
  /** Empties the buffer into a change. */
  readonly spill: () => void;
}

/** A segment of the log ends at about this size. */
const segmentBytes = 2 * 1024 * 1024;
/** A tail that delivers nothing for this long is not waited for. */
const stallMs = 400;
/** What the leader has said is checked again before a reading that begins so much later. */
const staleMs = 1_000;
/** Somebody whose update was refused has this long to send it again. */
const asideMs = 60_000;

/** Brings the messages of one stream into its buffer: through a tail if it has one, and else by asking. */
export class StreamFeed {
  readonly #options: FeedOptions;
  #tail: Tail | undefined;
  /** The server has refused a consumer. */
  #isRefused = false;
  #isClosed = false;
  /** It has no tail until that time, by the monotonic clock, unless the stream gets other limits than these. */
  #aside: { readonly until: number; readonly limits: StreamConfig["consumer_limits"] } | undefined;
  #divergence: RelightError | undefined;
  /** The server may have another history now, so no new message is taken before it has confirmed an old one. */
  needsProof = false;
  readonly backlog: Backlog;
  /** When `reach` last got new messages, and when it last came to its end; by the monotonic clock. */
  readAt = Number.NEGATIVE_INFINITY;
  reachedAt = Number.NEGATIVE_INFINITY;
  /** It waits for its turn to read. */
  isQueued = false;

  constructor(options: FeedOptions) {
    this.#options = options;
    this.backlog = new Backlog(clockOf(options), () => options.buffer.last);
  }

  get tail(): Tail | undefined {
    return this.#tail?.end ? undefined : this.#tail;
  }

  /** Also one that has ended. */
  get hasTail(): boolean {
    return this.#tail !== undefined;
  }

  mayTail(session: Session, info: Pick<StreamInfo, "config" | "state" | "created">): boolean {
    if (consumersBlockLimits(session.api) && (!needsConsumer(info) || this.#standsAside(info.config))) return false;
    return allowsTail(session, info) && !this.#isRefused && this.#tail?.end?.outcome !== "unsuitable";
  }

  /** Somebody has asked for these limits. If the tail has made the server refuse them, it makes way for the next try. */
  makeWay({ consumer_limits: limits }: StreamConfig, asked: StreamConfig["consumer_limits"]): void {
    if (!isRefusedChange(limits, asked)) return;
    this.#aside = { until: clockOf(this.#options).monotonic() + asideMs, limits };
    this.closeTail();
  }

  #standsAside({ consumer_limits }: StreamConfig): boolean {
    const aside = this.#aside;
    const lasts =
      aside && clockOf(this.#options).monotonic() < aside.until && isSameLimits(aside.limits, consumer_limits);
    if (!lasts) this.#aside = undefined;
    return lasts === true;
  }

  /** Goes on with a tail from before the backup, if that has read the same history. Otherwise closes it. */
  adopt(early: EarlyTail, { created }: Pick<StreamInfo, "created">): void {
    const { buffer } = this.#options;
    try {
      early.replay((batch) => buffer.compare(batch));
      const isSame = buffer.isConfirmed || (buffer.marks.length === 0 && early.from <= buffer.last + 1);
      if (isSame && early.created === created && early.isWhole) {
        early.handOver(this.#sink);
        this.#tail = early.tail;
      }
    } catch (error) {
      if (!isRelightError(error, "HISTORY_DIVERGED", "CANCELLED")) throw error;
    } finally {
      if (this.#tail !== early.tail) early.close();
    }
  }

  /**
   * Replaces the tail, unless the server has to confirm the history first. A stream that is far behind gets none: nothing
   * paces a tail, so it catches up in turns.
   */
  openTail(session: Session, { config }: Pick<StreamInfo, "config">, lane: Lane): void {
    if (!this.backlog.isShort || this.#options.writer.isOverfull) return;
    this.closeTail();
    if (this.needsProof) return;
    this.#tail = new Tail(session, config, { from: this.#start(), sink: this.#sink, lane, clock: this.#options.clock });
  }

  closeTail(): void {
    this.#isRefused ||= this.#tail?.end?.outcome === "unsuitable";
    this.#divergence ??= this.#tail?.divergence;
    // Its server may have restarted.
    this.needsProof ||= this.#tail?.end?.outcome === "interrupted";
    this.#tail?.close();
    this.#tail = undefined;
  }

  close(): void {
    this.closeTail();
    this.#isClosed = true;
  }

  doubt(): void {
    this.closeTail();
    this.needsProof = true;
  }

  /**
   * Resolves when the buffer has all that the server still delivers up to `last`. Throws HISTORY_DIVERGED, and what
   * reading throws.
   */
  async reach(session: Session, info: StreamInfo, last: number): Promise<void> {
    await this.#reach(session, info, last);
    this.reachedAt = clockOf(this.#options).monotonic();
  }

  async #reach(session: Session, info: StreamInfo, last: number): Promise<void> {
    const { buffer, writer, signal } = this.#options;
    const clock = clockOf(this.#options);
    const toldAt = clock.monotonic();
    this.backlog.see(info.state);
    let previousLast = buffer.last;
    let quietMs = 0;
    while (this.tail && buffer.last < last && quietMs < stallMs) {
      await clock.sleep(10);
      await writer.room();
      signal.throwIfAborted();
      const hasAdvanced = buffer.last > previousLast;
      if (hasAdvanced) this.readAt = clock.monotonic();
      quietMs = hasAdvanced ? 0 : quietMs + 10;
      previousLast = buffer.last;
    }
    if (!this.tail) this.closeTail();
    this.#checkTail();
    // Nothing that was read is left in the stream, so nothing can be mistaken.
    if (info.state.messages === 0 || info.state.first_seq > buffer.last) this.needsProof = false;
    if (buffer.last >= last && !this.needsProof) return;
    // A consumer sends all that it has, and requests bring one message each.
    const maxConcurrency = allowsTail(session, info)
      ? Number.POSITIVE_INFINITY
      : maxInFlight * this.backlog.averageBytes;
    for (let isAll = false; !isAll;) {
      this.isQueued = true;
      isAll = await writer.turns.take(Math.min(this.backlog.bytes, maxConcurrency), async (turn) => {
        this.isQueued = false;
        await writer.room();
        this.#refuseClosed();
        if (clock.monotonic() - toldAt > staleMs) checkSameStream(info, await session.api.streamInfo(info.config.name));
        return await this.#read(session, info, turn);
      });
    }
    // A cluster on 2.10 removes such consumers without a word, and only heartbeats would show that.
    if (this.tail && clock.monotonic() - this.tail.heardAt > 2 * stallMs) this.closeTail();
    this.#checkProof();
  }

  /** Returns false if it has ended early. It always takes some new messages, so that no stream starves. */
  async #read(session: Session, info: StreamInfo, turn: Turn): Promise<boolean> {
    const { buffer, writer, signal } = this.#options;
    const before = buffer.last;
    const messages = (batch: EntryBatch): void => {
      turn.took(this.#take(batch));
      if (buffer.last > before) this.readAt = clockOf(this.#options).monotonic();
    };
    return await readFromSequence(session, info, this.#start(), {
      sink: { room: this.#sink.room, messages },
      isEnough: (sequence) =>
        buffer.last > before && sequence < info.state.last_seq && (writer.isOverfull || turn.isOver()),
      sparesConsumer: consumersBlockLimits(session.api),
      signal,
    });
  }

  /** Each reading begins at the marked messages, which show whether it is the same history. */
  #start(): number {
    const { buffer, spill } = this.#options;
    spill();
    buffer.isConfirmed = false;
    return buffer.marks[0]?.sequence ?? buffer.last + 1;
  }

  /** For tails. */
  readonly #sink: MessageSink = {
    room: () => this.#options.writer.room(),
    messages: (batch) => {
      if (this.#options.writer.isOverfull) throw unwanted();
      this.#take(batch);
    },
  };

  /** Returns the size of the new messages. */
  #take(batch: EntryBatch): number {
    const { buffer, writer, spill } = this.#options;
    this.#refuseClosed();
    // Whatever the buffer takes is stored, even if the chain ends.
    if (this.needsProof && buffer.compare(batch) < batch.count) this.#checkProof();
    const bytes = buffer.take(batch);
    writer.hold(bytes);
    if (buffer.bytes >= segmentBytes) spill();
    return bytes;
  }

  #refuseClosed(): void {
    this.#options.signal.throwIfAborted();
    if (this.#isClosed) throw unwanted();
  }

  #checkProof(): void {
    if (this.#options.buffer.isConfirmed) this.needsProof = false;
    if (this.needsProof)
      throw new RelightError("HISTORY_DIVERGED", "the newest backed-up messages are no longer on the server");
  }

  #checkTail(): void {
    const error = this.#divergence ?? this.#tail?.divergence;
    if (error) throw error;
  }
}

const unwanted = (): RelightError => new RelightError("CANCELLED", "message read cancelled");

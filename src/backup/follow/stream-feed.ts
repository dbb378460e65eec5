import { isRelightError, RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { clockOf, type EndlessContext } from "../../system/context.ts";
import { type MessageSink, readFromSequence } from "../repository/read-messages.ts";
import type { EarlyTail } from "./early-tails.ts";
import type { LogWriter } from "./log-writer.ts";
import type { MessageBuffer } from "./message-buffer.ts";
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

/** Brings the messages of one stream into its buffer: through a tail if it has one, and else by asking. */
export class StreamFeed {
  readonly #options: FeedOptions;
  #tail: Tail | undefined;
  /** The server has refused a consumer. */
  #isRefused = false;
  #isClosed = false;
  #divergence: RelightError | undefined;
  /** The server may have another history now, so no new message is taken before it has confirmed an old one. */
  needsProof = false;

  constructor(options: FeedOptions) {
    this.#options = options;
  }

  get tail(): Tail | undefined {
    return this.#tail?.end ? undefined : this.#tail;
  }

  /** Also one that has ended. */
  get hasTail(): boolean {
    return this.#tail !== undefined;
  }

  mayTail(session: Session, info: Pick<StreamInfo, "config" | "state" | "created">): boolean {
    return allowsTail(session, info) && !this.#isRefused && this.#tail?.end?.outcome !== "unsuitable";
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

  /** Replaces the tail, unless the server has to confirm the history first. */
  openTail(session: Session, { config }: Pick<StreamInfo, "config">, lane: Lane): void {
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
    const { buffer, writer, signal } = this.#options;
    const clock = clockOf(this.#options);
    for (let [seen, quietMs] = [buffer.last, 0]; this.tail && buffer.last < last && quietMs < stallMs; ) {
      await clock.sleep(10);
      await writer.room();
      signal.throwIfAborted();
      [seen, quietMs] = [buffer.last, buffer.last > seen ? 0 : quietMs + 10];
    }
    if (!this.tail) this.closeTail();
    this.#checkTail();
    // Nothing that was read is left in the stream, so nothing can be mistaken.
    if (info.state.messages === 0 || info.state.first_seq > buffer.last) this.needsProof = false;
    if (buffer.last >= last && !this.needsProof) return;
    await readFromSequence(session, info, this.#start(), { sink: this.#sink, signal });
    // A cluster on 2.10 removes such consumers without a word, and only heartbeats would show that.
    if (this.tail && clock.monotonic() - this.tail.heardAt > 2 * stallMs) this.closeTail();
    this.#checkProof();
  }

  /** Each reading begins at the marked messages, which show whether it is the same history. */
  #start(): number {
    const { buffer, spill } = this.#options;
    spill();
    buffer.isConfirmed = false;
    return buffer.marks[0]?.sequence ?? buffer.last + 1;
  }

  readonly #sink: MessageSink = {
    room: () => this.#options.writer.room(),
    messages: (batch) => {
      const { buffer, writer, spill, signal } = this.#options;
      signal.throwIfAborted();
      if (writer.isOverfull || this.#isClosed) throw new RelightError("CANCELLED", "no more messages are wanted now");
      const before = buffer.last;
      writer.hold(buffer.take(batch));
      if (buffer.last > before) this.#checkProof();
      if (buffer.bytes >= segmentBytes) spill();
    },
  };

  #checkProof(): void {
    if (this.#options.buffer.isConfirmed) this.needsProof = false;
    if (this.needsProof)
      throw new RelightError("HISTORY_DIVERGED", "the server has none of its last messages any more");
  }

  #checkTail(): void {
    const error = this.#divergence ?? this.#tail?.divergence;
    if (error) throw error;
  }
}

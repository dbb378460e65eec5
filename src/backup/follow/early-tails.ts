import { RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import { SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { Clock } from "../../system/clock.ts";
import type { MessageSink } from "../reader/read-messages.ts";
import { EntryStore } from "./entry-store.ts";
import { allowsTail, Tail } from "./tail.ts";

/** What the early tails of a follower may hold together. */
export const earlyBytes = 16 * 1024 * 1024;
let reader: SegmentReader | undefined;

/** What is left of `earlyBytes`. */
export interface EarlyRoom {
  bytes: number;
}

/** Keeps the values of a bucket that waits for its snapshot. They may be overwritten before its chain can start. */
export class EarlyTail {
  readonly tail: Tail;
  readonly created: string;
  /** The first sequence that it asked for. */
  readonly from: number;
  readonly #room: EarlyRoom;
  readonly #entries = new EntryStore();
  #isClosed = false;
  #sink: MessageSink | undefined;

  constructor(session: Session, { config, created, state }: StreamInfo, room: EarlyRoom, clock: Clock) {
    [this.created, this.from, this.#room] = [created, Math.max(1, state.last_seq), room];
    const sink: MessageSink = {
      messages: (batch) => (this.#sink ? this.#sink.messages(batch) : this.#keep(batch)),
      room: async () => await this.#sink?.room(),
    };
    this.tail = new Tail(session, config, { from: this.from, sink, lane: "api", clock });
  }

  /** It still reads, and has dropped nothing. */
  get isWhole(): boolean {
    return !this.#isClosed && !this.tail.end;
  }

  #keep(batch: EntryBatch): void {
    if (this.#room.bytes <= 0) {
      this.close();
      throw new RelightError("CANCELLED", "message read cancelled");
    }
    this.#room.bytes -= this.#entries.add(batch, 0);
  }

  /** Passes on the messages so far. */
  replay(take: (batch: EntryBatch) => void): void {
    reader ??= new SegmentReader();
    reader.read(this.#entries.entries, take);
  }

  /** The sink gets all messages, so far and from now on. Throws what it throws. */
  handOver(sink: MessageSink): void {
    try {
      this.replay((batch) => sink.messages(batch));
      this.#sink = sink;
    } finally {
      this.#forget();
    }
  }

  close(): void {
    this.#isClosed = true;
    this.tail.close();
    this.#forget();
  }

  #forget(): void {
    this.#room.bytes += this.#entries.take().length;
  }
}

/** The early tails of an account. */
export class EarlyTails {
  readonly #room: EarlyRoom;
  readonly #clock: Clock;
  readonly #tails = new Map<string, EarlyTail>();

  constructor(room: EarlyRoom, clock: Clock) {
    this.#room = room;
    this.#clock = clock;
  }

  get size(): number {
    return this.#tails.size;
  }

  /** `waiting`: all streams that have no chain. A tail that has ended is not opened again. */
  update(session: Session, waiting: readonly StreamInfo[], most: number): void {
    const wanted = waiting.filter(
      (info) => overwritesMessages(info.config) && !holderOf(info).stage && allowsTail(session, info),
    );
    const created = new Map(wanted.map((info) => [info.config.name, info.created]));
    for (const [name, early] of this.#tails) if (created.get(name) !== early.created) this.take(name)?.close();
    for (const info of wanted) {
      if (this.size >= most || this.#tails.has(info.config.name)) continue;
      this.#tails.set(info.config.name, new EarlyTail(session, info, this.#room, this.#clock));
    }
  }

  take(stream: string): EarlyTail | undefined {
    const early = this.#tails.get(stream);
    this.#tails.delete(stream);
    return early;
  }

  close(): void {
    for (const name of [...this.#tails.keys()]) this.take(name)?.close();
  }
}

import { headerFields, headerValues } from "../../formats/header-block.ts";
import { type Message, messagesOf } from "../../formats/message-batches.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { limitOf, overheadBytes, overwritesMessages } from "../../jetstream/limit-of.ts";
import type { Messages } from "../../source/compare/diff-messages.ts";
import { drain } from "../../source/read-edited.ts";

interface Group {
  absent: number;
  /** The time of the newest absent message; nanoseconds since 1970. */
  newest: bigint;
  /** How many more messages the limit allows. */
  room: number;
}

/** Tells the absent messages that a stream has lost from those that newer messages would have pushed out anyway. */
export class RoomCounter {
  readonly #config: StreamConfig;
  readonly #groups = new Map<string, Group>();
  #count = 0;
  #bytes = 0;
  #newest = 0n;

  constructor(config: StreamConfig) {
    this.#config = config;
  }

  add(message: Message): void {
    const { time } = message;
    const room = limitOf(this.#config.max_msgs_per_subject);
    const group = this.#groups.getOrInsert(this.#groupOf(message), { absent: 0, newest: time, room });
    group.absent++;
    if (time > group.newest) group.newest = time;
    if (time > this.#newest) this.#newest = time;
    this.#count++;
    this.#bytes += this.#sizeOf(message);
  }

  /**
   * How many of the added messages the limits would have kept. `ignoresTimes`: restored messages have new times, so every
   * live message takes room. Throws what reading throws.
   */
  async countLost(live: Messages, ignoresTimes: boolean, signal: AbortSignal | undefined): Promise<number> {
    const config = this.#config;
    let messagesLeft = limitOf(config.max_msgs);
    let bytesLeft = limitOf(config.max_bytes);
    const hasLimits = overwritesMessages(config) || Number.isFinite(Math.min(messagesLeft, bytesLeft));
    if (this.#count === 0 || !hasLimits) return this.#count;
    const takeRoom = (message: Message): void => {
      const isNewerThan = (time: bigint): boolean => ignoresTimes || message.time > time;
      const [rollup] = config.allow_rollup_hdrs ? headerValues(headerFields(message.headers), "Nats-Rollup") : [];
      if (isNewerThan(this.#newest)) {
        messagesLeft = rollup === "all" ? 0 : messagesLeft - 1;
        bytesLeft -= this.#sizeOf(message);
      }
      const group = this.#groups.get(this.#groupOf(message));
      if (group && isNewerThan(group.newest)) group.room = rollup === "sub" ? 0 : group.room - 1;
    };
    await drain(
      live.source.read(
        (batch) => {
          for (const message of messagesOf(batch)) takeRoom(message);
        },
        { signal },
      ),
    );
    const lost = this.#groups.values().reduce((sum, { absent, room }) => sum + Math.max(0, Math.min(absent, room)), 0);
    return Math.max(0, Math.min(lost, messagesLeft, Math.floor((bytesLeft * this.#count) / this.#bytes)));
  }

  #groupOf({ subject }: Message): string {
    return overwritesMessages(this.#config) ? subject : "";
  }

  #sizeOf({ subject, headers, payload }: Message): number {
    const overhead = overheadBytes(this.#config, headers.length > 0);
    return overhead + Buffer.byteLength(subject) + headers.length + payload.length;
  }
}

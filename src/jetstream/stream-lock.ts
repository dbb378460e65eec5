import { RelightError } from "../errors.ts";
import { type Context, clockOf } from "../system/context.ts";
import { pause } from "../system/until.ts";
import { type LockApi, LockChannel } from "./lock-channel.ts";

/** What the locks of one connection share. */
interface Shared {
  readonly channel: LockChannel;
  users: number;
  lastTurn: Promise<void>;
}

const shared = new WeakMap<LockApi, Shared>();

/** No stream has this name. */
const serverTurn = "";

/**
 * The lock of every restore: it keeps other processes from its streams, and lets them take turns at a single server.
 *
 * It is only a courtesy. A holder that does not answer counts as dead, and may wake up later. So each step of a restore
 * also checks its own ground.
 */
export class StreamLock implements Disposable {
  readonly #context: Context;
  readonly #api: LockApi;
  readonly #shared: Shared;
  readonly #streams = new Set<string>();

  /** It holds nothing yet. */
  constructor(context: Context, api: LockApi) {
    this.#context = context;
    this.#api = api;
    this.#shared = shared.get(api) ?? {
      channel: new LockChannel(api, clockOf(context)),
      users: 0,
      lastTurn: Promise.resolve(),
    };
    this.#shared.users++;
    shared.set(api, this.#shared);
  }

  /** Whether another restore holds the stream. */
  async isTaken(stream: string): Promise<boolean> {
    await this.#shared.channel.greeted;
    return this.#isTaken(stream);
  }

  /** Takes all of these streams, or throws LOCKED. */
  async take(streams: readonly string[]): Promise<void> {
    await this.#shared.channel.greeted;
    const wanted = streams.filter((stream) => stream !== serverTurn && !this.#streams.has(stream));
    const taken = wanted.find((stream) => this.#isTaken(stream));
    if (taken === undefined) return await this.#claim(wanted);
    throw new RelightError("LOCKED", `another process is already restoring "${taken}"; no changes were made`, {
      context: { stream: taken },
      hint: "Wait for the other restore to finish. If it is interrupted, run this command again.",
    });
  }

  /**
   * Call it before a step. It waits while another process has taken the stream over. Returns whether another process may
   * have had the stream since the last call. Throws CANCELLED.
   */
  async confirm(context: Context, stream: string): Promise<boolean> {
    const wasHeld = this.#streams.has(stream) && !this.#isTaken(stream);
    while (!this.#streams.has(stream) || this.#isTaken(stream)) {
      if (!this.#isTaken(stream)) await this.#claim([stream]);
      else {
        // A process that waits holds nothing, so two cannot wait for each other.
        this.release([...this.#streams]);
        await pause(context, 20 + 80 * Math.random());
      }
    }
    return this.wasContested(stream) || !wasHeld;
  }

  /** Whether another process has claimed the stream since the last call. */
  wasContested(stream: string): boolean {
    return this.#shared.channel.wasContested(stream);
  }

  release(streams: readonly string[]): void {
    this.#shared.channel.free(streams.filter((stream) => this.#streams.delete(stream)));
  }

  /**
   * Waits for the turn to begin or end a transfer, or to delete a stream, and returns what passes it on. A single server
   * crashes if a restore begins while a stream comes or goes: it walks its streams without a lock (seen on 2.15.3).
   * Source: nats-server server/stream.go (`RestoreStream`, `tieredReservation`).
   */
  async turn(): Promise<() => void> {
    const { channel, lastTurn } = this.#shared;
    const clock = clockOf(this.#context);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#shared.lastTurn = promise;
    await Promise.all([lastTurn, channel.greeted]);
    // Without a pause, one process would keep the turn for all its streams.
    if (channel.hasCompany) await clock.sleep(3 * Math.random());
    while (!channel.has(serverTurn)) {
      if (!channel.isClaimedElsewhere(serverTurn)) await channel.claim([serverTurn]);
      if (!channel.isClaimedElsewhere(serverTurn)) continue;
      channel.free([serverTurn]);
      await clock.sleep(1 + 10 * Math.random());
    }
    return () => {
      channel.free([serverTurn]);
      resolve();
    };
  }

  [Symbol.dispose](): void {
    this.release([...this.#streams]);
    if (--this.#shared.users > 0) return;
    shared.delete(this.#api);
    this.#shared.channel[Symbol.dispose]();
  }

  #isTaken(stream: string): boolean {
    const { channel } = this.#shared;
    return channel.isClaimedElsewhere(stream) || (channel.has(stream) && !this.#streams.has(stream));
  }

  async #claim(streams: readonly string[]): Promise<void> {
    for (const stream of streams) this.#streams.add(stream);
    await this.#shared.channel.claim(streams);
  }
}

/** Whether a restore that is alive holds the stream. False also if this user may not ask. */
export async function isStreamLocked(api: LockApi, stream: string): Promise<boolean> {
  using lock = new StreamLock({}, api);
  return await lock.isTaken(stream);
}

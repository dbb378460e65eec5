import { RelightError } from "../errors.ts";
import { type Context, clockOf } from "../system/context.ts";
import { pause } from "../system/until.ts";
import { type LockApi, LockChannel } from "./lock-channel.ts";

/** The state that all locks on one connection share. */
interface ConnectionState {
  readonly channel: LockChannel;
  /** A reference count. The channel closes with the last lock. */
  lockCount: number;
  /** The tail of this process's queue for the server turn. Resolves when the last caller has released the turn. */
  lastTurn: Promise<void>;
}

const connectionStates = new WeakMap<LockApi, ConnectionState>();

/** The name under which the server turn is claimed. It cannot collide with a stream's name. */
const serverTurn = "";

/**
 * An advisory lock on stream names, which keeps two restores from working on the same stream. It also provides the
 * server turn, a mutex for operations that can crash a standalone server if they overlap.
 *
 * A claim is a lease that {@link LockChannel} broadcasts and renews. There is no fencing: a stalled process loses its
 * claims and may resume later, and two processes can claim a name simultaneously. A restore must therefore call
 * {@link confirm} and check the server's state before each step.
 */
export class StreamLock implements Disposable {
  readonly #context: Context;
  readonly #api: LockApi;
  readonly #shared: ConnectionState;
  readonly #channel: LockChannel;
  readonly #heldStreams = new Set<string>();

  /** A new lock holds no streams. */
  constructor(context: Context, api: LockApi) {
    this.#context = context;
    this.#api = api;
    this.#shared = connectionStates.get(api) ?? {
      channel: new LockChannel(api, clockOf(context)),
      lockCount: 0,
      lastTurn: Promise.resolve(),
    };
    this.#shared.lockCount++;
    connectionStates.set(api, this.#shared);
    this.#channel = this.#shared.channel;
  }

  /** Whether another restore holds the stream, in this process or another. */
  async isTaken(stream: string): Promise<boolean> {
    await this.#channel.greeted;
    return this.#isHeldByOther(stream);
  }

  /** Acquires all streams or none, without waiting for another holder. Throws LOCKED. */
  async take(streams: readonly string[]): Promise<void> {
    await this.#channel.greeted;
    const newStreams = streams.filter((stream) => stream !== serverTurn && !this.#heldStreams.has(stream));
    const conflict = newStreams.find((stream) => this.#isHeldByOther(stream));
    if (conflict !== undefined) {
      throw new RelightError("LOCKED", `another process is already restoring "${conflict}"; no changes were made`, {
        context: { stream: conflict },
        hint: "Wait for the other restore to finish. If it is interrupted, run this command again.",
      });
    }
    await this.#claim(newStreams);
  }

  /**
   * Waits until this lock is the stream's only holder. Returns true if another process may have held the stream since
   * the last call, in which case the caller's plan may be stale. Throws CANCELLED.
   */
  async confirm(context: Context, stream: string): Promise<boolean> {
    const wasLost = !this.#holdsExclusively(stream);
    while (!this.#holdsExclusively(stream)) {
      if (this.#isHeldByOther(stream)) await this.#backOff(context);
      else await this.#claim([stream]);
    }
    return this.wasContested(stream) || wasLost;
  }

  /** Whether another process has claimed the stream while this one held it. Reading the flag clears it. */
  wasContested(stream: string): boolean {
    return this.#channel.wasContested(stream);
  }

  /** Ignores streams that this lock does not hold. */
  release(streams: readonly string[]): void {
    const released = streams.filter((stream) => this.#heldStreams.has(stream));
    for (const stream of released) this.#heldStreams.delete(stream);
    this.#channel.free(released);
  }

  /**
   * Acquires the server turn, and returns the function that releases it. Hold it to begin or end a transfer, and to
   * create or delete a stream. A standalone server iterates over its streams without a lock when a restore begins, and
   * crashes if one is added or removed meanwhile (seen on 2.15.3).
   * Source: nats-server server/stream.go (`RestoreStream`, `tieredReservation`).
   */
  async turn(): Promise<() => void> {
    // Callers in this process queue up, so that only one of them competes with other processes.
    const previousTurn = this.#shared.lastTurn;
    const thisTurn = Promise.withResolvers<void>();
    this.#shared.lastTurn = thisTurn.promise;
    await Promise.all([previousTurn, this.#channel.greeted]);
    await this.#claimServerTurn();
    return () => {
      this.#channel.free([serverTurn]);
      thisTurn.resolve();
    };
  }

  [Symbol.dispose](): void {
    this.release([...this.#heldStreams]);
    this.#shared.lockCount--;
    if (this.#shared.lockCount > 0) return;
    connectionStates.delete(this.#api);
    this.#channel[Symbol.dispose]();
  }

  #holdsExclusively(stream: string): boolean {
    return this.#heldStreams.has(stream) && !this.#isHeldByOther(stream);
  }

  #isHeldByOther(stream: string): boolean {
    const isHeldByOtherLocalLock = this.#channel.has(stream) && !this.#heldStreams.has(stream);
    return isHeldByOtherLocalLock || this.#channel.isClaimedElsewhere(stream);
  }

  async #claim(streams: readonly string[]): Promise<void> {
    for (const stream of streams) this.#heldStreams.add(stream);
    await this.#channel.claim(streams);
  }

  /** Releasing every stream prevents a deadlock, and the jitter breaks ties. */
  async #backOff(context: Context): Promise<void> {
    this.release([...this.#heldStreams]);
    await pause(context, 20 + 80 * Math.random());
  }

  async #claimServerTurn(): Promise<void> {
    const clock = clockOf(this.#context);
    // Yield first, or a process with many streams would starve the others.
    if (this.#channel.hasCompany) await clock.sleep(3 * Math.random());
    while (!(await this.#tryClaimServerTurn())) await clock.sleep(1 + 10 * Math.random());
  }

  async #tryClaimServerTurn(): Promise<boolean> {
    if (this.#channel.isClaimedElsewhere(serverTurn)) return false;
    await this.#channel.claim([serverTurn]);
    const hasCollided = this.#channel.isClaimedElsewhere(serverTurn);
    if (hasCollided) this.#channel.free([serverTurn]);
    return !hasCollided;
  }
}

/** Whether a running restore holds the stream. Also false if this user may not use the lock's subject. */
export async function isStreamLocked(api: LockApi, stream: string): Promise<boolean> {
  using lock = new StreamLock({}, api);
  return await lock.isTaken(stream);
}

import { asRelightError, RelightError } from "../../errors.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Clock } from "../../system/clock.ts";
import type { RepositoryBackup } from "../repository/backup-to-repository.ts";

type Named = Pick<StreamEntry, "account" | "stream">;

interface Attempt {
  /** "ACCOUNT/STREAM"; undefined: all streams. */
  readonly streams: ReadonlySet<string> | undefined;
  readonly ended: Promise<void>;
  movedAt: number;
}

const everything = "*";

/** What the snapshots beside a follower are doing, and why they have failed. Times are by the monotonic clock. */
export class SnapshotAttempts {
  readonly #clock: Clock;
  readonly #running = new Set<Attempt>();
  /** By "ACCOUNT/STREAM", "ACCOUNT/*" or `everything`. */
  readonly #failures = new Map<string, RelightError>();
  readonly #postponed = new Set<string>();
  /** The failures that have ended a whole snapshot. */
  readonly #thrown = new WeakSet<RelightError>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Watches a snapshot of these streams, or of all. `work` calls `moved` whenever it gets on. Throws what it throws. */
  async watch<Result>(
    streams: readonly string[] | undefined,
    work: (moved: () => void) => Promise<Result>,
  ): Promise<Result> {
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const attempt: Attempt = { streams: streams && new Set(streams), ended, movedAt: Number.NEGATIVE_INFINITY };
    this.#running.add(attempt);
    try {
      const result = await work(() => {
        attempt.movedAt = this.#clock.monotonic();
      });
      if (!streams) this.#failures.delete(everything);
      return result;
    } catch (error) {
      const failure = asRelightError(error);
      this.#thrown.add(failure);
      if (failure.code !== "CANCELLED") for (const key of streams ?? [everything]) this.#failures.set(key, failure);
      throw error;
    } finally {
      this.#running.delete(attempt);
      end();
    }
  }

  /** Resolves when those that are running have ended. */
  async settled(): Promise<void> {
    await Promise.all([...this.#running].map(({ ended }) => ended));
  }

  /** A snapshot of all streams is running. */
  get isWholeUnderWay(): boolean {
    return [...this.#running].some(({ streams }) => !streams);
  }

  /** Takes what a snapshot has come to. */
  learn({ results, failedAccounts, postponed }: RepositoryBackup): void {
    for (const one of results) {
      this.#postponed.delete(keyOf(one));
      this.#failures.delete(keyOf({ account: one.account, stream: everything }));
      if (one.status === "failed") this.#failures.set(keyOf(one), one.error);
      else this.#failures.delete(keyOf(one));
    }
    for (const { account, error } of failedAccounts) this.fail(account, error);
    for (const one of postponed) this.#postponed.add(keyOf(one));
  }

  /** An account cannot be read. */
  fail(account: string, error: RelightError): void {
    this.#failures.set(keyOf({ account, stream: everything }), error);
  }

  /** Whether a snapshot that runs has been asked for this very stream. */
  isUnderWay(key: string): boolean {
    return [...this.#running].some(({ streams }) => streams?.has(key));
  }

  /** The last snapshot has left it out, because a restore was changing it. */
  isPostponed(one: Named): boolean {
    return this.#postponed.has(keyOf(one));
  }

  /** Whether a snapshot that would store it has got on since then. */
  hasMoved(one: Named, since: number): boolean {
    return this.#of(one).some(({ movedAt }) => movedAt >= since);
  }

  /** Why its last snapshot has failed. */
  failureOf({ account, stream }: Named): RelightError | undefined {
    const keys = [keyOf({ account, stream }), keyOf({ account, stream: everything }), everything];
    return keys.map((key) => this.#failures.get(key)).find(Boolean);
  }

  /** A snapshot has been made, and says that it could not read the stream. */
  isReported(one: Named): boolean {
    const failure = this.failureOf(one);
    return failure !== undefined && !this.#thrown.has(failure);
  }

  /** Why a stream still waits for its snapshot. */
  causeOf(one: Named): RelightError {
    if (this.isPostponed(one)) return notFollowed("a restore of the stream is in progress");
    const isRunning = this.#of(one).length > 0;
    return (
      this.failureOf(one) ??
      notFollowed(
        isRunning ? "a snapshot of the stream is still running" : "a snapshot of the stream has not started yet",
      )
    );
  }

  #of(one: Named): readonly Attempt[] {
    const own = [...this.#running].filter(({ streams }) => streams?.has(keyOf(one)));
    return own.length > 0 ? own : [...this.#running].filter(({ streams }) => !streams);
  }
}

const notFollowed = (why: string): RelightError => new RelightError("NOT_FOLLOWED", why);

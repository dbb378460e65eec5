import { isDeepStrictEqual } from "node:util";
import type { RelightError } from "../../errors.ts";
import { type Confirmation, ConfirmationWriter } from "../../repository/log/confirmations.ts";
import type { Repository } from "../../repository/repository.ts";
import { isDamage, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { inShard, isInShard, type Shard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Clock } from "../../system/clock.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { RepositoryBackup } from "../repository/backup-to-repository.ts";
import type { NamedSession } from "../repository/named-accounts.ts";
import { earlyBytes } from "./early-tails.ts";
import { FollowedAccount, type StreamPromise } from "./followed-account.ts";
import { type FollowContext, FollowedStream } from "./followed-stream.ts";
import { LogWriter } from "./log-writer.ts";
import { Promises } from "./promises.ts";

type Named = Pick<StreamEntry, "account" | "stream">;

export type FollowEvent =
  /** A stream has caught up and is followed from now on, or its promise has changed. */
  | ({ readonly kind: "following" } & Named & StreamPromise)
  /** A stream waits for a snapshot, which finds out what has happened to it. */
  | ({ readonly kind: "interrupted"; readonly reason: string } & Named)
  /** `what` is "the store", an account or a stream. The follower tries again. */
  | { readonly kind: "trouble"; readonly what: string; readonly error: RelightError }
  | { readonly kind: "recovered"; readonly what: string };

export interface FollowerOptions extends Omit<EventContext<FollowEvent>, "signal"> {
  readonly isWanted: (stream: Named) => boolean;
  /** Only streams of this shard are wanted. */
  readonly shard?: Shard | undefined;
  readonly expectPurges?: readonly string[] | undefined;
  /** Quiet streams are polled at least this often, as far as that takes at most a second for each thousand. */
  readonly pollWithinMs?: number | undefined;
  /** Gets all streams about every second, as far as they are durable. The next call waits for it. It must not reject. */
  readonly onConfirmed?: ((streams: readonly ConfirmedStream[]) => Promise<void>) | undefined;
}

export interface ConfirmedStream extends Confirmation {
  /** The time of its last state in the repository. */
  readonly changedAt: string;
}

const tickMs = 1_000;
/** An object waits this long for the streams of its second. Slower ones get another object. */
const patienceMs = 300;
/** A backup waits at most this long in each second, so that it ends even if the log never rests. */
const precedenceMs = 600;
/** Up to this many streams are also listed between two ticks. A request costs as much as some streams. */
const [mostGlanced, streamsPerRequest] = [100, 10];
/** How long the last changes may take to be stored. */
const endMs = 4_000;
const atOnce = 16;

/** Writes what happens to streams into the log, starting from the snapshots that it learns of. */
export class Follower {
  readonly #repository: Repository;
  readonly #options: FollowerOptions;
  readonly #clock: Clock;
  readonly #stop = new AbortController();
  readonly #context: FollowContext;
  readonly #accounts = new Map<string, FollowedAccount>();
  /** The record that each chain has seen last, and when an ended chain was durable; by the monotonic clock. */
  readonly #chains = new WeakMap<FollowedStream, { place: StreamEntry["record"]; storedAt?: number }>();
  readonly #troubled = new Set<string>();
  readonly #promises: Promises;
  readonly #earlyRoom = { bytes: earlyBytes };
  /** Ends when the changes of this second are durable. */
  #second: Promise<unknown> = Promise.resolve();
  #offsetMs = 0;
  #isConfirming = false;

  constructor(repository: Repository, options: FollowerOptions) {
    this.#repository = repository;
    const { shard } = options;
    const clock = clockOf(options);
    this.#clock = clock;
    this.#promises = new Promises(clock);
    this.#options = { ...options, isWanted: (one) => isInShard(one, shard) && options.isWanted(one) };
    const { signal } = this.#stop;
    const now = (): number => Math.floor(this.#offsetMs + this.#clock.monotonic());
    const writer = new LogWriter(repository, {
      now,
      signal,
      clock,
      shard,
      onTrouble: (error) => this.#trouble("the store", error),
    });
    const { hash } = repository;
    this.#context = {
      hash,
      writer,
      signal,
      clock,
      expectPurges: options.expectPurges ?? [],
      now: () => new Date(now()).toISOString(),
    };
  }

  /** The streams that cannot be followed before a snapshot has looked at them. `key`: "ACCOUNT/STREAM". */
  get waiting(): readonly { readonly key: string; readonly isGone: boolean }[] {
    return [...this.#accounts].flatMap(([account, { streams, unknown, listed }]) => {
      const ended = [...streams.values()].filter((one) => one.end && Number.isFinite(this.#chains.get(one)?.storedAt));
      const names = [...unknown.filter((name) => !streams.has(name)), ...ended.map(({ info }) => info.config.name)];
      return names.map((stream) => ({ key: keyOf({ account, stream }), isGone: !listed.has(stream) }));
    });
  }

  /** The size of what was read and is not stored yet. */
  get heldBytes(): number {
    return this.#context.writer.heldBytes;
  }

  /** The name of its last object in the log. */
  get lastStored(): string | undefined {
    return this.#context.writer.lastStored;
  }

  /** For a backup that runs beside the follower: it reads only while the log has nothing to store. */
  readonly giveWay = (): Promise<unknown> => this.#second;

  /** Call it before a backup. Buckets of new accounts then miss no value during that. Never rejects. */
  async prepare(sessions: readonly NamedSession[]): Promise<void> {
    const fresh = sessions.filter(({ account }) => !this.#accounts.has(account));
    await inParallel(fresh, atOnce, ({ account, session }) => this.#accountOf(account, session).prepare());
  }

  /** Starts chains at a backup. `began`: before its run, by the monotonic clock. Throws the store's errors. */
  async learn(
    { snapshot, results }: RepositoryBackup,
    sessions: readonly NamedSession[],
    began: number,
  ): Promise<void> {
    const storeTime = await this.#repository.store.now();
    this.#offsetMs = Math.max(storeTime.getTime(), Date.parse(snapshot.finished)) - this.#clock.monotonic();
    for (const { account, session } of sessions) this.#accountOf(account, session).session = session;
    const stored = results.filter((one) => one.status === "stored").filter(this.#options.isWanted);
    await inParallel(stored, atOnce, async ({ entry, how, unexpected }) => {
      const account = this.#accounts.get(entry.account);
      const old = account?.streams.get(entry.stream);
      const known = old && this.#chains.get(old);
      // A run that began before a chain's end may have seen neither that chain nor what ended it.
      if (!account || (old?.end && !((known?.storedAt ?? began) < began))) return;
      if (old && !old.end && isDeepStrictEqual(known?.place, entry.record)) return;
      const record = await this.#repository.readRecord(entry.record).catch((error: unknown) => {
        if (!isDamage(error)) throw error;
      });
      if (!record || account.streams.get(entry.stream) !== old) return;
      if (old && known && !old.end) {
        const isDoubted = how === "whole" && unexpected.some(({ code }) => code === "differed");
        known.place = entry.record;
        if (!isDoubted && old.pinnedAt === record.before[0]?.takenAt) return old.absorb(record);
        old.close("a backup has replaced its start");
      } else if (old && known?.storedAt === undefined) return;
      const stream = new FollowedStream(this.#context, entry, record);
      account.add(stream);
      if (account.reconnectedAt > began) stream.feed.doubt();
      this.#chains.set(stream, { place: entry.record });
    });
    this.#dropVanished(snapshot.streams);
    for (const { account } of sessions) this.#accounts.get(account)?.start();
  }

  /** Follows until the signal is aborted, and then stores the last changes. Resolves with what the store lacks. */
  async run(signal: AbortSignal): Promise<RelightError | undefined> {
    while (!signal.aborted) {
      const next = this.#clock.sleep(tickMs, signal);
      const half = this.#clock.sleep(tickMs / 2, signal);
      const stepped = this.#tick({ isLast: false });
      this.#second = Promise.race([this.#store(stepped, signal), this.#clock.sleep(precedenceMs, signal)]);
      await Promise.race([stepped, this.#clock.sleep(patienceMs, signal)]);
      this.#noteEnds();
      void this.#confirm();
      await half;
      const accounts = [...this.#accounts.values()];
      const cost = accounts.reduce((sum, { listed }) => sum + streamsPerRequest + listed.size, 0);
      if (cost <= mostGlanced && !signal.aborted) for (const account of accounts) account.glance();
      await next;
    }
    return await this.#end();
  }

  #tick(options: { readonly isLast: boolean }): Promise<unknown> {
    return Promise.all([...this.#accounts.values()].map((account) => account.tick(options)));
  }

  async #end(): Promise<RelightError | undefined> {
    const { writer, now } = this.#context;
    const endsAt = this.#clock.monotonic() + endMs;
    const inTime = (work: Promise<unknown>): Promise<boolean> =>
      endsWithin(work, endsAt - this.#clock.monotonic(), this.#context);
    await endsWithin(this.#tick({ isLast: true }), endMs / 2, this.#context);
    const confirmed = this.#confirmed();
    for (const account of this.#accounts.values()) account.close("stopped");
    const unstored = (await inTime(writer.flush())) ? undefined : writer.unstored;
    this.#stop.abort();
    if (unstored || writer.lastStored === undefined) return unstored;
    // Nothing else shows where the log ends. No restore needs it, so it may fail.
    const note = { streams: confirmed, last: writer.lastStored };
    await inTime(new ConfirmationWriter(this.#repository).write(note, new Date(now())).catch(() => {}));
    return undefined;
  }

  #confirmed(): readonly ConfirmedStream[] {
    return [...this.#accounts].flatMap(([account, { streams }]) =>
      [...streams].flatMap(([stream, one]) => (one.end ? [] : { key: keyOf({ account, stream }), ...one.confirmed })),
    );
  }

  async #confirm(): Promise<void> {
    const { onConfirmed } = this.#options;
    if (!onConfirmed || this.#isConfirming) return;
    this.#isConfirming = true;
    const confirmed = this.#confirmed();
    await this.#context.writer.flush();
    if (!this.#stop.signal.aborted) await onConfirmed(confirmed);
    this.#isConfirming = false;
  }

  /** Stores the changes of a second. A slow stream holds up no other. */
  async #store(stepped: Promise<unknown>, signal: AbortSignal): Promise<void> {
    const done = stepped.then(() => true);
    let stored: Promise<void> | undefined;
    for (let isDone = false; !isDone && !signal.aborted; ) {
      isDone = (await Promise.race([done, this.#clock.sleep(patienceMs, signal)])) === true;
      const news = [...this.#promises.news(this.#accounts)];
      stored = this.#context.writer.flush().then(() => {
        // A promise holds only once the state that has caught up is durable.
        for (const { followed, ...one } of news)
          if (!followed.end) this.#options.onEvent?.({ kind: "following", ...one });
      });
    }
    await stored;
  }

  #dropVanished(entries: readonly StreamEntry[]): void {
    const present = new Set(entries.filter(({ vanishedAt }) => vanishedAt === null).map(keyOf));
    for (const [account, { streams }] of this.#accounts) {
      for (const [stream, { end }] of streams)
        if (end && !present.has(keyOf({ account, stream }))) streams.delete(stream);
    }
  }

  /** A snapshot must find all of an ended chain in the store. */
  #noteEnds(): void {
    for (const [account, { streams }] of this.#accounts) {
      for (const [stream, followed] of streams) {
        const known = followed.end === undefined ? undefined : this.#chains.get(followed);
        if (!known || known.storedAt !== undefined) continue;
        known.storedAt = Number.POSITIVE_INFINITY;
        this.#options.onEvent?.({ kind: "interrupted", account, stream, reason: followed.end ?? "" });
        void this.#context.writer.flush().then(() => {
          known.storedAt = this.#clock.monotonic();
        });
      }
    }
  }

  #accountOf(account: string, session: NamedSession["session"]): FollowedAccount {
    const known =
      this.#accounts.get(account) ??
      new FollowedAccount(session, {
        writer: this.#context.writer,
        only: inShard(account, this.#options.shard),
        now: this.#context.now,
        clock: this.#clock,
        earlyRoom: this.#earlyRoom,
        pollWithinMs: this.#options.pollWithinMs,
        isWanted: (stream) => this.#options.isWanted({ account, stream }),
        onTrouble: (stream, error) => this.#trouble(stream ? keyOf({ account, stream }) : `account ${account}`, error),
      });
    this.#accounts.set(account, known);
    return known;
  }

  /** Each trouble is told once, and so is its end. */
  #trouble(what: string, error: RelightError | undefined): void {
    if (this.#troubled.has(what) === (error !== undefined) || this.#stop.signal.aborted) return;
    if (error) this.#troubled.add(what);
    else this.#troubled.delete(what);
    this.#options.onEvent?.(error ? { kind: "trouble", what, error } : { kind: "recovered", what });
  }
}

import { asRelightError, type RelightError } from "../../errors.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Clock } from "../../system/clock.ts";
import { clockOf } from "../../system/context.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { hasGaps } from "../repository/live-messages.ts";
import { AccountSize, type Size, sizeOf } from "./account-size.ts";
import { hearAdvisories } from "./advisories.ts";
import { askConsumers, newestFirst, wakeRecent } from "./due-streams.ts";
import { type EarlyRoom, EarlyTails } from "./early-tails.ts";
import type { FollowContext, FollowedStream } from "./followed-stream.ts";
import { ListPace, promisedMs } from "./list-pace.ts";
import { mostTails, placeTails } from "./place-tails.ts";

/** The account's size is compared after this time at the latest, even if streams have not answered. */
const answersMs = 100;
/** A list waits for seconds if any stream has lost its server. A small account is then asked stream by stream. */
const listMs = 400;
const atOnce = 32;

/** How a stream is followed. */
export interface StreamPromise {
  /** "consumer": each message is read as it comes. "poll": one that is gone again within `withinMs` is missed. */
  readonly by: "consumer" | "poll";
  /** A busy stream gets a consumer. */
  readonly mayGetConsumer: boolean;
  /** A change is noticed after at most this time. */
  readonly withinMs: number;
  /** The same for a change that alters the size of the account. */
  readonly sizeWithinMs: number;
}

export interface AccountOptions extends Pick<FollowContext, "writer" | "now" | "clock"> {
  /** The streams that are listed. Default: all. */
  readonly only?: ((stream: string) => boolean) | undefined;
  readonly earlyRoom: EarlyRoom;
  readonly pollWithinMs?: number | undefined;
  readonly isWanted: (stream: string) => boolean;
  /** Gets each failure, and undefined when that stream, or the account's list, works again. */
  readonly onTrouble: (stream: string | undefined, error: RelightError | undefined) => void;
}

/** Follows the busy streams of an account, and polls all. */
export class FollowedAccount {
  readonly #options: AccountOptions;
  readonly #clock: Clock;
  session: Session;
  readonly streams = new Map<string, FollowedStream>();
  readonly #early: EarlyTails;
  readonly #pace: ListPace;
  readonly #size = new AccountSize();
  /** Wanted streams of the last list that have no chain. */
  unknown: readonly string[] = [];
  /** The names in the last list. */
  listed: ReadonlySet<string> = new Set();
  /** The size of each listed stream when it was last seen. */
  #sizes = new Map<string, number>();
  #tailed: ReadonlySet<FollowedStream> = new Set();
  #advisories: { readonly session: Session; readonly stop: () => void } | undefined;
  #ticks = 0;
  #isListing = false;
  #glance: Promise<void> | undefined;
  #state: "new" | "started" | "closed" = "new";
  #server: string | undefined;
  /** When another server, or the same after a restart, was first seen; by the monotonic clock. */
  reconnectedAt = Number.NEGATIVE_INFINITY;

  constructor(session: Session, options: AccountOptions) {
    this.session = session;
    this.#options = options;
    this.#clock = clockOf(options);
    this.#pace = new ListPace(options.pollWithinMs);
    this.#early = new EarlyTails(options.earlyRoom, this.#clock);
    this.#server = session.api.connection.info?.server_id;
  }

  get isConnected(): boolean {
    const { connection } = this.session.api;
    return this.#state !== "closed" && !connection.isClosed() && connection.info !== undefined;
  }

  /** Begins to keep the values of buckets, before their first snapshot. Never rejects: the snapshot reports trouble. */
  async prepare(): Promise<void> {
    const list = await this.session.api.streams(this.#options.only).catch(() => undefined);
    const wanted = list?.streams.filter(({ config }) => this.#options.isWanted(config.name));
    if (wanted && this.isConnected) this.#early.update(this.session, wanted, mostTails);
  }

  /** Begins a chain, in the place of the stream's last one. */
  add(stream: FollowedStream): void {
    const { name } = stream.info.config;
    const early = this.#early.take(name);
    if (early) stream.feed.adopt(early, stream.info);
    this.streams.set(name, stream);
    this.#pace.want();
    // Its first look must not wait for a list, which may be far off.
    if (this.#ticks > 0) stream.wake();
  }

  /** A backup has looked at the account, so a stream without a chain is a new one from now on. */
  start(): void {
    if (this.#state === "new") this.#state = "started";
    this.#placeTails();
  }

  promiseOf(stream: FollowedStream): StreamPromise {
    const { feed, info } = stream;
    const { quietTicks, busyTicks } = this.#pace;
    return {
      by: this.#tailed.has(stream) && overwritesMessages(info.config) ? "consumer" : "poll",
      mayGetConsumer: feed.mayTail(this.session, info),
      withinMs: promisedMs(quietTicks),
      sizeWithinMs: promisedMs(this.#size.isKnown ? busyTicks : quietTicks),
    };
  }

  /** Call it about every second. It resolves when the steps that it began have ended, and never rejects. */
  async tick({ isLast = false } = {}): Promise<void> {
    if (this.#state === "new" || !this.isConnected) return;
    this.#noteConnection();
    if (this.#options.writer.isFull) {
      for (const stream of this.streams.values()) stream.spill();
      return;
    }
    this.#ticks++;
    this.#pace.tick();
    if (!isLast) this.#placeTails();
    const asking = askConsumers(this.session, this.streams.values(), { isLast, now: this.#clock.monotonic() });
    if (isLast) await asking;
    const isListedRarely = this.#pace.quietTicks > 1;
    if (isListedRarely) wakeRecent(this.streams.values(), this.#clock.monotonic());
    const stepped = new Set<FollowedStream>();
    const steps = this.#stepAll(stepped);
    // A list may take long, so the streams whose tails have news do not wait for it.
    const polled = async (): Promise<void> => {
      await this.#glance;
      const size = isListedRarely && !isLast ? await this.#compareSize(steps) : undefined;
      if (this.#isListing || !(this.#pace.isDue || isLast)) return;
      await this.#list(size);
      if (!isLast) this.#placeTails();
      await this.#stepAll(stepped);
    };
    const listed = polled();
    await Promise.all([steps, listed, isListedRarely || this.#stepWithoutList(listed, stepped)]);
  }

  async #stepWithoutList(listed: Promise<void>, stepped: Set<FollowedStream>): Promise<void> {
    await endsWithin(listed, listMs, this.#options);
    if (!this.#isListing) return;
    for (const stream of this.streams.values()) if (!stepped.has(stream)) stream.wake();
    await this.#stepAll(stepped);
  }

  /** Between two ticks: a stream that has become busy gets its consumer, so that the next tick has less to read. */
  glance(): void {
    if (this.#state === "new" || !this.isConnected || this.#isListing || this.#options.writer.isFull) return;
    this.#noteConnection();
    this.#glance = this.#list(undefined).then(() => {
      this.#placeTails();
      // Its last messages may soon be overwritten, and then prove nothing.
      for (const stream of this.#tailed) if (stream.feed.needsProof) void this.#step(stream);
    });
  }

  #placeTails(): void {
    if (!this.isConnected) return;
    const free = mostTails - this.#early.size;
    this.#tailed = placeTails(this.session, this.streams.values(), { free, now: this.#clock.monotonic() });
  }

  close(reason: string): void {
    this.#state = "closed";
    this.#advisories?.stop();
    this.#early.close();
    for (const stream of this.streams.values()) stream.close(reason);
  }

  #noteConnection(): void {
    const { session } = this;
    const server = session.api.connection.info?.server_id;
    if (server !== this.#server) {
      this.reconnectedAt = this.#clock.monotonic();
      this.#pace.want();
      for (const { feed } of this.streams.values()) feed.doubt();
    }
    this.#server = server;
    if (this.#advisories?.session === session) return;
    // A server logs each subscription that it refuses. A list in every second shows all but which messages are deleted.
    if (this.#pace.quietTicks === 1 && ![...this.streams.values()].some(({ info }) => hasGaps(info.state))) return;
    this.#advisories?.stop();
    const stop = hearAdvisories(session, (name, isReplaced) => {
      const stream = this.streams.get(name);
      if (isReplaced) stream?.doubt();
      stream?.wake();
      stream?.consumers.wake();
      if (!stream && this.#options.isWanted(name)) this.#pace.want();
    });
    this.#advisories = { session, stop };
  }

  /** The size is asked together with the streams that are known to change, so that those can explain it. */
  async #compareSize(steps: Promise<void>): Promise<Size | undefined> {
    const [size] = await Promise.all([
      this.#size.ask(this.session),
      Promise.race([steps, this.#clock.sleep(answersMs)]),
    ]);
    if (size && this.#size.hasChanged(size, this.#knownBytes) && !this.#isListing) this.#pace.want();
    return size;
  }

  get #knownBytes(): number {
    let bytes = 0;
    for (const one of this.#sizes.values()) bytes += one;
    return bytes;
  }

  async #stepAll(stepped: Set<FollowedStream>): Promise<void> {
    const due = [...this.streams.values()].filter((stream) => stream.isDue && !stepped.has(stream));
    for (const stream of due) stepped.add(stream);
    await inParallel(due.sort(newestFirst), atOnce, (stream) => this.#step(stream));
  }

  async #step(stream: FollowedStream): Promise<void> {
    const { name } = stream.info.config;
    while (stream.isDue && !this.#options.writer.isFull) {
      const [ticks, isTailed] = [this.#ticks, this.#tailed.has(stream)];
      const error = await stream.step(this.session, isTailed || this.#pace.quietTicks === 1);
      this.#options.onTrouble(name, error);
      if (error) return;
      this.#sizes.set(name, sizeOf(stream.info));
      // A step that has missed its next second does not wait for the one after.
      const isLate = ticks !== this.#ticks;
      // The step may have closed its consumer, and values are missed until the next one is open.
      if (isLate || (isTailed && !stream.feed.tail)) this.#placeTails();
      if (!isLate) return;
    }
  }

  async #list(size: Size | undefined): Promise<void> {
    const { session } = this;
    this.#isListing = true;
    this.#pace.spend();
    try {
      const asked = { ms: this.#clock.now(), at: this.#options.now() };
      const { streams, missing } = await session.api.streams(this.#options.only);
      const infos = new Map(streams.map((info) => [info.config.name, info]));
      for (const [name, stream] of this.streams) stream.notice(session, infos.get(name), asked);
      const waiting = streams.filter(({ config: { name } }) => {
        const known = this.streams.get(name);
        return known ? known.end !== undefined : this.#options.isWanted(name);
      });
      this.unknown = waiting.map(({ config }) => config.name).filter((name) => !this.streams.has(name));
      this.listed = new Set([...infos.keys(), ...missing]);
      this.#pace.streams = Math.max(this.listed.size, this.streams.size);
      this.#sizes = new Map(streams.map((info) => [info.config.name, sizeOf(info)]));
      this.#size.listed(size, this.#knownBytes);
      if (this.isConnected) this.#early.update(session, waiting, mostTails - this.#tailed.size);
      this.#options.onTrouble(undefined, undefined);
    } catch (error) {
      this.#pace.want();
      this.#options.onTrouble(undefined, asRelightError(error));
    } finally {
      this.#isListing = false;
    }
  }
}

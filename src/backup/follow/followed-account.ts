import { asRelightError, type RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { consumersBlockLimits } from "../../jetstream/capture/own-consumers.ts";
import type { StreamList } from "../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { listReachableStreams } from "../../jetstream/reachable-streams.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Clock } from "../../system/clock.ts";
import { clockOf } from "../../system/context.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { hasGaps } from "../reader/live-messages.ts";
import { AccountSize, type Size, streamUsageBytes } from "./account-size.ts";
import { AccountStanding } from "./account-standing.ts";
import { hearAdvisories } from "./advisories.ts";
import type { ConfirmedServers } from "./confirmed-servers.ts";
import { hearUpdates } from "./consumer-limits.ts";
import { askConsumers, byLatestActivity, wakeRecent } from "./due-streams.ts";
import { type EarlyRoom, EarlyTails } from "./early-tails.ts";
import type { FollowContext, FollowedStream } from "./followed-stream.ts";
import { ListPace, promisedMs } from "./list-pace.ts";
import { maxTails, placeTails, quietMs } from "./place-tails.ts";
import { SilentPoll } from "./silent-poll.ts";

/** The account's size is compared after this time at the latest, even if streams have not answered. */
const answersMs = 100;
/** A list waits for seconds if any stream has lost its server. A small account is then asked stream by stream. */
const listMs = 400;
/** A list may come this much later than it is due. */
const lateListMs = 2_000;
const concurrency = 32;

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

export interface AccountOptions extends Pick<FollowContext, "writer" | "watermark" | "now" | "clock"> {
  /** The streams that are listed. Default: all. */
  readonly only?: ((stream: string) => boolean) | undefined;
  readonly earlyRoom: EarlyRoom;
  readonly servers: ConfirmedServers;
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
  readonly #silent: SilentPoll;
  /** When silent polls last stood in for a list, by the monotonic clock. */
  #polledAt = Number.NEGATIVE_INFINITY;
  readonly standing: AccountStanding;
  /** Of the last list: the wanted streams that had no chain, or were not the stream of their chain any more. */
  #unknown: ReadonlyMap<string, StreamInfo> = new Map();
  /** The names in the last list. */
  listed: ReadonlySet<string> = new Set();
  /** The size of each listed stream when it was last seen. */
  #sizes = new Map<string, number>();
  #tailed: ReadonlySet<FollowedStream> = new Set();
  #advisories: { readonly session: Session; readonly stop: () => void } | undefined;
  /** The session whose user may not subscribe to advisories. */
  #withoutAdvisories: Session | undefined;
  #updates: { readonly session: Session; readonly stop: () => void } | undefined;
  #ticks = 0;
  /** How many lists are under way, and when the last one was asked for. */
  #lists = { count: 0, askedAt: Number.NEGATIVE_INFINITY };
  /** Memory is full, and the store has taken nothing since the last tick. Streams are then listed, but add no states. */
  #isStoreAway = false;
  #lastStored: string | undefined;
  #glance: Promise<void> | undefined;
  #state: "new" | "started" | "closed" = "new";
  #server: string | undefined;
  /** When another server, or the same after a restart, was first seen; by the monotonic clock. */
  reconnectedAt = Number.NEGATIVE_INFINITY;

  constructor(session: Session, options: AccountOptions) {
    this.session = session;
    this.#options = options;
    this.#clock = clockOf(options);
    this.standing = new AccountStanding(this.#clock);
    this.#pace = new ListPace(options.pollWithinMs);
    this.#silent = new SilentPoll(this.#clock);
    this.#early = new EarlyTails(options.earlyRoom, this.#clock);
    this.#server = session.api.connection.info?.server_id;
  }

  get isConnected(): boolean {
    const { connection } = this.session.api;
    const isOpen = this.#state !== "closed" && !connection.isClosed() && connection.info !== undefined;
    return isOpen && this.#options.servers.has(this.session);
  }

  get isStarted(): boolean {
    return this.#state !== "new";
  }

  /** The longest regular time between two lists. */
  get listIntervalMs(): number {
    return 1_000 * this.#pace.quietTicks;
  }

  /** Whether a stream that seems at rest can be taken to be so. */
  get isListedInTime(): boolean {
    const { listedAt, listError } = this.standing;
    const dueAt = Math.max(listedAt, this.#polledAt) + this.listIntervalMs + lateListMs;
    return this.isConnected && !listError && this.#clock.monotonic() <= dueAt;
  }

  /** The wanted streams that need a snapshot, also those that do not answer. */
  get withoutChain(): readonly string[] {
    const silent = [...this.standing.silent.keys()].filter(this.#options.isWanted);
    const ended = [...this.streams].flatMap(([name, { end }]) => (end ? name : []));
    return [...[...this.#unknown.keys(), ...silent].filter((name) => !this.streams.has(name)), ...ended];
  }

  /** What the last list said of a stream that has no chain, or is no longer that of its chain. */
  infoOf(name: string): StreamInfo | undefined {
    return this.#unknown.get(name);
  }

  get #isListing(): boolean {
    return this.#lists.count > 0;
  }

  /** Begins to keep the values of buckets, before their first snapshot. Never rejects: the snapshot reports trouble. */
  async prepare(): Promise<void> {
    const askedAt = this.#clock.monotonic();
    const list = await this.session.api.streams(this.#options.only).catch(() => undefined);
    if (list && this.#state === "new") this.#learn(list, askedAt);
  }

  /** Begins a chain, in the place of the stream's last one. `began`: before its backup, by the monotonic clock. */
  add(stream: FollowedStream, began: number): void {
    const { name } = stream.info.config;
    const early = this.#early.take(name);
    if (early) stream.feed.adopt(early, stream.info);
    this.streams.set(name, stream);
    this.standing.confirm(stream, began);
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
  async tick(): Promise<void> {
    if (this.#state === "new" || !this.#lookAround()) return;
    this.#ticks++;
    this.#pace.tick();
    this.#placeTails();
    void askConsumers(this.session, this.streams.values(), this.#clock.monotonic());
    const isListedRarely = this.#pace.quietTicks > 1;
    if (isListedRarely) wakeRecent(this.streams.values(), this.#clock.monotonic());
    const stepped = new Set<FollowedStream>();
    const steps = this.#stepAll(stepped);
    // A list may take long, so the streams whose tails have news do not wait for it.
    const polled = async (): Promise<void> => {
      await this.#glance;
      const size = isListedRarely ? await this.#compareSize(steps) : undefined;
      if (this.#isListing || !this.#pace.isDue) return;
      const isPolled = this.#mayPollSilently && !this.#needsList && (await this.#pollSilently(false));
      if (!isPolled && !this.#isListing) await this.#list(size);
      this.#placeTails();
      await this.#stepAll(stepped);
    };
    const listed = polled();
    await Promise.all([steps, listed, isListedRarely || this.#stepWithoutList(listed, stepped)]);
  }

  /**
   * In the place of `tick` when the follower ends: reads what has happened up to a time, by the monotonic clock. Call it
   * until nothing is missing. Never rejects.
   */
  async complete(time: number): Promise<void> {
    if (!this.#lookAround()) return;
    const isUnlisted = this.standing.listedAt < time || this.withoutChain.length > 0;
    // A list that was asked for earlier proves nothing, and may take seconds.
    const listed = isUnlisted && (!this.#isListing || this.#lists.askedAt < time) && this.#list(undefined);
    if (listed) await endsWithin(listed, listMs, this.#options);
    const unsure = [...this.streams.values()].filter((one) => this.standing.sureAt(one) < time);
    // A large account is not asked stream by stream while its list is under way.
    if (!this.#isListing || this.#pace.quietTicks === 1) for (const one of unsure) if (!one.isStepping) one.wake();
    await this.#stepAll(new Set(), unsure);
  }

  /** Returns whether the servers can be asked. */
  #lookAround(): boolean {
    const { connection } = this.session.api;
    // The request fails at once, and tells why the connection was closed.
    if (connection.isClosed() && this.#state !== "closed" && !this.#isListing) void this.#list(undefined);
    this.#options.servers.lookAt(this.session);
    if (!this.isConnected) return false;
    this.#noteConnection();
    const { isFull, lastStored } = this.#options.writer;
    this.#isStoreAway = isFull && lastStored === this.#lastStored;
    this.#lastStored = lastStored;
    // A change takes less memory than the same messages in a buffer.
    if (this.#isStoreAway) this.spill();
    return true;
  }

  async #stepWithoutList(listed: Promise<void>, stepped: Set<FollowedStream>): Promise<void> {
    await endsWithin(listed, listMs, this.#options);
    if (!this.#isListing) return;
    for (const stream of this.streams.values()) if (!stepped.has(stream)) stream.wake();
    await this.#stepAll(stepped);
  }

  /** Between two ticks: a stream that has become busy gets its consumer, so that the next tick has less to read. */
  glance(): void {
    if (this.#state === "new" || !this.isConnected || this.#isListing || this.#isStoreAway) return;
    this.#noteConnection();
    this.#glance = this.#lookBetweenTicks();
  }

  async #lookBetweenTicks(): Promise<void> {
    const isPolled = this.#mayPollSilently && (await this.#pollSilently(true));
    if (!isPolled) await this.#list(undefined);
    this.#placeTails();
    // Its last messages may soon be overwritten, and then prove nothing.
    for (const stream of this.#tailed) if (stream.feed.needsProof) void this.#step(stream);
  }

  /** Only while all is well, and while advisories tell of new streams and settings. */
  get #mayPollSilently(): boolean {
    if (!this.#silent.isNeeded || this.#pace.quietTicks > 1 || this.#pace.isWanted || this.#isStoreAway) return false;
    const hearsAdvisories = this.#advisories?.session === this.session && this.#withoutAdvisories !== this.session;
    const isInDoubt = [...this.streams.values()].some(({ feed }) => feed.needsProof);
    return hearsAdvisories && !isInDoubt && this.withoutChain.length === 0;
  }

  /** Only a list shows that no new stream has the results of acknowledged messages. */
  get #needsList(): boolean {
    const dueAt = this.standing.listedAt + this.#silent.listEveryMs;
    return this.#options.watermark.isAwaited || this.#clock.monotonic() >= dueAt;
  }

  /** Returns whether that has made a list unnecessary. Streams with news are left to their steps. */
  async #pollSilently(isGlance: boolean): Promise<boolean> {
    const askedAt = this.#clock.monotonic();
    const asked = { ms: this.#clock.now(), at: this.#options.now() };
    const resting = [...this.streams.values()].filter(({ isDue, isStepping }) => !isStepping && (isGlance || !isDue));
    const findings = await this.#silent.poll(this.session.api, resting, isGlance);
    if (!findings || !this.isConnected) return false;
    const { pollWithinMs = Number.POSITIVE_INFINITY } = this.#options;
    let isEnough = true;
    for (const [stream, finding] of findings) {
      if (finding === "unchanged") {
        if (stream.noticeSameEnd(asked)) this.standing.confirm(stream, askedAt);
      } else if (finding === "own-events") {
        // The stream is not confirmed while it has unsaved messages, so a strict RPO needs a step sooner.
        if (askedAt + 500 >= this.standing.sureAt(stream) + pollWithinMs) stream.wake();
      } else if (askedAt - stream.activity.at < quietMs) stream.wake();
      // The list gets a stream that has become busy its consumer before its first step.
      else isEnough = false;
    }
    if (isEnough && !isGlance) this.#polledAt = askedAt;
    return isEnough;
  }

  #placeTails(): void {
    if (!this.isConnected) return;
    const free = maxTails - this.#early.size;
    this.#tailed = placeTails(this.session, this.streams.values(), { free, now: this.#clock.monotonic() });
    const { session } = this;
    if (this.#tailed.size === 0 || this.#updates?.session === session || !consumersBlockLimits(session.api)) return;
    this.#updates?.stop();
    const stop = hearUpdates(session, (name, limits) => {
      const stream = this.streams.get(name);
      stream?.feed.makeWay(stream.info.config, limits);
    });
    this.#updates = { session, stop };
  }

  /** Adds all messages that were read to the log. */
  spill(): void {
    for (const stream of this.streams.values()) stream.spill();
  }

  close(reason: string): void {
    this.#state = "closed";
    this.#advisories?.stop();
    this.#updates?.stop();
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
    const listsEverySecond = this.#pace.quietTicks === 1 && !this.#silent.isNeeded;
    if (listsEverySecond && ![...this.streams.values()].some(({ info }) => hasGaps(info.state))) return;
    this.#advisories?.stop();
    const heard = (name: string, isReplaced: boolean): void => {
      const stream = this.streams.get(name);
      if (isReplaced) stream?.doubt();
      stream?.wake();
      stream?.consumers.wake();
      if (!stream && this.#options.isWanted(name)) this.#pace.want();
    };
    const stop = hearAdvisories(session, heard, () => {
      this.#withoutAdvisories = session;
    });
    this.#advisories = { session, stop };
    // No advisory will tell what has happened since the last list.
    if (this.#silent.isNeeded) this.#pace.want();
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

  async #stepAll(stepped: Set<FollowedStream>, among = [...this.streams.values()]): Promise<void> {
    if (this.#isStoreAway) return;
    const due = among.filter((stream) => stream.isDue && !stepped.has(stream));
    for (const stream of due) stepped.add(stream);
    await inParallel(due.sort(byLatestActivity), concurrency, (stream) => this.#step(stream));
  }

  async #step(stream: FollowedStream): Promise<void> {
    const { name } = stream.info.config;
    while (stream.isDue && this.#options.servers.has(this.session)) {
      const ticks = this.#ticks;
      const isTailed = this.#tailed.has(stream);
      const began = this.#clock.monotonic();
      const error = await stream.step(this.session, isTailed || this.#pace.quietTicks === 1);
      this.standing.stepped(stream, began, error);
      this.#options.onTrouble(name, error);
      if (error) return;
      this.#sizes.set(name, streamUsageBytes(stream.info));
      // A step that has missed its next second does not wait for the one after.
      const isLate = ticks !== this.#ticks;
      // The step may have closed its consumer, and values are missed until the next one is open.
      if (isLate || (isTailed && !stream.feed.tail)) this.#placeTails();
      if (!isLate || this.#isStoreAway) return;
    }
  }

  async #list(size: Size | undefined): Promise<void> {
    const { session } = this;
    const askedAt = this.#clock.monotonic();
    this.#lists = { count: this.#lists.count + 1, askedAt };
    this.#pace.spend();
    try {
      const asked = { ms: this.#clock.now(), at: this.#options.now() };
      const expected = [...this.listed, ...this.streams.keys()];
      const list = await listReachableStreams(session.api, { expected }, this.#options.only);
      if (askedAt < this.standing.listedAt) return;
      const infos = new Map(list.streams.map((info) => [info.config.name, info]));
      for (const [name, stream] of this.streams) {
        const info = infos.get(name);
        if (info) stream.feed.backlog.see(info.state);
        stream.notice(session, info, asked);
        if (info && isLeaderResponse(info) && !stream.end && !stream.isDue && !stream.isStepping)
          this.standing.confirm(stream, askedAt);
      }
      this.#learn(list, askedAt);
      this.#size.listed(size, this.#knownBytes);
      this.#options.onTrouble(undefined, undefined);
    } catch (error) {
      this.#pace.want();
      if (askedAt < this.standing.listedAt) return;
      this.standing.listError = asRelightError(error);
      this.#options.onTrouble(undefined, this.standing.listError);
    } finally {
      this.#lists.count--;
    }
  }

  #learn(list: StreamList, askedAt: number): void {
    const { streams, missing } = list;
    const isWaiting = ({ config: { name } }: StreamInfo): boolean => {
      const known = this.streams.get(name);
      return known ? known.end !== undefined : this.#options.isWanted(name);
    };
    const isOther = ({ config, created }: StreamInfo): boolean =>
      created !== (this.streams.get(config.name)?.info.created ?? created);
    const unknown = streams.filter((info) => isWaiting(info) || isOther(info));
    this.#unknown = new Map(unknown.map((info) => [info.config.name, info]));
    this.listed = new Set([...streams.map(({ config }) => config.name), ...missing]);
    this.standing.listed(askedAt, list);
    this.#silent.learn(this.session.api, streams);
    this.#pace.streams = Math.max(this.listed.size, this.streams.size);
    this.#sizes = new Map(streams.map((info) => [info.config.name, streamUsageBytes(info)]));
    if (this.isConnected) this.#early.update(this.session, unknown.filter(isWaiting), maxTails - this.#tailed.size);
  }
}

import { asRelightError, type RelightError } from "../../errors.ts";
import { inParallel } from "../../in-parallel.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import type { FollowedStream } from "./followed-stream.ts";
import type { LogWriter } from "./log-writer.ts";

/** The most consumers that Relight keeps open in an account, and how many of them get a connection of their own. */
const mostTails = 256;
const mostHeavyTails = 4;
/** Messages in a second from which a connection pays. */
const heavyMessages = 1_000;
/** A stream without a message for this long is quiet. */
const quietMs = 60_000;
/** Each stream adds this to the time between two lists, so that listing takes the same share of a core. */
const listMsPerStream = 4;
/** Streams whose consumers are asked in one second. */
const mostConsumerLists = 50;
const atOnce = 16;

/** How a stream is followed. */
export interface StreamPromise {
  /** "consumer": each message is read as it comes. "poll": one that is gone again within `withinMs` is missed. */
  readonly by: "consumer" | "poll";
  /** A busy stream gets a consumer. */
  readonly mayGetConsumer: boolean;
  /** A change is noticed after at most this time. */
  readonly withinMs: number;
}

export interface AccountOptions {
  readonly writer: LogWriter;
  /** The streams that are listed. Default: all. */
  readonly only?: ((stream: string) => boolean) | undefined;
  readonly isWanted: (stream: string) => boolean;
  /** Gets each failure, and undefined when that stream, or the account's list, works again. */
  readonly onTrouble: (stream: string | undefined, error: RelightError | undefined) => void;
}

/** Follows the busy streams of an account, and polls all. */
export class FollowedAccount {
  readonly #options: AccountOptions;
  session: Session;
  readonly streams = new Map<string, FollowedStream>();
  /** Wanted streams of the last list that have no chain. */
  unknown: readonly string[] = [];
  /** The names in the last list. */
  listed: ReadonlySet<string> = new Set();
  #ticksToList = 0;
  #isListing = false;
  #server: string | undefined;
  /** When another server, or the same after a restart, was first seen; by `performance.now()`. */
  reconnectedAt = Number.NEGATIVE_INFINITY;

  constructor(session: Session, options: AccountOptions) {
    this.session = session;
    this.#options = options;
    this.#server = session.api.connection.info?.server_id;
  }

  get #listTicks(): number {
    return Math.max(1, Math.round((Math.max(this.listed.size, this.streams.size) * listMsPerStream) / 1_000));
  }

  promiseOf({ feed, info }: FollowedStream): StreamPromise {
    const by = feed.tail ? "consumer" : "poll";
    return { by, mayGetConsumer: feed.mayTail(this.session, info), withinMs: this.#listTicks * 1_000 };
  }

  /** Call it about every second. It resolves when the steps that it began have ended, and never rejects. */
  async tick({ isLast = false } = {}): Promise<void> {
    const { connection } = this.session.api;
    if (connection.isClosed() || connection.info === undefined) return;
    if (connection.info.server_id !== this.#server) {
      this.reconnectedAt = performance.now();
      for (const { feed } of this.streams.values()) feed.doubt();
    }
    this.#server = connection.info.server_id;
    if (this.#options.writer.isFull) {
      for (const stream of this.streams.values()) stream.spill();
      return;
    }
    if (!isLast) this.placeTails();
    const asking = this.#askConsumers(isLast);
    if (isLast) await asking;
    const stepped = new Set<FollowedStream>();
    const isListDue = (--this.#ticksToList <= 0 || isLast) && !this.#isListing;
    // A list may take long, so the streams whose tails have news do not wait for it.
    await Promise.all([this.#stepAll(stepped), isListDue && this.#list().then(() => this.#stepAll(stepped))]);
  }

  async #stepAll(stepped: Set<FollowedStream>): Promise<void> {
    const due = [...this.streams.values()].filter((stream) => stream.isDue && !stepped.has(stream));
    for (const stream of due) stepped.add(stream);
    await inParallel(due, atOnce, async (stream) => {
      const { name } = stream.info.config;
      if (stream.isDue && !this.#options.writer.isFull) this.#options.onTrouble(name, await stream.step(this.session));
    });
  }

  async #list(): Promise<void> {
    const { session } = this;
    [this.#isListing, this.#ticksToList] = [true, this.#listTicks];
    try {
      const askedMs = Date.now();
      const { streams, missing } = await session.api.streams(this.#options.only);
      const infos = new Map(streams.map((info) => [info.config.name, info]));
      for (const [name, stream] of this.streams) stream.notice(session, infos.get(name), askedMs);
      this.unknown = [...infos.keys()].filter((name) => !this.streams.has(name) && this.#options.isWanted(name));
      this.listed = new Set([...infos.keys(), ...missing]);
      this.#options.onTrouble(undefined, undefined);
    } catch (error) {
      this.#options.onTrouble(undefined, asRelightError(error));
    } finally {
      this.#isListing = false;
    }
  }

  async #askConsumers(isLast: boolean): Promise<void> {
    const now = performance.now() + (isLast ? 2_000 : 100);
    const due = [...this.streams.values()]
      .filter(({ consumers, info, end }) => !end && consumers.dueAt(info) <= now)
      .sort((a, b) => a.consumers.dueAt(a.info) - b.consumers.dueAt(b.info));
    await Promise.all(due.slice(0, mostConsumerLists).map(({ consumers, info }) => consumers.ask(this.session, info)));
  }

  /** Busy streams get the consumers first, and then quiet ones in which a value can overwrite another. */
  placeTails(): void {
    const { session } = this;
    const quietBefore = performance.now() - quietMs;
    const isBusy = ({ activity }: FollowedStream): boolean => activity.at > quietBefore;
    const overwrites = ({ info }: FollowedStream): boolean => overwritesMessages(info.config);
    // Among equals, those that have a consumer keep it.
    const rank = (one: FollowedStream): number => 4 * +isBusy(one) + 2 * +overwrites(one) + +Boolean(one.feed.tail);
    const all = [...this.streams.values()].filter(({ end }) => !end);
    const wanting = all.filter((one) => (isBusy(one) || overwrites(one)) && one.feed.mayTail(session, one.info));
    const chosen = new Set(wanting.sort((a, b) => rank(b) - rank(a)).slice(0, mostTails));
    let heavy = all.filter(({ feed }) => feed.tail?.isHeavy).length;
    for (const stream of all) {
      const { feed, info, activity, isStepping } = stream;
      if (isStepping || feed.needsProof) continue;
      const isHeavy = isBusy(stream) && activity.messages >= heavyMessages && heavy < mostHeavyTails;
      if (!chosen.has(stream)) feed.closeTail();
      else if (!feed.tail || (isHeavy && !feed.tail.isHeavy)) {
        feed.openTail(session, info, isHeavy);
        if (isHeavy) heavy++;
      }
    }
  }
}

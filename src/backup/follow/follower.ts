import type { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { ConfirmationWriter } from "../../repository/log/confirmations.ts";
import { followedBelowMs } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { inShard, isInShard } from "../../repository/snapshots/shard.ts";
import type { Clock } from "../../system/clock.ts";
import { clockOf } from "../../system/context.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { shortNameList } from "../../text/text.ts";
import type { RepositoryBackup } from "../repository/backup-to-repository.ts";
import type { FailedAccount, NamedSession } from "../repository/named-accounts.ts";
import { Chains } from "./chains.ts";
import { ConfirmedServers } from "./confirmed-servers.ts";
import { earlyBytes } from "./early-tails.ts";
import { FollowedAccount } from "./followed-account.ts";
import { FollowedOutputs } from "./followed-outputs.ts";
import { FollowedSpans } from "./followed-spans.ts";
import type { FollowContext } from "./followed-stream.ts";
import { FollowerNotes } from "./follower-notes.ts";
import type { Beside, FollowerOptions, Named } from "./follower-options.ts";
import { GuaranteeReporter } from "./guarantee-reporter.ts";
import { type FollowerState, unmovedSince } from "./lagging-streams.ts";
import { lacksError, readLastChanges } from "./last-changes.ts";
import { LogWriter } from "./log-writer.ts";
import { SnapshotAttempts } from "./snapshot-attempts.ts";
import { laneBytes, WaitingSnapshots, type WaitingStream } from "./waiting-snapshots.ts";
import { type Stall, Watchdog } from "./watchdog.ts";

const tickMs = 1_000;
/** An object waits this long for the streams of its second. Slower ones get another object. */
const patienceMs = 300;
/** A backup waits at most this long in each second, so that it ends even if the log never rests. */
const precedenceMs = 600;
/** Up to this many streams are also listed between two ticks. A request costs as much as some streams. */
const maxGlanced = 100;
const streamsPerRequest = 10;
/** From the signal until the last changes must be read, and be stored. A container is killed after 10 s. */
const endMs = { patient: { read: 5_500, stored: 7_000 }, brief: { read: 2_000, stored: 4_000 } };
const notesMs = 1_000;
const concurrency = 16;

/** Writes what happens to streams into the log, starting from the snapshots that it learns of. */
export class Follower {
  readonly #repository: Repository;
  readonly #options: FollowerOptions;
  readonly #clock: Clock;
  readonly #stop = new AbortController();
  readonly #context: FollowContext;
  readonly #accounts = new Map<string, FollowedAccount>();
  readonly #chains: Chains;
  readonly #outputs: FollowedOutputs;
  readonly #attempts: SnapshotAttempts;
  readonly #snapshots: WaitingSnapshots;
  readonly #watchdog = new Watchdog();
  readonly #notes: FollowerNotes | undefined;
  readonly #state: FollowerState & { strangers: readonly Named[] };
  #watchedAt: number;
  readonly #troubled = new Set<string>();
  readonly #promises: GuaranteeReporter;
  readonly #servers: ConfirmedServers;
  readonly #earlyRoom = { bytes: earlyBytes };
  /** Ends when the changes of this second are durable. */
  #second: Promise<unknown> = Promise.resolve();
  /** From the monotonic clock to the store's. This host's stands in until the first backup. */
  #offsetMs: number;
  #isConfirming = false;
  readonly #spans: FollowedSpans;

  constructor(repository: Repository, options: FollowerOptions) {
    this.#repository = repository;
    const { shard } = options;
    const clock = clockOf(options);
    this.#clock = clock;
    this.#offsetMs = clock.now() - clock.monotonic();
    this.#watchedAt = clock.monotonic();
    this.#promises = new GuaranteeReporter(clock);
    this.#servers = new ConfirmedServers(options.confirmSite, (error) =>
      this.#trouble("checking which site the servers belong to", error),
    );
    this.#attempts = new SnapshotAttempts(clock);
    this.#spans = new FollowedSpans(repository, options.rpoOf ?? (() => followedBelowMs));
    this.#notes = options.notes && new FollowerNotes(repository, clock, options.notes);
    this.#options = { ...options, isWanted: (one) => isInShard(one, shard) && options.isWanted(one) };
    const { signal } = this.#stop;
    const now = (): number => Math.floor(this.#offsetMs + this.#clock.monotonic());
    const writer = new LogWriter(repository, {
      now,
      signal,
      clock,
      shard,
      onTrouble: (error) => this.#trouble("writing to the repository", error),
      gather: () => {
        for (const account of this.#accounts.values()) account.spill();
      },
    });
    this.#state = { accounts: this.#accounts, strangers: [], attempts: this.#attempts, writer };
    this.#outputs = new FollowedOutputs(this.#state, clock);
    this.#snapshots = new WaitingSnapshots({
      clock,
      snapshot: (streams) => this.beside(streams, async (beside) => options.snapshot?.(streams, beside)),
      onEnd: (error) => this.#trouble("taking a snapshot of changed streams", error),
    });
    const { hash } = repository;
    this.#context = {
      hash,
      writer,
      watermark: this.#outputs.watermark,
      // A shard's list lacks the streams of the other shards.
      scope: () => (shard ? undefined : this.#outputs.scope),
      signal,
      clock,
      expectPurges: options.expectPurges ?? [],
      now: () => new Date(now()).toISOString(),
    };
    this.#chains = new Chains(repository, this.#accounts, this.#context, options.onEvent);
  }

  /** The streams that cannot be followed before a snapshot has looked at them. */
  get waiting(): readonly WaitingStream[] {
    return this.#chains.waitingIn(({ isStarted }) => isStarted);
  }

  /** The streams of accounts that no backup has looked at, by "ACCOUNT/STREAM", as `prepare` has found them. */
  get unvisited(): ReadonlyMap<string, StreamInfo> {
    const fresh = [...this.#accounts].filter(([, { isStarted }]) => !isStarted);
    return new Map(
      fresh.flatMap(([account, owner]) =>
        owner.withoutChain.flatMap((stream) => {
          const info = owner.infoOf(stream);
          return info ? [[keyOf({ account, stream }), info] as const] : [];
        }),
      ),
    );
  }

  /** The streams that are behind and have not moved for a while. */
  get stalls(): readonly Stall[] {
    return this.#watchdog.stalls;
  }

  /** The same for the last second or longer. Most of them are about to move. */
  get suspects(): readonly Stall[] {
    return this.#watchdog.suspects;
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

  /** Runs a backup of these streams, or of all, so that its progress and its failure explain them. Throws what it throws. */
  beside<Result>(streams: readonly string[] | undefined, backUp: (beside: Beside) => Promise<Result>): Promise<Result> {
    return this.#attempts.watch(streams, (moved) =>
      backUp({ giveWay: () => this.#second.then(moved), onRead: moved, onResult: moved, signal: this.#stop.signal }),
    );
  }

  /** Whether a backup of this very stream is running. `key`: "ACCOUNT/STREAM". */
  isUnderWay(key: string): boolean {
    return this.#attempts.isUnderWay(key);
  }

  /** Takes all streams that were seen in another way than by listing their accounts. */
  expect(streams: readonly Named[]): void {
    this.#state.strangers = streams.filter((one) => !this.#accounts.has(one.account) && this.#options.isWanted(one));
  }

  /** Takes all accounts that were named and could not be connected to. */
  expectAccounts(failed: readonly FailedAccount[]): void {
    for (const { account, error } of failed) this.#attempts.fail(account, error);
    const unknown = failed.filter(({ account }) => !this.#accounts.has(account));
    this.#state.strangers = unknown.map(({ account }) => ({ account, stream: "*" }));
  }

  /**
   * Call it before a backup. Buckets of new accounts then miss no value during that, and the others go on with their
   * new connections. `confirmed`: the ids of the servers that are known to be the repository's site. Never rejects.
   */
  async prepare(sessions: readonly NamedSession[], confirmed: readonly string[]): Promise<void> {
    const fresh = sessions.filter(({ account }) => !this.#accounts.has(account));
    this.#servers.add(confirmed);
    for (const { account, session } of sessions) this.#accountOf(account, session).session = session;
    await inParallel(fresh, concurrency, ({ account, session }) => this.#accountOf(account, session).prepare());
  }

  /** From now on, a stream of these accounts that has no chain waits for a snapshot of its own. */
  start(sessions: readonly NamedSession[]): void {
    for (const { account } of sessions) this.#accounts.get(account)?.start();
  }

  /** Starts chains at a backup. `began`: before its run, by the monotonic clock. Throws the store's errors. */
  async learn(backup: RepositoryBackup, sessions: readonly NamedSession[], began: number): Promise<void> {
    const { snapshot, results } = backup;
    this.#attempts.learn(backup);
    const storeTime = await this.#repository.store.now();
    this.#offsetMs = Math.max(storeTime.getTime(), Date.parse(snapshot.finished)) - this.#clock.monotonic();
    for (const { account, session } of sessions) {
      const owner = this.#accountOf(account, session);
      // A long backup may have outlived its connections.
      if (!session.api.connection.isClosed()) owner.session = session;
    }
    const stored = results.filter((one) => one.status === "stored").filter(this.#options.isWanted);
    await inParallel(stored, concurrency, (result) => this.#chains.learn(result, began));
    this.#chains.dropVanished(snapshot.streams);
    const keys = new Set(stored.map(keyOf));
    this.#state.strangers = this.#state.strangers.filter((one) => !keys.has(keyOf(one)));
    this.start(sessions);
  }

  /**
   * Follows until the signal is aborted, and then stores all that has happened until then. Resolves with what the store
   * lacks. Unless it `isPatient` then, it makes no more snapshots, and ends sooner.
   */
  async run(signal: AbortSignal, isPatient = (): boolean => true): Promise<RelightError | undefined> {
    while (!signal.aborted) {
      const next = this.#clock.sleep(tickMs, signal);
      const half = this.#clock.sleep(tickMs / 2, signal);
      this.#watch();
      this.#outputs.advanceWatermark();
      const stepped = Promise.all([...this.#accounts.values()].map((account) => account.tick()));
      this.#second = Promise.race([this.#store(stepped, signal), this.#clock.sleep(precedenceMs, signal)]);
      await Promise.race([stepped, this.#clock.sleep(patienceMs, signal)]);
      this.#chains.noteEnds();
      void this.#confirm();
      await half;
      if (!signal.aborted) this.#beginSnapshots(this.waiting);
      const accounts = [...this.#accounts.values()];
      const cost = accounts.reduce((sum, { listed }) => sum + streamsPerRequest + listed.size, 0);
      if (cost <= maxGlanced && !signal.aborted) for (const account of accounts) account.glance();
      await next;
      if (!signal.aborted) this.#beginSnapshots(this.waiting);
    }
    return await this.#end(isPatient());
  }

  #watch(): void {
    const since = this.#watchedAt;
    this.#watchedAt = this.#clock.monotonic();
    const now = this.#context.now();
    const { began, ended } = this.#watchdog.look(unmovedSince(this.#state, since), now);
    const namesOf = ({ streams }: Stall): string => shortNameList(streams.map(keyOf));
    for (const stall of ended) this.#options.onEvent?.({ kind: "recovered", what: namesOf(stall), stall });
    for (const stall of began)
      this.#options.onEvent?.({ kind: "trouble", what: namesOf(stall), error: stall.cause, stall });
    const { stalls } = this.#watchdog;
    // A follower whose first snapshot fails has never followed, and leaves no note that says so.
    if (stalls.length > 0 || [...this.#accounts.values()].some(({ isStarted }) => isStarted))
      this.#notes?.tell(stalls, now);
  }

  #beginSnapshots(waiting: readonly WaitingStream[]): void {
    const { snapshot, audit, maxSnapshotBytes = Number.POSITIVE_INFINITY } = this.#options;
    if (!snapshot) return;
    // Regular snapshots try again what one of these has reported.
    const strangers = this.#state.strangers
      .filter((one) => one.stream !== "*" && !this.#attempts.isReported(one))
      .map((one) => ({ account: one.account, key: keyOf(one), isGone: false, bytes: laneBytes.medium }));
    const reachable = waiting.filter(({ account }) => this.#accounts.get(account)?.isConnected);
    const own = [...reachable, ...strangers].filter(({ bytes }) => bytes <= maxSnapshotBytes);
    const byKey = new Map([...(audit?.waiting ?? []), ...own].map((stream) => [stream.key, stream]));
    this.#snapshots.begin(
      [...byKey.values()],
      (key) => this.#attempts.isUnderWay(key) || audit?.isRecording(key) === true,
    );
  }

  async #end(isPatient: boolean): Promise<RelightError | undefined> {
    const { writer, now, signal } = this.#context;
    const limits = isPatient ? endMs.patient : endMs.brief;
    const storedBy = this.#clock.monotonic() + limits.stored;
    this.#snapshots.hurry();
    const also = {
      look: async () => await this.#options.lookAtEnd?.(signal),
      beginSnapshots: () => {
        this.#chains.noteEnds();
        this.#beginSnapshots(this.#chains.waitingIn(({ isStarted }) => isStarted || !this.#attempts.isWholeUnderWay));
      },
    };
    const lagging = await readLastChanges(this.#state, {
      clock: this.#clock,
      withinMs: limits.read,
      advanceWatermark: () => this.#outputs.advanceWatermark(),
      ...(isPatient && also),
    });
    const unread = isPatient ? this.#watchdog.stallsOf(lagging, now()) : [];
    const confirmed = this.#chains.confirmed();
    for (const account of this.#accounts.values()) account.close("stopped");
    const isStored = await endsWithin(writer.flush(), storedBy - this.#clock.monotonic(), this.#context);
    const unstored = isStored ? undefined : writer.unstored;
    this.#stop.abort();
    // Nothing else shows where the log ends. No restore needs it, so it may fail.
    const note = { streams: confirmed, last: writer.lastStored };
    const writing = () => [
      note.last && new ConfirmationWriter(this.#repository).write(note, new Date(now())).catch(() => {}),
      this.#notes?.end(unread, now()),
      this.#spans.end(confirmed, Date.parse(now())),
    ];
    if (!unstored) await endsWithin(Promise.all([...writing(), this.#attempts.settled()]), notesMs, this.#context);
    return lacksError(unread, unstored);
  }

  async #confirm(): Promise<void> {
    if (this.#isConfirming) return;
    this.#isConfirming = true;
    const confirmed = this.#chains.confirmed();
    await this.#context.writer.flush();
    if (!this.#stop.signal.aborted) {
      this.#spans.observe(confirmed, Date.parse(this.#context.now()));
      await this.#options.onConfirmed?.(confirmed);
    }
    this.#isConfirming = false;
  }

  /** Stores the changes of a second. A slow stream holds up no other. */
  async #store(stepped: Promise<unknown>, signal: AbortSignal): Promise<void> {
    const done = stepped.then(() => true);
    let stored: Promise<void> | undefined;
    for (let isDone = false; !isDone && !signal.aborted;) {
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

  #accountOf(account: string, session: NamedSession["session"]): FollowedAccount {
    const known =
      this.#accounts.get(account) ??
      new FollowedAccount(session, {
        writer: this.#context.writer,
        watermark: this.#context.watermark,
        only: inShard(account, this.#options.shard),
        now: this.#context.now,
        clock: this.#clock,
        earlyRoom: this.#earlyRoom,
        servers: this.#servers,
        pollWithinMs: this.#options.pollWithinMs,
        isWanted: (stream) => this.#options.isWanted({ account, stream }),
        onTrouble: (stream, error) =>
          this.#trouble(`continuous backup of ${stream ? keyOf({ account, stream }) : `account ${account}`}`, error),
      });
    if (!this.#accounts.has(account))
      this.#state.strangers = this.#state.strangers.filter((one) => one.account !== account);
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

import type { RepositoryView } from "../../agent/repository-view.ts";
import { measureStoredBytes } from "../../agent/size-meter.ts";
import type { RelightError } from "../../errors.ts";
import { failureOf } from "../../maintenance/overview/alarm.ts";
import type { Repository } from "../../repository/repository.ts";
import { newestTime } from "../../time/newest-time.ts";
import { ActivityLog } from "./activity/activity-log.ts";
import type { OverviewDocument, SessionDocument } from "./api.ts";
import { PastBackups } from "./documents/backups-document.ts";
import { PastDrills } from "./documents/drills-document.ts";
import { overviewDocument } from "./documents/overview-document.ts";
import { PastAlarms } from "./documents/stream-document.ts";
import { StreamHistories } from "./stream-histories.ts";

/** Requests that come together read the repository once. */
const freshMs = 3_000;
/** While somebody looks at the page, the repository is read this often. */
const lookEveryMs = 10_000;
/** Outside the working agent, only a read shows what the agent has found, such as an outage. */
const lookWithoutAgentMs = 4_000;
const timeoutMs = 20_000;
/** Measuring the size lists every pack, so a large repository is measured less often. */
const sizeInterval = { minMs: 60_000, timesListing: 200 };

/** What the page shows of a repository. It is read again when somebody asks. */
export class PageView {
  readonly repository: Repository;
  readonly histories: StreamHistories;
  readonly backups: PastBackups;
  readonly drills: PastDrills;
  readonly alarms: PastAlarms;
  readonly activity: ActivityLog;
  /** Undefined until it has been measured. */
  storedBytes: number | undefined;
  #measureAt = Number.NEGATIVE_INFINITY;
  /** The `#state` that browsers were last notified of. */
  #notifiedState = "";
  readonly #view: RepositoryView;
  readonly #signal: AbortSignal;
  #readAt = Number.NEGATIVE_INFINITY;
  #reading: Promise<void> | undefined;
  #trouble: RelightError | undefined;
  #growing: Promise<void> | undefined;
  #measuring: Promise<void> | undefined;
  /** Called when something is known that was not known before. */
  onChange = (): void => {};

  constructor(repository: Repository, view: RepositoryView, signal: AbortSignal) {
    this.repository = repository;
    this.#view = view;
    this.#signal = signal;
    this.histories = new StreamHistories(repository, { clock: view.clock });
    this.activity = new ActivityLog(repository);
    this.alarms = new PastAlarms(repository);
    this.backups = new PastBackups(repository);
    this.drills = new PastDrills(repository);
  }

  get facts(): RepositoryView["facts"] {
    return this.#view.facts;
  }

  get now(): Date {
    return this.#view.now;
  }

  get failures(): RepositoryView["failures"] {
    return this.#view.failures;
  }

  /** Refreshes if that is due, or if the agent, which shares the facts, has changed them. Throws like `refresh`. */
  async poll(): Promise<void> {
    if (this.#state !== this.#notifiedState) this.outdate();
    if (this.#view.clock.monotonic() - this.#readAt >= this.lookEveryMs) await this.refresh();
  }

  /** A strict `rpo` makes it shorter. */
  get lookEveryMs(): number {
    return Math.min(this.#view.failures ? lookEveryMs : lookWithoutAgentMs, 2 * this.#view.freshMs);
  }

  /** Throws what the repository throws, unless it was read before. */
  async refresh(): Promise<void> {
    if (this.#view.clock.monotonic() - this.#readAt > Math.min(freshMs, this.#view.freshMs)) {
      this.#reading ??= this.#read().finally(() => {
        this.#reading = undefined;
      });
      await this.#reading;
    }
    if (this.#trouble && !this.#view.isRead) throw this.#trouble;
  }

  /** Makes the next refresh read the repository. */
  outdate(): void {
    this.#readAt = Number.NEGATIVE_INFINITY;
  }

  /** As of the last refresh. */
  overview(): Omit<OverviewDocument, keyof SessionDocument> {
    const { now, whereabouts, failures } = this.#view;
    // Alarms that could not be stored get their cause from what this process has seen.
    const known = this.#trouble ? { ...failures, repository: failureOf(this.#trouble) } : failures;
    const facts = { ...this.#view.facts, failures: known };
    return overviewDocument({
      facts,
      now,
      whereabouts,
      address: this.repository.store.address,
      trouble: this.#trouble,
      histories: this.histories,
      clusterFaults: this.#view.clusterFaults?.(),
    });
  }

  /** Waits until all that was begun has ended. */
  async end(): Promise<void> {
    await Promise.all([this.#reading, this.#growing, this.#measuring]);
  }

  async #read(): Promise<void> {
    // The first read may take long. After that, old facts with a warning are better than a page that hangs.
    if (this.#view.isRead) await this.#view.tryRefresh(timeoutMs);
    else await this.#view.refresh({ force: true }).catch(() => {});
    this.#trouble = this.#view.trouble;
    this.#readAt = this.#view.clock.monotonic();
    // When a follower dies, only the time tells that the loss grows.
    const isFollowed = this.facts.followed !== undefined || 2 * this.#view.freshMs < lookEveryMs;
    const state = this.#state;
    if (isFollowed || state !== this.#notifiedState) this.onChange();
    this.#notifiedState = state;
    // How streams have grown takes longer to read, and the page can wait for it.
    this.#growing ??= this.#grow().finally(() => {
      this.#growing = undefined;
    });
    this.#measuring ??= this.#measureSize().finally(() => {
      this.#measuring = undefined;
    });
  }

  /** Refreshes, and waits until `histories` has all snapshots. Throws what {@link refresh} throws. */
  async refreshHistories(): Promise<void> {
    await this.refresh();
    await this.#growing;
  }

  async #grow(): Promise<void> {
    // What fails here is tried again with the next refresh, which tells it.
    const isNew = await this.histories.update(this.#signal).catch(() => false);
    if (isNew) this.onChange();
  }

  async #measureSize(): Promise<void> {
    const { clock } = this.#view;
    const startedAt = clock.monotonic();
    if (startedAt < this.#measureAt || this.#trouble || this.facts.streams.length === 0) return;
    const previousBytes = this.storedBytes;
    this.storedBytes = await measureStoredBytes(this.repository).catch(() => undefined);
    const listingMs = clock.monotonic() - startedAt;
    this.#measureAt = startedAt + Math.max(sizeInterval.minMs, sizeInterval.timesListing * listingMs);
    if (this.storedBytes !== previousBytes) this.onChange();
  }

  /** Differs when the page would show something else, apart from the time. */
  get #state(): string {
    const { streams, drills, newest, restores, abandoned, merging, followed, shards, outage } = this.#view.facts;
    const last = newestTime([...streams, ...(followed?.streams.values() ?? [])].map(({ takenAt }) => takenAt));
    const reports = [...Object.values(newest).map((one) => one?.at), ...(shards ?? []).map((one) => one.isRunning)];
    const drilled = newestTime([...drills.values()].map(({ lastAt }) => lastAt));
    return [
      this.#trouble?.code,
      streams.length,
      last,
      drilled,
      restores.at(-1)?.at,
      abandoned.length,
      merging.length,
      outage?.since,
      this.#view.clusterFaults?.().length || "",
      ...reports,
    ].join(" ");
  }
}

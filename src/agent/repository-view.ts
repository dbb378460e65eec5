import { asRelightError, isRelightError, type RelightError } from "../errors.ts";
import { nowhere, type Whereabouts } from "../hints/suggested-commands.ts";
import { type Alarm, type Failure, failureOf, type RaisedAlarm } from "../maintenance/overview/alarm.ts";
import { type AlarmObservation, nextAlarms } from "../maintenance/overview/alarm-life.ts";
import { observeAlarms } from "../maintenance/overview/alarms.ts";
import { FactReader, noFacts, type RepositoryFacts, type WorkFailures } from "../maintenance/overview/facts.ts";
import { withConfirmed } from "../maintenance/overview/followed-facts.ts";
import { overviewOf, type RepositoryOverview } from "../maintenance/overview/overview.ts";
import { TailShares } from "../maintenance/overview/tail-shares.ts";
import { strictestLossMs } from "../repository/reports/targets.ts";
import type { Repository } from "../repository/repository.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import type { Snapshot } from "../repository/snapshots/snapshot.ts";
import type { Clock } from "../system/clock.ts";
import { type Context, clockOf } from "../system/context.ts";
import { endsWithin } from "../system/ends-within.ts";
import { timeText } from "../text/text.ts";
import type { SeenFault } from "./cluster-alarms.ts";
import { silentStore } from "./store-faults.ts";

/** The repository is read again after this time, because other processes may write to it. */
const oldMs = 60_000;
/** An alarm about a loss should end soon after somebody has undone that. */
const oldWithLossMs = 5_000;
const promptMs = 2_000;
/** Reading the store's clock takes a write, so a routine read does it only this often. */
const oldClockMs = 600_000;
/** A quiet repository gets a complete read this often. */
const oldCompleteReadMs = 900_000;

/** What the repository says, as this process read it last, with the time by the store's clock. */
export class RepositoryView {
  readonly #repository: Repository;
  readonly #reader: FactReader;
  readonly #tails: TailShares;
  readonly #fileTargets: RepositoryFacts["fileTargets"];
  #aheadMs = 0;
  /** This host's two clocks when `#aheadMs` was measured. */
  #measured: { readonly now: number; readonly monotonic: number } | undefined;
  #readAt = Number.NEGATIVE_INFINITY;
  #changedAt = Number.NEGATIVE_INFINITY;
  #backedUpAt = Number.NEGATIVE_INFINITY;
  #completeReadAt = Number.NEGATIVE_INFINITY;
  #confirmed: ReadonlyMap<string, string> = new Map();
  #trouble: RelightError | undefined;
  /** A read that took too long and has not ended yet. */
  #overdue: Promise<void> | undefined;
  /** This host's clock. {@link now} corrects it by the store's. */
  readonly clock: Clock;
  facts: RepositoryFacts = noFacts;
  /** Set while this process does the agent's work. Alarms name these as their causes. */
  failures: WorkFailures | undefined;
  /** Set while this process watches the cluster. */
  clusterFaults: (() => readonly SeenFault[]) | undefined;
  /** Set while this process follows streams: why those have not moved that are behind just now. */
  unmoved: (() => RepositoryFacts["unmoved"]) | undefined;
  /** The last failure that this process has logged. */
  #lastFailure: Failure | undefined;
  /** Set while this process watches the servers for what killed restores have left. */
  seen: RepositoryFacts["seen"];
  /** The size of the packs and the log. Set while this process does the work for the whole repository. */
  storedBytes: number | undefined;
  /** The flags for suggested commands about an account. */
  readonly whereabouts: (account: string | null) => Whereabouts;

  constructor(
    repository: Repository,
    whereabouts: (facts: RepositoryFacts, account: string | null) => Whereabouts = () => nowhere,
    context: Context & Pick<RepositoryFacts, "fileTargets"> = {},
  ) {
    this.#fileTargets = context.fileTargets;
    this.clock = clockOf(context);
    this.whereabouts = (account) => whereabouts(this.facts, account);
    this.#repository = repository;
    this.#reader = new FactReader(repository);
    this.#tails = new TailShares(repository);
  }

  get now(): Date {
    return new Date(this.clock.now() + this.#aheadMs);
  }

  get isRead(): boolean {
    return Number.isFinite(this.#readAt);
  }

  /** Why the last read failed; undefined: it succeeded. */
  get trouble(): RelightError | undefined {
    return this.#trouble;
  }

  /** Call it after a write, so that the next refresh reads the repository. */
  outdate(): void {
    this.#changedAt = this.clock.monotonic();
  }

  /** Like `outdate`, after a successful backup, which has checked the repository's configuration and keys itself. */
  outdateByBackup(): void {
    this.#backedUpAt = this.clock.monotonic();
  }

  /** Adds a backup that this process made, in case the next read of the repository fails. */
  learn({ id, streams }: Snapshot): void {
    this.#reader.ownSnapshot = id;
    const known = new Map(this.facts.streams.map((entry) => [keyOf(entry), entry]));
    for (const entry of streams) {
      if ((known.get(keyOf(entry))?.takenAt ?? "") <= entry.takenAt) known.set(keyOf(entry), entry);
    }
    this.facts = { ...this.facts, streams: [...known.values()] };
  }

  /** Adds up to when this process has stored followed streams. That changes too often to be read. */
  confirm(times: ReadonlyMap<string, string>): void {
    // The repository may be gone, and what was written before with it.
    if (this.#trouble) return;
    this.#confirmed = times;
    this.facts = withConfirmed(this.facts, times);
  }

  noteFailure({ text, hint }: Failure): void {
    this.#lastFailure = { text: `at ${timeText(this.now.toISOString())}: ${text}`, hint };
  }

  /** How old the facts may be before their loss looks too high, in ms. */
  get freshMs(): number {
    const targets = this.facts.newest.targets?.content;
    return targets ? strictestLossMs(targets) / 5 : Number.POSITIVE_INFINITY;
  }

  /** Throws what the repository throws; then the facts stay as they were. */
  async refresh({ force = false } = {}): Promise<void> {
    const began = this.clock.monotonic();
    const hasLoss = this.facts.newest.alarms?.content.lasting.some(({ kind }) => kind === "history");
    // A process that does all the work learns of each backup without reading.
    const knowsAll = this.failures !== undefined && !this.facts.shards;
    const maxMs = Math.min(hasLoss ? oldWithLossMs : oldMs, knowsAll ? oldMs : this.freshMs);
    const isOutdated = this.#readAt <= Math.max(this.#changedAt, this.#backedUpAt);
    const isFresh = !isOutdated && began - this.#readAt < maxMs;
    if (!force && isFresh && !this.#trouble) return;
    try {
      const needsClock = force || isOutdated || this.#trouble !== undefined || !this.#knowsClock;
      const mayBeQuiet = !force && knowsAll && this.#mayBeQuiet(began);
      const quietFacts = mayBeQuiet ? await this.#readIfQuiet(needsClock, isOutdated) : undefined;
      const facts = { ...(quietFacts ?? (await this.#readAll(needsClock))), fileTargets: this.#fileTargets };
      const tailShares = await this.#tails.read(facts, this.now);
      // A read that began later may have finished first.
      if (began < this.#readAt) return;
      this.facts = withConfirmed({ ...facts, tailShares }, this.#confirmed);
      this.#readAt = began;
      if (!quietFacts) this.#completeReadAt = began;
      this.#trouble = undefined;
    } catch (error) {
      if (began > this.#readAt) this.#trouble = asRelightError(error);
      throw error;
    }
  }

  async #readAll(needsClock: boolean): Promise<RepositoryFacts> {
    await this.#repository.checkPlace();
    if (needsClock) await this.#readClock();
    return await this.#reader.read(this.now);
  }

  /** Anything in the repository may end an open alarm. A new alarm forces a complete read before it is raised. */
  #mayBeQuiet(now: number): boolean {
    const hasAlarm = Boolean(this.facts.newest.alarms?.content.lasting.length);
    const isCompleteReadDue = this.#readAt <= this.#changedAt || now - this.#completeReadAt >= oldCompleteReadMs;
    return !hasAlarm && !isCompleteReadDue && !this.#trouble && this.#knowsClock && this.#reader.isQuiet(this.now);
  }

  /** It relies on `AgentSite.lookAgain` to outdate the view when the list of sites changes. */
  async #readIfQuiet(needsClock: boolean, maySitesDiffer: boolean): Promise<RepositoryFacts | undefined> {
    try {
      if (needsClock) await this.#readClock();
      return await this.#reader.readIfQuiet(this.now, { maySitesDiffer });
    } catch (error) {
      // The store has been retried already. A complete read explains other errors, and takes rotated keys over.
      if (isRelightError(error, "STORE_FAILED")) throw error;
      return undefined;
    }
  }

  /** False also if this host's clock was set, or the host has slept. */
  get #knowsClock(): boolean {
    if (this.#measured === undefined) return false;
    const ageMs = this.clock.monotonic() - this.#measured.monotonic;
    return ageMs < oldClockMs && Math.abs(this.clock.now() - this.#measured.now - ageMs) < promptMs;
  }

  async #readClock(): Promise<void> {
    // This errs towards a later time, so that the loss is never understated.
    const asked = { now: this.clock.now(), monotonic: this.clock.monotonic() };
    const storeTime = (await this.#repository.store.now()).getTime();
    const isPrompt = this.clock.now() - asked.now < promptMs;
    // A slow answer would move the clock far ahead, and raise false alarms.
    if (isPrompt || !this.isRead) this.#aheadMs = storeTime - asked.now;
    this.#measured = isPrompt ? asked : undefined;
  }

  /** Reads the repository, but gives up waiting if the store hangs. It sets `trouble` and never throws. */
  async tryRefresh(timeoutMs: number): Promise<void> {
    const reading = this.#overdue ?? this.refresh({ force: true }).catch(() => {});
    const isAnswered = await endsWithin(reading, timeoutMs, { clock: this.clock });
    this.#overdue = isAnswered ? undefined : reading;
    if (isAnswered) return;
    void reading.then(() => {
      this.#overdue = undefined;
    });
    this.#trouble = silentStore(this.#repository.store);
  }

  get overview(): RepositoryOverview {
    return overviewOf(this.facts, this.now);
  }

  /** Those that receivers get. */
  get alarms(): readonly Alarm[] {
    const open = this.facts.newest.alarms?.content.lasting ?? [];
    return nextAlarms(open, this.observeAlarms(open)).lasting;
  }

  /** `open` may be newer than the stored alarms. A stalled stream wakes nobody before its `rpo` is used up. */
  observeAlarms(open: readonly RaisedAlarm[]): AlarmObservation {
    const repository = this.#trouble && failureOf(this.#trouble);
    const failures = this.failures && { ...this.failures, repository, last: this.#lastFailure };
    const { at = "", content = { ended: [] } } = this.facts.newest.alarms ?? {};
    const newest = { ...this.facts.newest, alarms: { at, content: { ...content, lasting: open } } };
    const facts = { ...this.facts, newest, failures, seen: this.seen, unmoved: this.unmoved?.() };
    const observation = observeAlarms(facts, this.overview, this.whereabouts);
    const found = observation.found.filter(({ code }) => code !== "not-followed" && code !== "no-follower");
    return { ...observation, found };
  }
}

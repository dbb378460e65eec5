import { asRelightError, isRelightError } from "../errors.ts";
import { failureOf } from "../maintenance/overview/alarm.ts";
import { unfinishedDrills, unfinishedFailure } from "../maintenance/overview/drill-attempts.ts";
import { wholeSite } from "../maintenance/overview/site-facts.ts";
import { endsWithin } from "../system/ends-within.ts";
import type { AgentWork, BackupState } from "./agent-host.ts";
import { Backups } from "./backups.ts";
import { drill } from "./drills.ts";
import { type DueAccount, dueWork, nextBackup, partOfShard } from "./due-work.ts";
import { Following } from "./following.ts";
import type { JobContext } from "./job-context.ts";
import { Jobs } from "./jobs.ts";
import { OutageWatch } from "./outage-watch.ts";
import { PurgeWatch } from "./purge-watch.ts";
import { RepositoryWork } from "./repository-work.ts";
import { ServerProbe } from "./server-probe.ts";
import { ShardMailbox } from "./shard-mailbox.ts";
import { drillWholeSite, isSiteDrillDue } from "./site-drills.ts";
import { SiteWatch } from "./site-watch.ts";

/** How long jobs may take to clean up when the scheduler ends. */
const endMs = 6_000;
const tickMs = 2_000;

/** Does all work while this process has the lease. A shard does the work for the whole repository only in `lead`. */
export class Scheduler implements AgentWork {
  readonly #context: JobContext;
  readonly #jobs: Jobs;
  readonly #backups: Backups;
  readonly #following: Following;
  readonly #probe: ServerProbe;
  readonly #outages: OutageWatch;
  /** Undefined with `audit_events: false`. */
  readonly #purges: PurgeWatch | undefined;
  /** Undefined without a user of the system account. */
  readonly #site: SiteWatch | undefined;
  /** Undefined without shards. */
  readonly #post: ShardMailbox | undefined;
  /** Undefined while another shard does it. */
  #whole: RepositoryWork | undefined;
  /** Somebody has asked for a backup that has not begun yet. */
  #isAsked = false;
  #lastBackup: BackupState["last"] = null;

  constructor(context: JobContext) {
    this.#context = context;
    this.tickedAt = context.clock.monotonic();
    const { signal } = context;
    const { shard } = context.settings;
    this.#jobs = new Jobs(context);
    this.#probe = new ServerProbe(context.settings, () =>
      context.accounts.connected().map(({ session }) => session.api.connection),
    );
    this.#outages = new OutageWatch(context, {
      probe: (stop) => this.#probe.probe(stop),
      record: (what, write) => this.#jobs.record(what, write),
      isLeading: () => this.#whole !== undefined,
    });
    this.#post = shard && new ShardMailbox(context, shard);
    this.#site = context.settings.site && new SiteWatch(context);
    this.#purges =
      context.settings.auditEvents !== false
        ? new PurgeWatch(context, { site: this.#site, isTroubled: (account) => this.#backups.isTroubled(account) })
        : undefined;
    this.#following = new Following(context, {
      backUp: (streams, beside) => this.#backups.runSome(streams, beside),
      audit: this.#purges,
      lookAround: (ending) => this.#backups.lookAround(ending),
    });
    this.#backups = new Backups(context, (job, work) => this.#jobs.begin({ job, signal }, work), {
      following: this.#following,
      purges: this.#purges,
      site: this.#site,
      isLeading: () => this.#whole !== undefined,
      // The stored targets link each configured account to its backups. Without the name, an agent that takes over
      // after the first backup would report that the account has none.
      onAccountsNamed: async () => await this.#whole?.promise(),
    });
  }

  /** When the last tick began, by `clock.monotonic()`. */
  tickedAt: number;

  /** The followed streams that are behind and have not moved. */
  get stalls(): Following["stalls"] {
    return this.#following.stalls;
  }

  get isPaused(): boolean {
    return this.#backups.isPaused;
  }

  get backups(): BackupState {
    const { settings, view } = this.#context;
    return {
      isRunning: this.#isAsked || this.#jobs.isRunning("backup") || (this.#hasPostponed && !this.isPaused),
      isPaused: this.isPaused,
      nextAt: view.trouble ? null : nextBackup(settings.backup, this.#accounts, view.facts, view.overview),
      last: this.#lastBackup,
      failure: view.trouble ? failureOf(view.trouble) : (this.#jobs.failures.backup ?? null),
    };
  }

  backUpNow(): void {
    this.#isAsked = true;
    this.#jobs.wake("backup");
  }

  get #hasPostponed(): boolean {
    return this.#context.accounts.all.some((account) => this.#backups.isPostponed(account));
  }

  get #accounts(): readonly DueAccount[] {
    const { accounts, settings } = this.#context;
    return [
      ...accounts.all,
      // New accounts are found by a backup, so one is due also where no account is known.
      ...(settings.site?.allAccounts ? [{ label: wholeSite, name: null, triedAt: this.#site?.triedAt }] : []),
    ];
  }

  /** Ends when the signal is aborted and all work has ended. Throws WRONG_KEY. */
  async run(): Promise<void> {
    const { view } = this.#context;
    view.failures = this.#jobs.failures;
    const stop = new AbortController();
    const signal = AbortSignal.any([this.#context.signal, stop.signal]);
    const loops = [this.#following.run(signal), this.#purges?.run(signal), this.#outages.run(signal)];
    if (!this.#following.follower)
      loops.push(this.#purges?.runBackups(signal, (streams) => this.#backups.runSome(streams, { signal })));
    await this.#run().finally(async () => {
      view.failures = undefined;
      stop.abort();
      await Promise.all(loops);
      await this.#probe[Symbol.asyncDispose]();
      await this.#site?.[Symbol.asyncDispose]();
    });
  }

  /** Lets a shard also do the work for the whole repository, which has its own lease. It ends with `context`. */
  async lead(context: JobContext): Promise<void> {
    const whole = new RepositoryWork(context, this.#jobs);
    await whole.start();
    this.#whole = whole;
    // Only this shard notes the new streams of all shards, which it does when it backs up.
    this.#isAsked = true;
    while (!context.signal.aborted) await context.clock.sleep(60_000, context.signal);
    this.#whole = undefined;
    await endsWithin(whole.ended(), endMs, context);
  }

  async #run(): Promise<void> {
    const { settings, view, report } = this.#context;
    let isFailing = false;
    const whole = settings.shard ? undefined : new RepositoryWork(this.#context, this.#jobs);
    this.#whole ??= whole;
    await (whole?.start() ?? view.refresh({ force: true }).catch(() => {}));
    const attempts = [...unfinishedDrills(partOfShard(view, settings.shard).facts).values()];
    // A drill that has failed in setup was not killed, and has its own alarm.
    const attempt = attempts.find(({ failure }) => !failure);
    if (attempt) {
      const { text, hint } = unfinishedFailure(attempt);
      report("paused", `${text}; the drill will be retried later`, hint);
    }
    while (!this.#context.signal.aborted) {
      this.tickedAt = this.#context.clock.monotonic();
      try {
        await this.#tick();
        isFailing = false;
      } catch (thrown) {
        // The repository has new keys, which are read when it is opened again.
        if (isRelightError(thrown, "WRONG_KEY")) throw thrown;
        const { message, hint } = asRelightError(thrown);
        if (!isFailing && !this.#context.signal.aborted) report("trouble", message, hint);
        isFailing = true;
        if (this.#isAsked) this.#lastBackup = { at: view.now.toISOString(), ok: false };
        this.#isAsked = false;
      }
      await this.#context.clock.sleep(isFailing ? this.#jobs.againAfterMs : tickMs, this.#context.signal);
    }
    // What does not end in time can be left: a killed backup loses nothing, and the next one goes on from there.
    await endsWithin(Promise.all([whole?.ended(), this.#jobs.settled()]), endMs, this.#context);
  }

  async #tick(): Promise<void> {
    const { settings, view, accounts, repository } = this.#context;
    const jobs = this.#jobs;
    const signal = this.#context.signal;
    const post = this.#post;
    await jobs.readWhatIsDue();
    const stored = view.facts.newest.targets?.content.accounts;
    for (const one of accounts.all) one.name ??= stored?.find(({ label }) => label === one.label)?.name ?? null;
    const request = await post?.openRequest();
    if (post) await jobs.record("shard status", () => post.write(jobs.failures));
    await this.#whole?.promise();
    if (
      this.#following.wantsBackup(jobs.isRunning("backup")) ||
      this.#context.clock.monotonic() > (this.#site?.looksAgainAt ?? Infinity)
    )
      this.#isAsked = true;
    const onCaughtUp = this.#outages.dueBackup();
    if ((request !== undefined || onCaughtUp) && !jobs.isRunning("backup")) this.backUpNow();
    const { facts, overview } = partOfShard(view, settings.shard);
    const due = dueWork(settings, this.#accounts, facts, overview, view.facts.streams.length > 0);
    const late = accounts.all.filter(
      (account) =>
        this.#isAsked ||
        due.backups.includes(account.label) ||
        this.#backups.isPostponed(account) ||
        this.#whole?.awaitsBackup(account),
    );
    const isDue = late.length > 0 || due.backups.includes(wholeSite) || (this.#isAsked && accounts.all.length === 0);
    const isResting = !this.#isAsked && this.#context.clock.monotonic() < this.#backups.restsUntil;
    // A backup that is running may have passed a stream before somebody asked.
    if (!jobs.isRunning("backup")) this.#isAsked = false;
    const onEnd = (ok: boolean): void => {
      const isDelayed = this.isPaused || this.#hasPostponed;
      if (!isDelayed) this.#lastBackup = { at: view.now.toISOString(), ok };
      onCaughtUp?.(ok);
      if (request !== undefined) post?.answer(request, ok && !isDelayed);
    };
    if (isDue && !isResting) jobs.begin({ job: "backup", signal, onEnd }, () => this.#backups.run(late));
    if (!jobs.isRunning("backup")) this.#purges?.connectMissing();
    this.#whole?.begin({ ...due, verification: due.verification || this.#backups.wantsVerification }, () => {
      this.#backups.wantsVerification = false;
    });
    if (jobs.mayReadMuch && due.drills.length > 0 && repository.readsMessages) {
      jobs.begin({ job: "drill", signal }, () => drill(this.#context, due.drills));
    }
    if (jobs.mayReadMuch && repository.readsMessages && isSiteDrillDue(settings, view.facts, view.now)) {
      jobs.begin({ job: "drill", signal }, () => drillWholeSite(this.#context));
    }
    await this.#whole?.recordAlarms();
  }
}

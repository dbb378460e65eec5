import { serverIdsOf } from "../backup/follow/confirmed-servers.ts";
import type { Beside } from "../backup/follow/follower-options.ts";
import { passSiteToFollower } from "../backup/follow/site-watch.ts";
import { backupToRepository, type RepositoryBackup } from "../backup/repository/backup-to-repository.ts";
import { keptText } from "../backup/repository/checkpoint-text.ts";
import type { KeptProgress } from "../backup/repository/kept-progress.ts";
import { repackWarnings } from "../backup/repository/repack-warnings.ts";
import type { SiteSource } from "../backup/repository/site-accounts.ts";
import type { RelightError } from "../errors.ts";
import { inEachAccount } from "../jetstream/accounts/in-each-account.ts";
import { newerServerNotice } from "../jetstream/known-servers.ts";
import { parseServerVersion } from "../jetstream/server-version.ts";
import type { Session } from "../jetstream/session.ts";
import { reportOf } from "../maintenance/overview/facts.ts";
import { nextNewStreams, streamsWithoutBackup } from "../maintenance/overview/new-streams.ts";
import { ifWritable } from "../repository/reports/reports.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { isUnlisted } from "../repository/snapshots/snapshot.ts";
import { countText, formatBytes, groupDigits, shortNameList, shortTextList } from "../text/text.ts";
import type { AgentAccount } from "./agent-accounts.ts";
import { backUpRound, type RoundResult } from "./backup-round.ts";
import { partOfShard } from "./due-work.ts";
import type { Following } from "./following.ts";
import type { JobContext, JobName } from "./job-context.ts";
import { isLeafOutage } from "./leaf-outages.ts";
import { elapsedMs, sharedStreamDetails, streamDetails } from "./log-details.ts";
import { targetsOf } from "./named-targets.ts";
import { request } from "./notifications/request.ts";
import type { PurgeWatch } from "./purge-watch.ts";
import { buildSiteSource } from "./site-round.ts";
import type { SiteWatch } from "./site-watch.ts";

/** An account whose cluster is in trouble is looked at again after this time. */
const obstacleMs = 10_000;
const failuresSaid = 5;

type BeginJob = (job: JobName, work: () => Promise<boolean>) => void;

interface BackupsOptions {
  readonly following?: Following;
  readonly purges?: PurgeWatch | undefined;
  readonly site?: SiteWatch | undefined;
  /** Whether this agent does the work for the whole repository. Default: always. */
  readonly isLeading?: () => boolean;
  /** Called when the accounts of a round have told their names, before any of them is backed up. */
  readonly onAccountsNamed?: () => Promise<void>;
}

/** The backups of a scheduler, and why some of them wait. */
export class Backups {
  readonly #context: JobContext;
  readonly #begin: BeginJob;
  readonly #following: Following | undefined;
  readonly #purges: PurgeWatch | undefined;
  readonly #site: SiteWatch | undefined;
  readonly #isLeading: () => boolean;
  readonly #onAccountsNamed: BackupsOptions["onAccountsNamed"];
  /** Accounts whose cluster is in trouble, since when, and whether that was said. */
  readonly #troubled = new Map<AgentAccount, { readonly since: number; isSaid: boolean }>();
  /** Those of them whose last backup did not run. */
  readonly #postponed = new Set<AgentAccount>();
  /** Large streams whose first backup is under way. */
  readonly #first = new Set<string>();
  /** The log says that once, and not after every backup. */
  #isClockWrong = false;
  #hasMetArchive = false;
  #hasMetNewerServer = false;
  /** A backup has met archived packs. Only a verification raises the alarm, so it should not wait for its time. */
  wantsVerification = false;
  /** No backup should begin before that, by `clock.monotonic()`. */
  restsUntil = 0;

  /** `begin`: begins a job beside this one. */
  constructor(context: JobContext, begin: BeginJob, options: BackupsOptions = {}) {
    const { following, purges, site, isLeading, onAccountsNamed } = options;
    this.#onAccountsNamed = onAccountsNamed;
    this.#following = following;
    this.#purges = purges;
    this.#site = site;
    this.#isLeading = isLeading ?? (() => true);
    this.#context = context;
    this.#begin = begin;
  }

  get isPaused(): boolean {
    return [...this.#troubled.values()].some(({ isSaid }) => isSaid);
  }

  /** A postponed backup stays due, because a requested one would otherwise wait for the schedule. */
  isPostponed(account: AgentAccount): boolean {
    return this.#postponed.has(account);
  }

  /** Whether the last backup found the account's cluster in trouble. */
  isTroubled(account: string): boolean {
    return [...this.#troubled.keys()].some(({ name }) => name === account);
  }

  /** Backs up these accounts, and those that are new. Returns whether all went well. Throws what `backUpRound` throws. */
  run(due: readonly AgentAccount[]): Promise<boolean> {
    return this.#beside(undefined, (beside) => this.#run(due, beside));
  }

  /** Backs up streams that were purged or that a follower waits for, whatever else is running. Throws what a backup throws. */
  async runSome(streams: readonly string[], beside: Pick<Beside, "signal">): Promise<void> {
    const { repository, settings, view, tool, clock } = this.#context;
    const since = clock.monotonic();
    await repository.checkPlace();
    const source = this.#source;
    const confirmSite = (): Promise<void> => this.#context.confirmSite(source, beside.signal);
    await confirmSite();
    const { expectPurges, expectDeletions, compareWithinMs } = targetsOf(this.#context);
    const options = {
      ...beside,
      tool,
      clock,
      shard: settings.shard,
      parallel: settings.backupParallel,
      expectPurges,
      expectDeletions,
      compareWithinMs,
      allowEmpty: true,
    };
    const backup = await backupToRepository(repository, source, {
      ...options,
      streams,
      confirmSite,
      onKept: this.#sayKept,
    });
    view.outdate();
    await this.#say(backup, since, { isWhole: false });
  }

  /** For the end of following: connects again, and shows it what it cannot list. Throws what a survey throws. */
  async lookAround(signal: AbortSignal): Promise<void> {
    const { accounts, clock, confirmSite } = this.#context;
    const follower = this.#following?.follower;
    const closed = accounts.all.filter((one) => accounts.connected([one]).length === 0);
    const { failed } = await inEachAccount({ signal }, { accounts: closed, concurrency: 16 }, (one) =>
      accounts.session({ signal, clock }, one),
    );
    follower?.expectAccounts(failed.map(({ account: { name, label }, error }) => ({ account: name ?? label, error })));
    const source = this.#source;
    if (this.#following?.lacksSessions) {
      const serverIds = serverIdsOf(accounts.connected().map(({ session }) => session));
      await confirmSite(source, signal);
      await this.#following.prepare(serverIds);
    }
    if (follower && "survey" in source) await passSiteToFollower(source, follower, signal);
  }

  get #source(): SiteSource | readonly Session[] {
    const { accounts, settings } = this.#context;
    const site = settings.site?.allAccounts ? this.#site : undefined;
    const source = site && buildSiteSource(site, accounts, [], { isFresh: true });
    return source ?? accounts.connected().map(({ session }) => session);
  }

  #beside<Result>(streams: readonly string[] | undefined, work: (beside?: Beside) => Promise<Result>): Promise<Result> {
    return this.#following?.follower?.beside(streams, work) ?? work();
  }

  async #run(due: readonly AgentAccount[], beside: Beside | undefined): Promise<boolean> {
    const { repository, settings, view, tool, signal, clock } = this.#context;
    const began = view.now.toISOString();
    const since = clock.monotonic();
    const site = settings.site?.allAccounts ? this.#site : undefined;
    const accounts = site ? await site.begin(due) : due;
    if (!site) await this.#findLeftOut();
    const round = await backUpRound(accounts, {
      accounts: this.#context.accounts,
      repository,
      facts: view.facts,
      targets: targetsOf(this.#context),
      site,
      confirmSite: this.#context.confirmSite,
      tool,
      signal,
      clock,
      shard: settings.shard,
      parallel: settings.backupParallel,
      mayWait: (account) => this.#mayWait(account),
      isUnderWay: (stream) => this.#first.has(stream) || this.#following?.follower?.isUnderWay(stream) === true,
      beside,
      onKept: this.#sayKept,
      onListed: async (listed, confirmed) => {
        await this.#purges?.subscribe();
        await this.#following?.prepare(confirmed);
        if (!this.#isLeading()) return;
        await this.#onAccountsNamed?.();
        const streams = nextNewStreams(view.facts, listed, view.now.toISOString());
        if (streams) await ifWritable(reportOf(repository, "new-streams", { streams }));
      },
    });
    const tried = accounts.filter((account) => !round.waiting.has(account));
    for (const account of tried) account.triedAt = began;
    for (const account of due) this.#postponed.delete(account);
    for (const account of round.waiting) this.#postponed.add(account);
    if (site && this.#isLeading()) await site.noteFaults(tried, round.backup?.failedAccounts ?? []);
    this.#sayTrouble(accounts, round.obstacles);
    this.#sayNewerServer();
    if (round.waiting.size > 0) this.restsUntil = clock.monotonic() + obstacleMs;
    if (round.large.length > 0) {
      this.#begin("first-backup", () => this.#runLarge(round.large, round.beginLarge));
      // An account may have no other stream yet, and its next one must not wait for these.
      this.#following?.follower?.start(this.#context.accounts.connected(tried));
    }
    return round.backup === undefined || (await this.#say(round.backup, since));
  }

  /** Finds the accounts that the agent leaves out. A backup waits for that only while it lacks their names. */
  async #findLeftOut(): Promise<void> {
    const isKnown = this.#context.view.facts.site !== undefined;
    if (isKnown && !this.#isLeading()) return;
    // The backup that follows meets the same fault of the repository, and tells it.
    const looking = this.#site?.look().catch(() => {});
    if (!isKnown) await looking;
  }

  async #runLarge(streams: readonly string[], begin: RoundResult["beginLarge"]): Promise<boolean> {
    for (const stream of streams) this.#first.add(stream);
    try {
      const since = this.#context.clock.monotonic();
      return await this.#beside(streams, async (beside) => await this.#say(await begin(beside), since));
    } finally {
      for (const stream of streams) this.#first.delete(stream);
    }
  }

  #sayNewerServer(): void {
    if (this.#hasMetNewerServer) return;
    const versions = this.#context.accounts.connected().map(({ session }) => session.api.info?.version ?? "");
    const [notice] = versions
      .flatMap((text) => parseServerVersion(text) ?? [])
      .flatMap((one) => newerServerNotice(one) ?? []);
    if (!notice) return;
    this.#hasMetNewerServer = true;
    this.#context.report("warning", notice.text, notice.hint);
  }

  readonly #sayKept = (kept: KeptProgress): void => this.#context.report("warning", keptText(kept), "");

  /** `since`: before the run, by `clock.monotonic()`. Only a run that `isWhole` can call the heartbeat. */
  async #say(backup: RepositoryBackup, since: number, { isWhole = true } = {}): Promise<boolean> {
    const { snapshot, results, failedAccounts, clockWarning, archiveWarning, postponed } = backup;
    const { report, view, clock, onBytesAdded } = this.#context;
    view.learn(snapshot);
    this.#purges?.learn(backup, since);
    await this.#following?.learn(backup, since);
    if (clockWarning !== undefined && !this.#isClockWrong) report("trouble", clockWarning);
    this.#isClockWrong = clockWarning !== undefined;
    if (archiveWarning !== undefined && !this.#hasMetArchive) {
      report("trouble", archiveWarning);
      this.wantsVerification = true;
    }
    this.#hasMetArchive = archiveWarning !== undefined;
    for (const warning of repackWarnings(backup.repack)) report("trouble", warning);
    const changed = results.filter((one) => one.status === "stored" && one.how !== "unchanged").length;
    const failures = [
      ...failedAccounts.map(({ account, error }) => ({ account, stream: null, text: `${account}: ${error.message}` })),
      ...results.flatMap((result) => {
        if (result.status !== "failed") return [];
        return { account: result.account, stream: result.stream, text: `${keyOf(result)}: ${result.error.message}` };
      }),
      ...snapshot.unexpected
        .filter(isUnlisted)
        .map(({ account, text }) => ({ account, stream: null, text: `${account}: ${text}` })),
    ];
    onBytesAdded?.(snapshot.addedBytes);
    if (changed > 0) {
      const counts = `${groupDigits(changed)} changed, ${formatBytes(snapshot.addedBytes)} added`;
      const details = {
        ...sharedStreamDetails(results),
        durationMs: elapsedMs(clock, since),
        bytes: snapshot.addedBytes,
      };
      report("backup", `backed up ${countText(results.length, "stream")} (${counts})`, undefined, details);
    }
    for (const { code, text, ...stream } of snapshot.unexpected)
      if (code === "restarted") report("warning", `${keyOf(stream)}: ${text}`, "", streamDetails(stream));
    if (postponed.length > 0) {
      const text = `backup of ${shortNameList(postponed.map(keyOf))} postponed: a restore is in progress`;
      report("paused", text, undefined, sharedStreamDetails(postponed));
    }
    for (const failure of failures.slice(0, failuresSaid))
      report("backup-failed", `failed to back up ${failure.text}`, undefined, streamDetails(failure));
    const more = failures.length - failuresSaid;
    if (more > 0) report("backup-failed", `${countText(more, "additional backup failure")} not shown`);
    if (isWhole) await this.#sendHeartbeat(backup);
    return failures.length === 0;
  }

  /** An offline leaf node does not stop the heartbeat. The alarm for an exceeded RPO does. */
  async #sendHeartbeat({ snapshot, results, failedAccounts }: RepositoryBackup): Promise<void> {
    const { report, settings, view, clock } = this.#context;
    if (settings.heartbeat === undefined) return;
    const survey = this.#site?.surveyed?.survey;
    const hasFailure =
      results.some(({ status }) => status === "failed") ||
      failedAccounts.some((one) => !isLeafOutage(view.facts, one, survey));
    if (hasFailure || snapshot.unexpected.some(({ code }) => code !== "failed" && code !== "restarted")) return;
    // The scheduler reads the repository after each job. Only the heartbeat cannot wait for that.
    await view.refresh({ force: true });
    // The streams may all belong to other shards, or to the offline leaf nodes of a hub that has none itself.
    const mayStoreNothing = settings.shard !== undefined || (settings.site?.allAccounts && failedAccounts.length > 0);
    const hasStreams = mayStoreNothing ? view.overview.total !== null : results.length > 0;
    if (!hasStreams || !this.#isAllWell()) return;
    await request(settings.heartbeat, { method: "GET", clock }).catch(({ message, hint }: RelightError) => {
      report("trouble", `failed to send the heartbeat: ${message}`, hint);
    });
  }

  /** One shard calls the heartbeat for all, so the calls stop when any of them does. */
  #isAllWell(): boolean {
    const { facts, alarms } = this.#context.view;
    const isLate = alarms.some(({ kind }) =>
      ["no-backup", "stream-not-backed-up", "no-shard", "no-access"].includes(kind),
    );
    const isComplete = this.#first.size === 0 && streamsWithoutBackup(facts).length === 0;
    return this.#isLeading() && isComplete && !isLate && !facts.shards?.some(({ isRunning }) => !isRunning);
  }

  /** An account waits for its cluster until two thirds of what it may lose are used up. */
  #mayWait(one: AgentAccount): boolean {
    const { view, settings } = this.#context;
    const since = this.#troubled.get(one)?.since ?? view.now.getTime();
    const streams = partOfShard(view, settings.shard).overview.streams.filter(
      ({ account, isPresent }) => account === one.name && isPresent,
    );
    const strictest = Math.min(settings.targets.loseAtMostMs, ...streams.map(({ target }) => target.loseAtMostMs));
    const lost = Math.max(view.now.getTime() - since, ...streams.map(({ lossMs }) => lossMs));
    return lost < (2 / 3) * strictest;
  }

  /** A replica may lag for a moment, so trouble is logged only when it is seen twice. */
  #sayTrouble(accounts: readonly AgentAccount[], obstacles: ReadonlyMap<AgentAccount, readonly string[]>): void {
    const { report, view } = this.#context;
    for (const one of accounts) {
      const known = this.#troubled.get(one);
      const why = obstacles.get(one);
      const name = one.name || one.label;
      const details = streamDetails({ account: one.name });
      if (why === undefined) {
        this.#troubled.delete(one);
        if (known?.isSaid)
          report("paused", `backups of account ${name} resumed: the cluster is healthy again`, undefined, {
            ...details,
            level: "info",
          });
      } else if (known === undefined) this.#troubled.set(one, { since: view.now.getTime(), isSaid: false });
      else if (!known.isSaid) {
        known.isSaid = true;
        report(
          "paused",
          `backups of account ${name} delayed because the cluster is unhealthy: ${shortTextList(why, 3)}`,
          undefined,
          details,
        );
      }
    }
  }
}

import { AuditListener } from "../backup/follow/audit-listener.ts";
import type { AuditedSnapshots, Named } from "../backup/follow/follower-options.ts";
import { laneBytes, WaitingSnapshots, type WaitingStream } from "../backup/follow/waiting-snapshots.ts";
import type { RepositoryBackup } from "../backup/repository/backup-to-repository.ts";
import { inEachAccount } from "../jetstream/accounts/in-each-account.ts";
import { presentStreams } from "../repository/losses/loss-status.ts";
import { coverage, streamMatcher } from "../repository/reports/targets.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { isInShard } from "../repository/snapshots/shard.ts";
import { endsWithin } from "../system/ends-within.ts";
import type { JobContext } from "./job-context.ts";
import { targetsOf } from "./named-targets.ts";
import type { SiteWatch } from "./site-watch.ts";

export interface PurgeWatchOptions {
  readonly site: SiteWatch | undefined;
  /** Whether the account's backups are waiting for its cluster. */
  readonly isTroubled: (account: string) => boolean;
}

/** What the listener needs from one reading of the repository. */
interface Selection {
  readonly streams: JobContext["view"]["facts"]["streams"];
  readonly site: JobContext["view"]["facts"]["site"];
  readonly backedUp: ReadonlySet<string>;
  readonly isCovered: (stream: Named) => boolean;
  readonly expectsPurges: (stream: Named) => boolean;
}

const pollMs = 250;
/** How long a cancelled backup may take to remove its files. */
const cleanUpMs = 3_000;
const reconnectMs = { first: 2_000, max: 60_000 };
const connectConcurrency = 6;

/** Listens to the audit events of the agent's accounts, and has purged and deleted streams backed up immediately. */
export class PurgeWatch implements AuditedSnapshots {
  readonly #context: JobContext;
  readonly #options: PurgeWatchOptions;
  readonly #listener: AuditListener;
  #cachedSelection: Selection | undefined;
  #connecting: Promise<void> | undefined;
  #reconnect = { pauseMs: 0, at: Number.NEGATIVE_INFINITY };

  constructor(context: JobContext, options: PurgeWatchOptions) {
    const { repository, clock, view, accounts, settings, report } = context;
    this.#context = context;
    this.#options = options;
    this.#listener = new AuditListener(repository, {
      clock,
      isForced: settings.auditEvents === true,
      now: () => view.now,
      sessions: () => accounts.connected(),
      isCovered: (stream) => isInShard(stream, settings.shard) && this.#selection.isCovered(stream),
      expectsPurges: (stream) => this.#selection.expectsPurges(stream),
      hasBackup: (stream) => this.#selection.backedUp.has(keyOf(stream)),
      onWarning: ({ message, hint }) => report("warning", message, hint),
      onResumed: (text) => report("settings", text),
    });
  }

  /** The streams to back up now. While a cluster is in trouble, only those that add little load. */
  get waiting(): readonly WaitingStream[] {
    return this.#listener.waiting.filter(
      ({ account, bytes }) => bytes <= laneBytes.small || !this.#options.isTroubled(account),
    );
  }

  isRecording(key: string): boolean {
    return this.#listener.isRecording(key);
  }

  /** Call it before a backup. */
  async subscribe(): Promise<void> {
    await this.#listener.subscribe();
  }

  learn(backup: RepositoryBackup, began: number): void {
    this.#listener.learn(backup, began);
  }

  /** Ends with the signal. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#listener.run(signal);
  }

  /** Backs up the waiting streams until the signal is aborted. An agent with a follower leaves this to the follower. */
  async runBackups(signal: AbortSignal, backUp: (streams: readonly string[]) => Promise<void>): Promise<void> {
    const { clock, report } = this.#context;
    let isFailing = false;
    const running = new Set<Promise<void>>();
    const snapshots = new WaitingSnapshots({
      clock,
      snapshot: (streams) => {
        const backup = backUp(streams).finally(() => running.delete(backup));
        running.add(backup);
        return backup;
      },
      onEnd: (error) => {
        if (error && !isFailing && !signal.aborted)
          report("trouble", `failed to back up after a stream was purged or deleted: ${error.message}`, error.hint);
        isFailing = error !== undefined;
      },
    });
    while (!signal.aborted) {
      snapshots.begin(this.waiting, () => false);
      await clock.sleep(pollMs, signal);
    }
    await endsWithin(Promise.allSettled(running), cleanUpMs, { clock });
  }

  /**
   * Connects to the accounts that have no session, as after a restart or an outage. The next backup would too, but it
   * may be hours away. It also reports the failures.
   */
  connectMissing(): void {
    const { clock } = this.#context;
    if (this.#connecting || clock.monotonic() < this.#reconnect.at) return;
    this.#connecting = this.#connect()
      .catch(() => false)
      .then((isComplete) => {
        const backoffMs = Math.min(Math.max(2 * this.#reconnect.pauseMs, reconnectMs.first), reconnectMs.max);
        const pauseMs = isComplete ? 0 : backoffMs;
        this.#reconnect = { pauseMs, at: clock.monotonic() + pauseMs };
        this.#connecting = undefined;
      });
  }

  async #connect(): Promise<boolean> {
    const { accounts, settings, signal, clock } = this.#context;
    const site = settings.site?.allAccounts ? this.#options.site : undefined;
    if (site && !site.surveyed) await site.look();
    if (site && !site.surveyed) return false;
    const closed = accounts.all.filter((account) => accounts.connected([account]).length === 0);
    const { failed } = await inEachAccount(
      { signal },
      { accounts: closed, concurrency: connectConcurrency },
      (account) => accounts.session({ signal, clock }, account),
    );
    return failed.length === 0;
  }

  get #selection(): Selection {
    const { streams, restores, site } = this.#context.view.facts;
    const cached = this.#cachedSelection;
    if (cached?.streams === streams && cached.site === site) return cached;
    const targets = targetsOf(this.#context);
    this.#cachedSelection = {
      streams,
      site,
      backedUp: new Set(presentStreams({ streams, restores }).map(keyOf)),
      isCovered: coverage(targets),
      expectsPurges: streamMatcher(targets.expectPurges ?? []),
    };
    return this.#cachedSelection;
  }
}

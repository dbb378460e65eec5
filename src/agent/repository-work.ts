import { isDeepStrictEqual } from "node:util";
import { reportOf } from "../maintenance/overview/facts.ts";
import { coveredAccounts, storedAccounts } from "../maintenance/overview/site-facts.ts";
import { droppedStreams } from "../maintenance/overview/uncovered-streams.ts";
import { recordPolicy } from "../maintenance/retention/recorded-policy.ts";
import { describeUnmatchedPatterns, unmatchedPatternHint } from "../maintenance/retention/unmatched-patterns.ts";
import type { Targets } from "../repository/reports/targets.ts";
import { hiddenRulesWords } from "../repository/store/lifecycle.ts";
import { shortNameList } from "../text/text.ts";
import type { AgentAccount } from "./agent-accounts.ts";
import { ClusterWatch } from "./cluster-watch.ts";
import { Copies } from "./copies.ts";
import type { DueWork } from "./due-work.ts";
import type { JobContext } from "./job-context.ts";
import type { Jobs } from "./jobs.ts";
import { elapsedMs } from "./log-details.ts";
import { retain, type UpkeepResult, verify } from "./maintenance-jobs.ts";
import { targetsOf } from "./named-targets.ts";
import { AlarmRound } from "./notifications/alarm-round.ts";
import { ReplicaWatch } from "./replica-watch.ts";
import { SizeMeter } from "./size-meter.ts";
import { UnfinishedWatch } from "./unfinished-watch.ts";

/** What one agent does for the whole repository, however many shards there are. It needs the repository's lease. */
export class RepositoryWork {
  readonly #context: JobContext;
  readonly #jobs: Jobs;
  readonly #alarms: AlarmRound;
  readonly #copies: Copies;
  readonly #size: SizeMeter;
  /** Undefined without a user of the system account. */
  readonly #watch: ClusterWatch | undefined;
  /** Undefined without `verify_replicas`. */
  readonly #replicas: ReplicaWatch | undefined;
  #loops: readonly (Promise<void> | undefined)[] = [];
  #hasToldOfRules = false;
  #hasRecordedPolicy = false;
  #hasCheckedPatterns = false;

  constructor(context: JobContext, jobs: Jobs) {
    this.#context = context;
    this.#jobs = jobs;
    this.#watch = context.settings.site && new ClusterWatch(context);
    this.#alarms = new AlarmRound(context, this.#watch);
    this.#copies = new Copies(context);
    this.#size = new SizeMeter(context);
    this.#replicas = context.settings.replicas && new ReplicaWatch(context, context.settings.replicas);
  }

  /** Begins to watch and to send alarms, which goes on until the signal is aborted. Never throws. */
  async start(): Promise<void> {
    const watching = this.#watch?.run();
    this.#context.view.clusterFaults = () => this.#watch?.seenFaults ?? [];
    const unfinished = new UnfinishedWatch(this.#context).run();
    const recording = this.#context.settings.copies.map((copy) => this.#copies.recordStreamRules(copy));
    // If the store failed, the last agent may have sent alarms that it could not record. Those that still hold before
    // the first backup are sent again, so that their end is sent too.
    await this.#context.view.refresh({ force: true }).catch(() => {});
    await this.#alarms.tell();
    // Alarms have their own loop, because a store that hangs blocks the scheduler's.
    this.#loops = [watching, unfinished, this.#alarms.run(), ...recording];
  }

  /** Resolves some time after the signal is aborted. */
  async ended(): Promise<void> {
    this.#context.view.storedBytes = undefined;
    this.#context.view.clusterFaults = undefined;
    await Promise.all(this.#loops);
  }

  /** Stores the retention policy and the targets if they have changed, for other hosts. Throws like `Jobs.record`. */
  async promise(): Promise<void> {
    const { settings, repository, view } = this.#context;
    if (!this.#hasRecordedPolicy) await this.#jobs.record("retention policy", () => this.#recordPolicy());
    const provenWithinMs = repository.readsMessages ? settings.targets.provenWithinMs : null;
    const accounts = this.#context.accounts.all.map(({ label, name }) => ({ label, name }));
    const allAccounts = settings.site?.allAccounts || undefined;
    const named = targetsOf(this.#context);
    const { site, streams } = view.facts;
    // These are known before the first backup has opened them, and include accounts whose streams are all gone.
    const all = new Set(
      allAccounts ? [...(site ? coveredAccounts(site, named) : []), ...storedAccounts(site, streams)] : [],
    );
    const configured: Targets = {
      ...named,
      allAccounts,
      provenWithinMs,
      shards: settings.shard?.count,
      accounts: allAccounts ? [...all].sort().map((name) => ({ label: name, name })) : accounts,
    };
    const targets = { ...configured, dropped: droppedStreams(view.facts, configured) };
    if (isDeepStrictEqual(view.facts.newest.targets?.content, JSON.parse(JSON.stringify(targets)))) return;
    await this.#jobs.record("RPO and RTO settings", async () => {
      await reportOf(repository, "targets", targets);
      await view.refresh({ force: true });
    });
  }

  async #recordPolicy(): Promise<void> {
    const { settings, repository, report } = this.#context;
    const { policy } = settings.retention;
    const isRetentionOn = settings.targets.retainedWithinMs !== null;
    const previous = await recordPolicy(repository, isRetentionOn ? policy : undefined);
    this.#hasRecordedPolicy = true;
    const patterns = new Set(policy.perStream?.map(({ match }) => match));
    const dropped = (previous?.perStream ?? []).map(({ match }) => match).filter((match) => !patterns.has(match));
    if (dropped.length > 0)
      report("warning", `the retention rules for ${shortNameList(dropped)} were removed from the configuration`);
  }

  /** Begins what is due. `onVerifying` is called when a verification begins. */
  begin(due: DueWork, onVerifying: () => void): void {
    const jobs = this.#jobs;
    const signal = this.#context.signal;
    void this.#size.refresh();
    if (jobs.mayReadMuch && due.retention) {
      jobs.begin({ job: "retention", signal, onEnd: () => this.#size.invalidate() }, () =>
        this.#say("retention", this.#retain()),
      );
    }
    if (jobs.mayReadMuch && due.verification) {
      jobs.begin({ job: "verification", signal }, () => {
        onVerifying();
        return this.#say("verification", verify(this.#context));
      });
    }
    // This reads the servers and not the repository, so it holds up no other job.
    const replicas = this.#replicas;
    if (replicas?.isDue) jobs.begin({ job: "replicas", called: "replica verification", signal }, () => replicas.run());
    // Copies run beside the other jobs, because they mostly wait for the network.
    for (const copy of this.#context.settings.copies.filter(({ name }) => due.copies.includes(name))) {
      const maxPauseMs = "everyMs" in copy.when ? copy.when.everyMs : Infinity;
      jobs.begin({ job: "copy", called: `copy to ${copy.name}`, signal, maxPauseMs }, () => this.#copies.run(copy));
    }
  }

  /** See `AlarmRound.awaitsBackup`. */
  awaitsBackup(account: AgentAccount): boolean {
    return this.#alarms.awaitsBackup(account);
  }

  /** Throws like `Jobs.record`. */
  async recordAlarms(): Promise<void> {
    await this.#jobs.record("alarm state", () => this.#alarms.write());
  }

  async #retain(): Promise<UpkeepResult> {
    const { repository, settings, report } = this.#context;
    if (!this.#hasCheckedPatterns) {
      for (const text of await describeUnmatchedPatterns(repository, settings.retention.policy))
        report("warning", `retention: ${text}`, unmatchedPatternHint);
      this.#hasCheckedPatterns = true;
    }
    return await retain(this.#context);
  }

  async #say(job: "verification" | "retention", work: Promise<UpkeepResult>): Promise<boolean> {
    const { report, repository, clock } = this.#context;
    const startedAt = clock.monotonic();
    const { text, failed, bytes, rulesHiddenBecause } = await work;
    report(job, text, undefined, { failed, durationMs: elapsedMs(clock, startedAt), bytes });
    if (rulesHiddenBecause && !this.#hasToldOfRules) {
      this.#hasToldOfRules = true;
      report("warning", ...hiddenRulesWords(repository.store, rulesHiddenBecause));
    }
    return !failed;
  }
}

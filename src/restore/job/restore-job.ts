import { ignoring, isRelightError, type RelightError } from "../../errors.ts";
import { countSpareConnections } from "../../jetstream/accounts/free-connections.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { StreamLock } from "../../jetstream/stream-lock.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { collectEvery } from "../../system/files/garbage-nudge.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import type { PendingRestores } from "../journal/pending/pending-restores.ts";
import { SafetyPlace } from "../journal/safety/safety-place.ts";
import type { Choices } from "../plan/choices.ts";
import { joinFindings, withFaults } from "../plan/fault.ts";
import { externalCopiesOf, type LiveCopy } from "../plan/live-copies.ts";
import { type DataGap, emptyReport, joinReports, type LossReport } from "../plan/loss-report.ts";
import { killedSwapGaps } from "../plan/plain-publishes.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { RestorePlan, RestoreTarget, StreamRestoreEvent } from "../plan/restore-plan.ts";
import { Connections } from "../send/connections.ts";
import { withStoppedStreams } from "../send/full-disk.ts";
import type { CopyPatience } from "./around/check-copies.ts";
import { checkSendersSince } from "./around/check-sender.ts";
import { checkDependents, type Dependents, recordDependents } from "./around/dependents.ts";
import { JobMeter } from "./job-meter.ts";
import type { EndedStream, LossReview } from "./loss-review.ts";
import { type LoggedStream, RestoreLog } from "./restore-log.ts";
import { type StreamRestoreResult, toRestoreError } from "./restore-result.ts";
import { unchangedBackups } from "./restored-stream.ts";
import type { RunOptions, SharedByCalls } from "./run-options.ts";
import { inOrder, runTasks, type Task } from "./schedule.ts";

/** What a job does to one stream. */
export interface StreamTask extends Task {
  readonly plan: RestorePlan;
  /** Supplies the stream's size for the total progress. */
  readonly prepared?: PreparedRestore | undefined;
  /** Set if a killed run has left the stream blocked or missing: when that run began, in RFC 3339. */
  readonly awaySince?: string | undefined;
  /** Returns the stream's result, if it has one. An error becomes a failed result. */
  run(): Promise<StreamRestoreResult | undefined>;
}

/** Planned work on some streams of a job. Planning has changed nothing. */
export interface Work {
  /** The plans that need the operator's confirmation. */
  readonly asked: readonly RestorePlan[];
  /** The default concurrency, in tasks of weight 1. */
  readonly capacity: number;
  /** Runs after the confirmation, before any stream is changed. */
  begin(): Promise<readonly StreamTask[]>;
  /** Cleans up, even if `begin` has failed. */
  end(): Promise<void>;
}

/**
 * One call of `restoreWithoutWaiting`. It owns the resources that its streams share (lock, connections and log), runs the
 * planned {@link Work}, checks the dependents of each changed stream, and collects the results.
 */
export class RestoreJob implements AsyncDisposable {
  readonly session: Session;
  readonly choices: Choices;
  readonly options: Omit<RunOptions, "choices" | "shared">;
  /** Records the finished streams, so that an interrupted run can resume. */
  readonly journal: SharedByCalls["journal"];
  /** The caller's own safety backups and journal for merges. */
  readonly mergeSafety: SharedByCalls["mergeSafety"];
  /** The last backed-up sequence of each restored stream, from which its mirrors and sources resume. */
  readonly restored: Map<string, number>;
  /** Other calls write into the same log. */
  readonly sharesLog: boolean;
  /** Forwards the events of streams, and feeds them into the total progress. */
  readonly context: EventContext<StreamRestoreEvent>;
  readonly log: RestoreLog;
  /** Undefined in a dry run. */
  readonly lock: StreamLock | undefined;
  readonly connections: Connections | undefined;
  /** The location of safety backups that are written as directories. */
  readonly place: SafetyPlace;
  readonly results: StreamRestoreResult[] = [];
  /** Checks which lost messages are still missing. Set before any work runs, unless this is a dry run. */
  review: LossReview | undefined;
  /** The mirrors and sources in other accounts and domains. Set before any work runs. */
  externalCopies: readonly LiveCopy[] = [];
  /** By the monotonic clock. */
  readonly openedAt: number;
  readonly #opened = new ResourceStack();
  readonly #limitHeap = collectEvery(100);
  readonly #copyPatience: CopyPatience = { leftMs: 3_000 };
  readonly #reports = new Map<string, LossReport | undefined>();
  readonly #gaps = new Map<string, DataGap[]>();
  #meter: JobMeter | undefined;
  #listing: Promise<readonly StreamInfo[] | undefined> | undefined;

  constructor(session: Session, { choices, shared = {}, ...options }: RunOptions) {
    const { signal, clock, from } = options;
    const onEvent = (event: StreamRestoreEvent): void => {
      options.onEvent?.(event);
      if (event.kind !== "planned") this.#meter?.see(event.stream, event);
    };
    this.session = session;
    this.openedAt = clockOf(options).monotonic();
    this.options = options;
    this.context = { signal, clock, onEvent };
    this.choices = choices;
    this.lock = choices.dryRun
      ? undefined
      : (shared.lock ?? this.#opened.use(new StreamLock(this.context, session.api)));
    this.connections = this.lock && this.#opened.use(new Connections(this.lock));
    this.log = shared.log ?? this.#opened.use(new RestoreLog(session, options));
    this.sharesLog = shared.log !== undefined;
    this.place =
      shared.place ?? new SafetyPlace({ ...choices, from, clock, isFromRepository: options.repository !== undefined });
    this.restored = shared.restored ?? new Map();
    this.journal = shared.journal;
    this.mergeSafety = shared.mergeSafety;
  }

  /** Reports the final result of a stream. */
  settle(outcome: StreamRestoreResult): void {
    const result = "error" in outcome ? { ...outcome, error: withStoppedStreams(outcome.error) } : outcome;
    this.results.push(result);
    this.options.onResult?.(result);
    this.#limitHeap();
  }

  /**
   * Call it when a stream is complete or skipped. It checks which lost messages are still missing. With `restored`, it
   * also records the restore and that comparison in the repository.
   */
  async conclude(ended: EndedStream, restored?: LoggedStream): Promise<void> {
    const reviewed = await this.review?.of(ended, restored !== undefined);
    const { report, compared, comparedInTarget, isIncomplete } = reviewed ?? {};
    this.#reports.set(ended.plan.stream, report);
    if (!restored) return;
    const backups = isIncomplete ? [] : restored.backups;
    const record = { ...restored, backups, compared: compared?.length ? compared : undefined, comparedInTarget };
    this.log.add(record, unchangedBackups(ended.sources));
  }

  /** Notes periods in which a swap may have lost plain publishes, for the reports of their streams. */
  addGaps(gaps: readonly DataGap[]): void {
    for (const gap of gaps) this.#gaps.getOrInsert(gap.stream, []).push(gap);
  }

  /** The results, each with the report of its stream. */
  get reportedResults(): StreamRestoreResult[] {
    return this.results.map((result) => {
      const failedCompletely = result.status === "failed" && !result.done;
      const report = failedCompletely ? undefined : this.#reports.get(result.stream);
      const gaps = this.#gaps.get(result.stream);
      const lossReport = gaps ? joinReports([report ?? emptyReport, { ...emptyReport, inNoBackup: gaps }]) : report;
      return lossReport ? { ...result, lossReport } : result;
    });
  }

  fail(stream: string, thrown: unknown, plan?: RestorePlan): void {
    this.settle({ stream, status: "failed", plan, error: toRestoreError(thrown, this.context.signal) });
  }

  /**
   * Lists the account's streams once per {@link Work}, so it includes those created during the confirmation. Undefined
   * if the listing fails.
   */
  streamsNow(): Promise<readonly StreamInfo[] | undefined> {
    this.#listing ??= this.session.api.streams().then(({ streams }) => streams, ignoring());
    return this.#listing;
  }

  /** Executes the work. Throws what its `begin` and `end` throw. */
  async run(work: Work): Promise<void> {
    try {
      const tasks = await work.begin();
      const changing = tasks.filter(({ plan }) => !this.choices.dryRun && !["skip", "refuse"].includes(plan.action));
      await this.log.audit(changing.map(({ plan }) => ({ stream: plan.stream })));
      const capacity = await this.#chooseCapacity(work, tasks.length);
      const earlierResultCount = this.results.length;
      this.#listing = undefined;
      this.#meter = new JobMeter(transferSizes(tasks), this.options.onProgress);
      const streamsInJob = new Set(tasks.map(({ plan }) => plan.stream));
      await runTasks(tasks, { capacity, work: (task) => this.#runTask(task, streamsInJob) });
      const newResults = this.results.splice(earlierResultCount);
      for (const result of inTaskOrder(newResults, tasks)) this.results.push(result);
    } finally {
      await work.end();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#opened.disposeAsync();
  }

  /** Each running task needs a connection, so the account's connection limit bounds the concurrency. */
  async #chooseCapacity(work: Work, taskCount: number): Promise<number> {
    const { dryRun, parallel = work.capacity } = this.choices;
    if (dryRun) return 1;
    const isConcurrent = parallel > 1 && taskCount > 1;
    if (!isConcurrent || !this.session.borrowSystem) return parallel;
    const { account } = splitIdentity(await this.log.account().catch(() => ""));
    const spare = await countSpareConnections(this.context, this.session, account);
    return Math.min(parallel, spare ?? parallel);
  }

  async #runTask({ plan, run, awaySince }: StreamTask, streamsInJob: ReadonlySet<string>): Promise<void> {
    try {
      const dependents = await this.#readDependents(plan, streamsInJob);
      const result = await run().catch(async (error: unknown) => {
        if (dependents && isRelightError(error, "NO_ROOM_LEFT")) throw await this.#withFaults(error, plan, dependents);
        throw error;
      });
      if (result?.status === "restored") {
        const { info, missedPublishes = [] } = result.done;
        const killed = killedSwapGaps(info.config, awaySince, clockOf(this.context).now());
        this.addGaps(killed.length > 0 ? killed : missedPublishes);
        this.settle(await this.#withDependentFindings(result, dependents, awaySince));
      } else if (result) this.settle(result);
    } catch (error) {
      this.fail(plan.stream, error, plan);
    }
    this.#meter?.finish(plan.stream);
  }

  /** Undefined unless the plan changes a live stream. A copy that the job restores too has a result of its own. */
  async #readDependents(
    { stream, action }: RestorePlan,
    streamsInJob: ReadonlySet<string>,
  ): Promise<Dependents | undefined> {
    const changesLiveStream = action === "merge" || action === "replace";
    if (this.choices.dryRun || !changesLiveStream) return undefined;
    const streams = await this.streamsNow();
    const { api } = this.session;
    const live =
      streams?.find(({ config }) => config.name === stream) ?? (await api.findStream(stream).catch(ignoring()));
    const others = streams?.filter(({ config }) => !streamsInJob.has(config.name));
    return live && (await recordDependents(api, live, others));
  }

  /** An append that fails halfway has already published messages, so its dependents need a check too. */
  async #withFaults(error: RelightError, plan: RestorePlan, dependents: Dependents): Promise<RelightError> {
    const { api } = this.session;
    const info = await api.findStream(plan.stream).catch(ignoring());
    if (!info) return error;
    const { faults } = await checkDependents(this.context, api, dependents, {
      plan,
      info,
      patience: this.#copyPatience,
    });
    return withFaults(error, faults);
  }

  async #withDependentFindings(
    result: Restored,
    dependents: Dependents | undefined,
    awaySince: string | undefined,
  ): Promise<Restored> {
    if (!dependents && !awaySince) return result;
    const { context, session } = this;
    const { done } = result;
    const externalCopies = externalCopiesOf(result.stream, this.externalCopies);
    const after = { ...done, externalCopies, plan: result.plan, patience: this.#copyPatience };
    const findings = joinFindings([
      done.outcome,
      awaySince ? await checkSendersSince(context, session.api, done.info, Date.parse(awaySince)) : {},
      dependents ? await checkDependents(context, session.api, dependents, after) : {},
    ]);
    return { ...result, done: { ...done, outcome: { ...done.outcome, ...findings } } };
  }
}

function transferSizes(tasks: readonly StreamTask[]): (readonly [stream: string, bytes: number])[] {
  return tasks.flatMap(({ prepared, plan }) => {
    if (!prepared || plan.action === "skip" || plan.action === "refuse") return [];
    return [[plan.stream, prepared.backup.storedBytes] as const];
  });
}

/** Concurrent tasks finish in any order, but the report should be deterministic. */
function inTaskOrder(results: readonly StreamRestoreResult[], tasks: readonly StreamTask[]): StreamRestoreResult[] {
  const ranks = new Map(inOrder(tasks).map(({ plan }, rank) => [plan.stream, rank]));
  const rankOf = ({ stream }: StreamRestoreResult): number => ranks.get(stream) ?? 0;
  return results.toSorted((a, b) => rankOf(a) - rankOf(b));
}

type Restored = Extract<StreamRestoreResult, { readonly status: "restored" }>;

/** The input of planning, read under the lock: the backups, the account, and the notes of interrupted restores. */
export interface PlanInput {
  readonly sources: readonly BackupSource[];
  readonly target: RestoreTarget;
  readonly pending: PendingRestores;
  readonly elsewhere?: SharedByCalls["elsewhere"];
}

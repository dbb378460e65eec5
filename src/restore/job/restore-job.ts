import { ignoring, isRelightError, type RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { StreamLock } from "../../jetstream/stream-lock.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import type { PendingRestores } from "../journal/pending/pending-restores.ts";
import { SafetyPlace } from "../journal/safety/safety-place.ts";
import type { Choices } from "../plan/choices.ts";
import { joinFindings, withFaults } from "../plan/fault.ts";
import type { LiveCopy } from "../plan/live-copies.ts";
import type { LossReport } from "../plan/loss-report.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { RestorePlan, RestoreTarget, StreamRestoreEvent } from "../plan/restore-plan.ts";
import { Connections } from "../send/connections.ts";
import { withStoppedStreams } from "../send/full-disk.ts";
import { type CopyPatience, checkExternalMirrors } from "./around/check-copies.ts";
import { checkSendersSince } from "./around/check-sender.ts";
import { checkDependents, type Dependents, recordDependents } from "./around/dependents.ts";
import { JobMeter } from "./job-meter.ts";
import type { EndedStream, LossReview } from "./loss-review.ts";
import { type LoggedStream, RestoreLog } from "./restore-log.ts";
import { known, type StreamRestoreResult } from "./restore-result.ts";
import type { RunOptions, SharedByCalls } from "./run-options.ts";
import { inOrder, runTasks, type Task } from "./schedule.ts";

/** What a job does to one stream. */
export interface StreamTask extends Task {
  readonly plan: RestorePlan;
  /** What counts for the progress of the whole job. */
  readonly prepared?: PreparedRestore | undefined;
  /** Set if a killed run has left the stream blocked or missing: when that run began, in RFC 3339. */
  readonly awaySince?: string | undefined;
  /** Undefined: the stream gets no result. What it throws becomes its result. */
  run(): Promise<StreamRestoreResult | undefined>;
}

/** Planned work on some streams of a job. Planning has changed nothing. */
export interface Work {
  /** The plans that a person has to agree to. */
  readonly asked: readonly RestorePlan[];
  /** How many tasks of weight 1 run at once, unless the user says so. */
  readonly capacity: number;
  /** Does what must come before the first stream is touched. */
  begin(): Promise<readonly StreamTask[]>;
  /** Called once `begin` was, also if that has failed. */
  end(): Promise<void>;
}

/** What the streams of one call of `restoreStreams` share, whatever is done to them. */
export class RestoreJob implements AsyncDisposable {
  readonly session: Session;
  readonly choices: Choices;
  readonly options: Omit<RunOptions, "choices" | "shared">;
  /** See {@link SharedByCalls}. */
  readonly journal: SharedByCalls["journal"];
  readonly mergeSafety: SharedByCalls["mergeSafety"];
  readonly restored: Map<string, number>;
  /** Other calls write into the same log. */
  readonly sharesLog: boolean;
  /** It passes the events of streams on, and adds them up. */
  readonly context: EventContext<StreamRestoreEvent>;
  readonly log: RestoreLog;
  /** Undefined in a dry run. */
  readonly lock: StreamLock | undefined;
  readonly connections: Connections | undefined;
  /** Where safety backups go that are directories. */
  readonly place: SafetyPlace;
  readonly results: StreamRestoreResult[] = [];
  /** Set before any work runs, unless this is a dry run. */
  review: LossReview | undefined;
  /** The mirrors and sources in other accounts and domains. Set before any work runs. */
  externalCopies: readonly LiveCopy[] = [];
  /** By the monotonic clock. */
  readonly openedAt: number;
  readonly #opened = new ResourceStack();
  /** Counts streams. V8 would let the heap of thousands grow to several times what it holds. */
  readonly #garbage = new GarbageNudge({ everyBytes: 100 });
  readonly #copyPatience: CopyPatience = { leftMs: 3_000 };
  readonly #reports = new Map<string, LossReport | undefined>();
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
    this.place = shared.place ?? new SafetyPlace({ ...choices, from, clock });
    this.restored = shared.restored ?? new Map();
    this.journal = shared.journal;
    this.mergeSafety = shared.mergeSafety;
  }

  settle(given: StreamRestoreResult): void {
    const result = "error" in given ? { ...given, error: withStoppedStreams(given.error) } : given;
    this.results.push(result);
    this.options.onResult?.(result);
    this.#garbage.used(1);
  }

  /**
   * Call it when a stream is complete, or is left as it is. It finds out what is still missing, and records that with
   * `restored`, if that is given.
   */
  async conclude(ended: EndedStream, restored?: LoggedStream): Promise<void> {
    const { report, compared } = (await this.review?.of(ended, restored !== undefined)) ?? {};
    this.#reports.set(ended.plan.stream, report);
    if (restored) this.log.add({ ...restored, compared: compared?.length ? compared : undefined });
  }

  /** The results, each with the report of its stream. */
  get reportedResults(): StreamRestoreResult[] {
    return this.results.map((result) => {
      const lossReport = result.status === "failed" && !result.done ? undefined : this.#reports.get(result.stream);
      return lossReport ? { ...result, lossReport } : result;
    });
  }

  fail(stream: string, thrown: unknown, plan?: RestorePlan): void {
    this.settle({ stream, status: "failed", plan, error: known(thrown, this.context.signal) });
  }

  /**
   * The streams of the account when the work has begun, which has those too that came while the plan was shown. Undefined
   * if they cannot be listed.
   */
  streamsNow(): Promise<readonly StreamInfo[] | undefined> {
    this.#listing ??= this.session.api.streams().then(({ streams }) => streams, ignoring());
    return this.#listing;
  }

  /** Carries the work out. Throws what its `begin` and `end` throw. */
  async run(work: Work): Promise<void> {
    const { dryRun, parallel = work.capacity } = this.choices;
    try {
      const tasks = await work.begin();
      const before = this.results.length;
      this.#listing = undefined;
      const sizes = tasks.flatMap(({ prepared, plan: { stream, action } }) =>
        prepared && action !== "skip" && action !== "refuse" ? [[stream, prepared.backup.storedBytes] as const] : [],
      );
      this.#meter = new JobMeter(sizes, this.options.onProgress);
      const changed = new Set(tasks.map(({ plan }) => plan.stream));
      await runTasks(tasks, { capacity: dryRun ? 1 : parallel, work: (task) => this.#runTask(task, changed) });
      const places = new Map(inOrder(tasks).map(({ plan }, at) => [plan.stream, at]));
      const placeOf = ({ stream }: StreamRestoreResult): number => places.get(stream) ?? 0;
      for (const result of this.results.splice(before).sort((a, b) => placeOf(a) - placeOf(b)))
        this.results.push(result);
    } finally {
      await work.end();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#opened.disposeAsync();
  }

  async #runTask({ plan, run, awaySince }: StreamTask, changed: ReadonlySet<string>): Promise<void> {
    try {
      const before = await this.#surroundingsOf(plan, changed);
      const result = await run().catch(async (error: unknown) => {
        throw before && isRelightError(error, "NO_ROOM_LEFT") ? await this.#withFaults(error, plan, before) : error;
      });
      if (result) this.settle(result.status === "restored" ? await this.#checked(result, before, awaySince) : result);
    } catch (error) {
      this.fail(plan.stream, error, plan);
    }
    this.#meter?.finish(plan.stream);
  }

  /** Undefined unless the plan changes a live stream. A copy that the job restores too has a result of its own. */
  async #surroundingsOf(
    { stream, action }: RestorePlan,
    changed: ReadonlySet<string>,
  ): Promise<Dependents | undefined> {
    if (this.choices.dryRun || (action !== "merge" && action !== "replace")) return undefined;
    const streams = await this.streamsNow();
    const { api } = this.session;
    const live =
      streams?.find(({ config }) => config.name === stream) ?? (await api.findStream(stream).catch(ignoring()));
    const others = streams?.filter(({ config }) => !changed.has(config.name));
    return live && (await recordDependents(api, live, others));
  }

  /** An append that has stopped halfway has still published messages. */
  async #withFaults(error: RelightError, plan: RestorePlan, before: Dependents): Promise<RelightError> {
    const { api } = this.session;
    const info = await api.findStream(plan.stream).catch(ignoring());
    if (!info) return error;
    const { faults } = await checkDependents(this.context, api, before, { plan, info, patience: this.#copyPatience });
    return withFaults(error, faults);
  }

  async #checked(result: Restored, before: Dependents | undefined, awaySince: string | undefined): Promise<Restored> {
    if (!before && !awaySince) return result;
    const { context, session } = this;
    const { done } = result;
    const after = { ...done, plan: result.plan, patience: this.#copyPatience };
    const found = joinFindings([
      done.outcome,
      awaySince ? await checkSendersSince(context, session.api, done.info, Date.parse(awaySince)) : {},
      before ? await checkDependents(context, session.api, before, after) : {},
      before ? await checkExternalMirrors(session.api, done.info, this.externalCopies) : {},
    ]);
    return { ...result, done: { ...done, outcome: { ...done.outcome, ...found } } };
  }
}

type Restored = Extract<StreamRestoreResult, { readonly status: "restored" }>;

/** The account, and what killed restores have noted of it, once the job holds its streams. */
export interface Ground {
  readonly sources: readonly BackupSource[];
  readonly target: RestoreTarget;
  readonly pending: PendingRestores;
  readonly elsewhere?: SharedByCalls["elsewhere"];
}

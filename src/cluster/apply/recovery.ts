import type { RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { awaitWorkers, watchOf } from "../../restore/job/await-workers.ts";
import { RestoreLog } from "../../restore/job/restore-log.ts";
import type { StreamRestoreResult } from "../../restore/job/restore-result.ts";
import { RepositoryJournal } from "../../restore/journal/repository-journal.ts";
import type { SwapJournal } from "../../restore/journal/swap-journal.ts";
import type { LossReport } from "../../restore/plan/loss-report.ts";
import type { StreamRestoreEvent } from "../../restore/plan/restore-plan.ts";
import { clockOf } from "../../system/context.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { timestamp } from "../../system/timestamp.ts";
import { pause } from "../../system/until.ts";
import { changeLedgerFile, mergeLedgerFile, readLedgerFile } from "../ledger/ledger-file.ts";
import type { SharedRecovery } from "../ledger/shared-recovery.ts";
import { defaultGapMs } from "../observe/observe-cluster.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import { findMissingStreams, type MissingStream } from "../plan/missing-streams.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import { defaultThresholds, isNamedByOperator, type PlanRequest } from "../plan/plan-request.ts";
import { fewerReplicas } from "../plan/simple-steps.ts";
import { viewOf } from "../plan/view.ts";
import { type ManualCheck, streamKey, withChecks } from "../state/ledger.ts";
import { withUnreported } from "../state/unreported-losses.ts";
import type { AuditLog } from "./audit-log.ts";
import { ClusterObserver, gapAfter } from "./cluster-observer.ts";
import { sessionOf, sessionsByAccount } from "./cluster-session.ts";
import { Consent } from "./consent.ts";
import { type Allowances, isForServer, leftOf, nextRecoveryStep } from "./next-step.ts";
import { inOrderOf, performStep, performTogether, type TargetOf } from "./perform-step.ts";
import { isBack, whatChanged } from "./probe-changes.ts";
import type { RecoveryBackups } from "./recovery-backups.ts";
import { recoveryLossReport } from "./recovery-losses.ts";
import { buildRecoveryOutcome, manualChecks } from "./recovery-outcome.ts";
import type { LeftOver, RecoveryOptions, RecoveryOutcome, RecoveryRequest, StepRecord } from "./recovery-request.ts";
import { SettleTimer, settleTimeoutMs } from "./settle-timer.ts";
import { endSharedRecovery } from "./share-recovery.ts";
import { faultChecks } from "./steps/restore-lost.ts";
import { isAnswer, streamOfStep, Tally } from "./tally.ts";

const defaultMaxWaitMs = 900_000;

interface RecoveryParts {
  readonly places: { readonly audit: string; readonly newBackups: string };
  readonly log: AuditLog;
  readonly backups: RecoveryBackups;
  readonly shared: SharedRecovery | undefined;
}

/** One run of {@link recoverCluster}. */
export class Recovery {
  readonly #request: RecoveryRequest;
  readonly #options: RecoveryOptions;
  readonly #places: RecoveryParts["places"];
  readonly #log: AuditLog;
  readonly #observer: ClusterObserver;
  readonly #began: Date;
  readonly #seconds: () => number;
  readonly #steps: StepRecord[] = [];
  readonly #tally = new Tally();
  readonly #timer = new SettleTimer();
  readonly #consent: Consent;
  /** Whole backups that this cluster would not take. They matter only if a stream does not come back. */
  readonly #refused: LeftOver[] = [];
  readonly #backups: RecoveryBackups;
  readonly #shared: SharedRecovery | undefined;
  /** By account: the names of restored streams, with the last sequence in their backup. */
  readonly #restored = new Map<string, Map<string, number>>();
  /** For each account: records its restores in the repository. */
  readonly #restoreLogs = new Map<Session, RestoreLog>();
  readonly #journals = new Map<Session, Promise<SwapJournal>>();
  readonly #watched: StreamRestoreResult[] = [];
  #gapMs = defaultGapMs;
  #plan: ClusterPlan | null = null;
  #planned: PlanRequest | null = null;
  /** Streams that were given up without a backup, because the operator released them. */
  readonly #released = new Set<string>();
  /** Streams with fewer replicas than configured, which the operator accepted. */
  #fewer: string | null = null;

  constructor(request: RecoveryRequest, options: RecoveryOptions, { places, log, backups, shared }: RecoveryParts) {
    this.#request = request;
    this.#options = options;
    this.#began = new Date(clockOf(options).now());
    this.#seconds = stopwatch(options);
    this.#places = places;
    this.#log = log;
    this.#backups = backups;
    this.#shared = shared;
    this.#consent = new Consent(request.confirm);
    this.#observer = new ClusterObserver(request, options);
  }

  async run(): Promise<RecoveryOutcome> {
    const { words, occasion } = this.#request;
    const evidence = [JSON.stringify(words), ...(occasion === undefined ? [] : [occasion])];
    await this.#log.write({ event: "begun", evidence });
    const outcome = await this.#go()
      .catch((error: unknown) => {
        if (!this.#options.signal?.aborted) throw error;
        return this.#outcome("cancelled", []);
      })
      .finally(() => this.#closeRestoreLogs());
    await this.#log.write({ event: "ended", outcome: `${outcome.status}: ${outcome.summary}` });
    return outcome;
  }

  async #go(): Promise<RecoveryOutcome> {
    const clock = clockOf(this.#options);
    let waitUntil = clock.monotonic() + (this.#request.maxWaitMs ?? defaultMaxWaitMs);
    let waited = "";
    for (;;) {
      this.#options.signal?.throwIfAborted();
      const { plan, planned } = await this.#replan();
      const { step, together, isOverdue, wait, waits, left } = nextRecoveryStep(plan, this.#allowances(planned));
      const verdict = this.#timer.judge(plan, planned.clusterState.later, clock.monotonic());
      if (verdict === "over" || (verdict === "wait" && clock.monotonic() >= waitUntil)) {
        return this.#outcome("left", [
          ...this.#timer.left(planned.clusterState.later, this.#steps.at(-1)?.id),
          ...left,
        ]);
      }
      if (verdict === "wait") {
        this.#gapMs = defaultGapMs;
        const hold = plan.outlook === "hold" ? plan.steps[0] : undefined;
        const what = hold ?? this.#timer.changes(planned.clusterState.later);
        waited = await this.#wait(what, waited, Math.min(settleTimeoutMs, waitUntil - clock.monotonic()));
        continue;
      }
      // The step that holds a restore back may work at the second attempt.
      if (isOverdue && this.#tally.again()) continue;
      if (step !== null) {
        waited = "";
        const forbidden = (await this.#request.forbid?.(plan, planned)) ?? null;
        if (forbidden !== null) return this.#outcome("left", [...left, forbidden]);
        if (await this.#secureBackups(step, plan, planned)) continue;
        if (await this.#consent.ask(step, plan, planned)) {
          this.#gapMs = defaultGapMs;
          continue;
        }
        const began = clock.monotonic();
        // Steps that need a confirmation each are carried out one by one.
        const isAsked = (one: PlanStep): boolean => this.#consent.isNeeded(one, planned);
        const batch = isAsked(step) ? [step] : [step, ...together.filter((one) => !isAsked(one))];
        const before = this.#steps.length;
        const failures = await performTogether(batch, (one, targetOf) => this.#perform(one, plan, planned, targetOf));
        this.#steps.push(...inOrderOf(batch, this.#steps.splice(before)));
        waitUntil += clock.monotonic() - began;
        if (failures.some(({ error }) => error.code === "CANCELLED")) return this.#outcome("cancelled", left);
        // Another host has taken over. What this run would do next is out of date.
        for (const { error } of failures) if (error.code === "LOCKED") throw error;
        for (const { step: failed, error } of failures) {
          if (await this.#continuesAfter(failed, error, planned)) continue;
          return this.#outcome(error.code === "PLAN_OUTDATED" ? "left" : "failed", left);
        }
        continue;
      }
      const giveUpMs = waitUntil - clock.monotonic();
      const idle = wait === null || giveUpMs <= 0 || this.#forbids(wait);
      // Retry failed steps once nothing else can be done. A short wait comes first, a wait for a server does not.
      if ((idle || isForServer(wait)) && this.#tally.again()) continue;
      if (wait === null) return this.#outcome(left.length > 0 ? "left" : "recovered", left);
      if (idle) return this.#outcome("left", [...left, ...waits.map(leftOf)]);
      waited = await this.#wait(wait, waited, giveUpMs);
    }
  }

  #allowances({ clusterState, ledger }: PlanRequest): Allowances {
    const { done, failed } = this.#tally;
    const deleted = ledger.streams.flatMap(({ account, name, deletedAt }) =>
      deletedAt ? [streamKey(account, name)] : [],
    );
    const accounts = sessionsByAccount(clusterState.later, this.#request);
    const { declined } = this.#consent;
    return { accounts, only: this.#request.only, done, failed, declined, deleted: new Set(deleted) };
  }

  /** Waits a moment for a step, or for changes in the cluster to pass. Reports a new wait, and returns its id. */
  async #wait(what: PlanStep | readonly string[], waited: string, giveUpMs: number): Promise<string> {
    const { onEvent } = this.#options;
    const step = "id" in what ? what : null;
    const id = step?.id ?? String(what);
    if (waited !== id) {
      await this.#log.write(step ? { event: "waiting", step } : { event: "waiting", outcome: id });
      onEvent?.(step ? { kind: "waiting", step, giveUpMs } : { kind: "changed", changes: what as readonly string[] });
    }
    await pause(this.#options, Math.min(1_000, step?.verify.pollMs ?? 1_000));
    return id;
  }

  /** Whether the recovery continues after this step failed. */
  async #continuesAfter(step: PlanStep, error: RelightError, { clusterState }: PlanRequest): Promise<boolean> {
    const now = await this.#observer.probe();
    // If it was back before the request was sent, nothing has happened that is worth another probe.
    const back = error.code === "STEP_UNVERIFIED" && isBack(step, now) ? [`${step.target.server} is back online`] : [];
    const changes = [...back, ...whatChanged(clusterState.later, now)];
    const verdict = this.#tally.fail(step, error, changes.length > 0);
    // The step may have taken effect after all. The next plan shows it.
    if (verdict === "look-again") {
      const at = this.#steps.findLastIndex(({ id }) => id === step.id);
      this.#steps[at] = { ...(this.#steps[at] as StepRecord), state: "unknown" };
      this.#options.onEvent?.({ kind: "changed", changes });
    }
    if (verdict !== "go-on" || !isAnswer(error)) this.#gapMs = defaultGapMs;
    return verdict !== "stop";
  }

  /** True if the backups that the plan relies on have changed. A new plan is needed then. */
  async #secureBackups(step: PlanStep, plan: ClusterPlan, planned: PlanRequest): Promise<boolean> {
    const { damaged, refused, changed } = await this.#backups.secure(step, plan, planned, this.#options);
    if (damaged.length > 0) await changeLedgerFile(this.#request.ledger, (ledger) => withChecks(ledger, damaged));
    this.#refused.push(...refused);
    for (const { text } of [...damaged, ...refused]) await this.#log.write({ event: "planned", outcome: text });
    return changed;
  }

  /** True for a wait for a server that is not in the given plan: its author has not agreed to it. */
  #forbids({ id }: PlanStep): boolean {
    return isForServer({ id }) && this.#request.only !== undefined && !this.#request.only.has(id);
  }

  /** Makes a new plan. Returns it with the request that it was made from. */
  async #replan(): Promise<{ readonly plan: ClusterPlan; readonly planned: PlanRequest }> {
    const clusterState = await this.#observer.clusterState(this.#gapMs);
    const backups = await this.#backups.backups(clusterState.later, {
      signal: this.#options.signal,
      onReading: (count, bytes) => this.#options.onEvent?.({ kind: "reading-backups", count, bytes }),
    });
    // `accept` refers to the streams as the first probe found them, so it applies only once.
    const accept = this.#plan === null ? this.#request.accept : [];
    const isLost = (key: string): boolean => isNamedByOperator(this.#request.words, key);
    const ledger = await mergeLedgerFile(this.#request.ledger, clusterState, accept, this.#backups.streams, isLost);
    const planned: PlanRequest = {
      clusterState,
      ledger,
      backups,
      words: this.#request.words,
      thresholds: this.#request.thresholds ?? defaultThresholds,
      now: timestamp(this.#options),
    };
    const plan = planCluster(planned);
    const changed = signature(plan) !== (this.#plan === null ? "" : signature(this.#plan));
    this.#plan = plan;
    this.#planned = planned;
    this.#fewer = fewerReplicas(viewOf(planned));
    if (changed) {
      await this.#log.write({ event: "planned", outcome: plan.summary, evidence: plan.steps.map(shortly) });
      this.#options.onEvent?.({ kind: "planned", plan, missing: this.#missing().map(({ key }) => key) });
    }
    return { plan, planned };
  }

  #restoreLogOf(account: Session): RestoreLog {
    const onUnrecorded = (text: string): void => this.#options.onEvent?.({ kind: "warning", text });
    const log =
      this.#restoreLogs.get(account) ?? new RestoreLog(account, { repository: this.#request.repository, onUnrecorded });
    this.#restoreLogs.set(account, log);
    return log;
  }

  async #closeRestoreLogs(): Promise<void> {
    for (const log of this.#restoreLogs.values()) await log[Symbol.asyncDispose]();
    this.#restoreLogs.clear();
  }

  /** Waits once for the workers of all restored streams, so that no step has to. Those that stay away become checks. */
  async #awaitWorkers(): Promise<void> {
    const watched = this.#watched.splice(0);
    if (watched.length === 0) return;
    await this.#closeRestoreLogs();
    const tell = (stream: string, text: string): void =>
      this.#options.onEvent?.({ kind: "notice", text: `${stream}: ${text}` });
    const onEvent = (event: StreamRestoreEvent): void =>
      void (event.kind === "notice" && tell(event.stream, event.text));
    const seen = await awaitWorkers({ signal: this.#options.signal, onEvent }, watched);
    for (const one of watched) for (const note of (await watchOf(one)?.findings)?.notes ?? []) tell(one.stream, note);
    const checks = seen.flatMap((result) => faultChecks(result.stream, result));
    if (checks.length > 0) await changeLedgerFile(this.#request.ledger, (ledger) => withChecks(ledger, checks));
  }

  async #perform(
    step: PlanStep,
    plan: ClusterPlan,
    planned: PlanRequest,
    targetOf: TargetOf,
  ): Promise<RelightError | null> {
    const account = sessionOf(step, planned.clusterState.later, this.#request);
    const restored = this.#restored.get(step.target.account ?? "") ?? new Map<string, number>();
    this.#restored.set(step.target.account ?? "", restored);
    const { repository, words } = this.#request;
    const isAskedFor = isNamedByOperator(words, streamOfStep(step.target) ?? "");
    const { record, backups, error } = await performStep(step, {
      request: { ...this.#request, account },
      target: account && (() => targetOf(account)),
      options: this.#options,
      planned,
      checks: manualChecks(step, plan, viewOf(planned)),
      observer: this.#observer,
      sourcesAt: (path, stream) => this.#backups.sourcesAt(path, stream, isAskedFor ? account : undefined),
      snapshots:
        account && repository && !repository.store.asOf
          ? async () => ({ repository, journal: await this.#journalOf(account, repository) })
          : undefined,
      log: this.#log,
      newBackups: this.#places.newBackups,
      shared: this.#shared,
      restored,
      restoredIn: (other) => this.#restored.get(other),
      sessionOf: (other) => sessionsByAccount(planned.clusterState.later, this.#request).get(other),
      watched: this.#watched,
      restoreLog: account && this.#restoreLogOf(account),
    });
    this.#steps.push(record);
    this.#backups.add(backups);
    if (error !== null) return error;
    this.#tally.done.add(step.id);
    for (const { account: of, stream, backup } of step.givesUp)
      if (backup === null) this.#released.add(`${of}/${stream}`);
    this.#gapMs = gapAfter(step);
    return null;
  }

  /** Opened once, because it reads the record of every restore. */
  #journalOf(account: Session, repository: Repository): Promise<SwapJournal> {
    const opened = this.#journals.get(account) ?? RepositoryJournal.open(repository, account);
    this.#journals.set(account, opened);
    opened.catch(() => this.#journals.delete(account));
    return opened;
  }

  #missing(): readonly MissingStream[] {
    const view = this.#planned && viewOf(this.#planned);
    return view === null ? [] : [...findMissingStreams(view), ...this.#backups.missedWithoutBackup(view)];
  }

  /** Takes the checks out of the ledger, also those of a killed run. */
  async #takeChecks(status: RecoveryOutcome["status"]): Promise<readonly ManualCheck[]> {
    const { checks = [] } = (await readLedgerFile(this.#request.ledger)) ?? {};
    // Ctrl-C also ends the reader of a pipe, so nobody may see this outcome.
    if (checks.length === 0 || status === "cancelled") return checks;
    for (const { text } of checks) await this.#log.write({ event: "planned", outcome: text });
    await changeLedgerFile(this.#request.ledger, (ledger) => ({ ...ledger, checks: undefined }));
    return checks;
  }

  /** Takes the reports of streams out of the ledger, also those of a killed run. Those of missing streams stay. */
  async #takeLossReport(status: RecoveryOutcome["status"], missing: readonly MissingStream[]): Promise<LossReport> {
    const { unreported = {} } = (await readLedgerFile(this.#request.ledger)) ?? {};
    const keys = missing.map(({ key }) => key);
    const told = Object.keys(unreported).filter((key) => !keys.includes(key));
    if (told.length > 0 && status !== "cancelled")
      await changeLedgerFile(this.#request.ledger, (ledger) =>
        withUnreported(
          ledger,
          told.map((key) => [key, undefined]),
        ),
      );
    return recoveryLossReport(new Map(Object.entries(unreported)), keys, this.#planned && viewOf(this.#planned));
  }

  async #outcome(status: RecoveryOutcome["status"], left: readonly LeftOver[]): Promise<RecoveryOutcome> {
    await this.#awaitWorkers();
    const checks = await this.#takeChecks(status);
    const missing = this.#missing();
    const lossReport = await this.#takeLossReport(status, missing);
    const found = [
      ...left,
      ...(status === "recovered" && this.#released.size === 0 ? [] : this.#refused),
      ...(await endSharedRecovery(this.#shared)),
    ];
    return buildRecoveryOutcome(status, {
      missing,
      lossReport,
      released: [...this.#released].sort(),
      begun: this.#began,
      seconds: this.#seconds(),
      fewer: this.#fewer,
      steps: this.#steps,
      tally: this.#tally,
      checks,
      found,
      plan: this.#plan,
      ledger: this.#request.ledger,
      audit: this.#places.audit,
    });
  }
}

const shortly = ({ id, state }: PlanStep): string => `${id} ${state}`;
const signature = ({ outlook, steps }: ClusterPlan): string => JSON.stringify([outlook, steps.map(shortly)]);

import type { RelightError } from "../../errors.ts";
import type { LossReport } from "../../restore/plan/loss-report.ts";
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
import { type Allowances, leftOf, type NextStep, nextRecoveryStep } from "./next-step.ts";
import { performStep } from "./perform-step.ts";
import { type FailedStep, inOrderOf, performTogether, type TargetOf } from "./perform-together.ts";
import { isBack, whatChanged } from "./probe-changes.ts";
import type { RecoveryBackups } from "./recovery-backups.ts";
import { recoveryLossReport } from "./recovery-losses.ts";
import { buildRecoveryOutcome, manualChecks } from "./recovery-outcome.ts";
import type { LeftOver, RecoveryOptions, RecoveryOutcome, RecoveryRequest, StepRecord } from "./recovery-request.ts";
import { RestoreResources } from "./restore-resources.ts";
import { SafetyVeto } from "./safety-veto.ts";
import { SettleTimer, settleTimeoutMs } from "./settle-timer.ts";
import { endSharedRecovery } from "./share-recovery.ts";
import { leftClusterUnchanged, streamOfStep, Tally } from "./tally.ts";

const defaultMaxWaitMs = 900_000;
const maxPollMs = 1_000;

interface RecoveryParts {
  readonly places: { readonly audit: string; readonly newBackups: string };
  readonly log: AuditLog;
  readonly backups: RecoveryBackups;
  readonly shared: SharedRecovery | undefined;
}

/** A plan, and the input that it was made from. */
interface Planning {
  readonly plan: ClusterPlan;
  readonly planInput: PlanRequest;
}

/** Why the loop ends. A method that returns null instead asks for another iteration. */
interface LoopExit {
  readonly status: RecoveryOutcome["status"];
  /** The work that is left for the operator. */
  readonly left: readonly LeftOver[];
}

/**
 * One run of {@link recoverCluster}: a reconciliation loop. Each iteration probes the cluster, makes a new plan, and
 * then either runs one batch of steps or waits. No plan is used twice.
 */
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
  readonly #settleTimer = new SettleTimer();
  readonly #safetyVeto: SafetyVeto;
  readonly #consent: Consent;
  /** Intact backups that this cluster cannot restore. They are reported only if a stream is not recovered. */
  readonly #refusedBackups: LeftOver[] = [];
  readonly #backups: RecoveryBackups;
  readonly #shared: SharedRecovery | undefined;
  readonly #restores: RestoreResources;
  /** When the run stops waiting, on the monotonic clock. The time that steps take does not count. */
  #waitDeadline = 0;
  /** Identifies the current wait, so that it is reported once. */
  #reportedWait = "";
  /** The minimum time between the two probes of the next plan. */
  #probeGapMs = defaultGapMs;
  #plan: ClusterPlan | null = null;
  #planInput: PlanRequest | null = null;
  /** Streams that were given up without a backup, because the operator released them. */
  readonly #released = new Set<string>();
  /** Streams with fewer replicas than configured, which the operator accepted. */
  #fewerReplicas: string | null = null;

  constructor(request: RecoveryRequest, options: RecoveryOptions, { places, log, backups, shared }: RecoveryParts) {
    this.#request = request;
    this.#options = options;
    this.#began = new Date(clockOf(options).now());
    this.#seconds = stopwatch(options);
    this.#places = places;
    this.#log = log;
    this.#backups = backups;
    this.#shared = shared;
    this.#restores = new RestoreResources(request, options);
    this.#safetyVeto = new SafetyVeto(request);
    this.#consent = new Consent(request.confirm);
    this.#observer = new ClusterObserver(request, options);
  }

  async run(): Promise<RecoveryOutcome> {
    const { words, occasion } = this.#request;
    const evidence = [JSON.stringify(words), ...(occasion === undefined ? [] : [occasion])];
    await this.#log.write({ event: "begun", evidence });
    const outcome = await this.#loop()
      .catch((error: unknown) => {
        if (!this.#options.signal?.aborted) throw error;
        return this.#finish("cancelled", []);
      })
      .finally(() => this.#restores.closeLogs());
    await this.#log.write({ event: "ended", outcome: `${outcome.status}: ${outcome.summary}` });
    return outcome;
  }

  async #loop(): Promise<RecoveryOutcome> {
    this.#waitDeadline = this.#now() + (this.#request.maxWaitMs ?? defaultMaxWaitMs);
    for (;;) {
      this.#options.signal?.throwIfAborted();
      const exit = await this.#actOn(await this.#replan());
      if (exit) return this.#finish(exit.status, exit.left);
    }
  }

  #now(): number {
    return clockOf(this.#options).monotonic();
  }

  async #actOn(planning: Planning): Promise<LoopExit | null> {
    const { plan, planInput } = planning;
    const probe = planInput.clusterState.later;
    const next = nextRecoveryStep(plan, this.#allowances(planInput));
    const stability = this.#settleTimer.judge(plan, probe, this.#now());
    if (stability === "wait" && this.#now() < this.#waitDeadline) {
      await this.#waitForStability(planning);
      return null;
    }
    if (stability !== "settled") {
      return { status: "left", left: [...this.#settleTimer.left(probe, this.#steps.at(-1)?.id), ...next.left] };
    }
    // Before a restore runs out of order, retry the failed step that it was waiting for.
    if (next.isOverdue && this.#tally.scheduleRetries()) return null;
    return next.step === null ? this.#waitOrFinish(next) : this.#runIfAllowed(next.step, next, planning);
  }

  async #runIfAllowed(step: PlanStep, { together, left }: NextStep, planning: Planning): Promise<LoopExit | null> {
    const { plan, planInput } = planning;
    this.#reportedWait = "";
    const veto = (await this.#request.forbid?.(plan, planInput)) ?? (await this.#safetyVeto.check(plan));
    if (veto) return { status: "left", left: [...left, veto] };
    const needsNewPlan = await this.#verifyBackups(step, planning);
    if (needsNewPlan) return null;
    const wasPrompted = await this.#consent.ask(step, plan, planInput);
    if (wasPrompted) {
      // The answer may have taken hours, so the step runs only if the next plan has it too.
      this.#probeGapMs = defaultGapMs;
      return null;
    }
    // A confirmation covers one step, so steps that need one are never batched.
    const needsConsent = (candidate: PlanStep): boolean => this.#consent.isNeeded(candidate, planInput);
    const batch = needsConsent(step) ? [step] : [step, ...together.filter((other) => !needsConsent(other))];
    const failures = await this.#runBatch(batch, planning);
    const status = await this.#handleFailures(failures, planInput);
    return status === null ? null : { status, left };
  }

  async #runBatch(batch: readonly PlanStep[], planning: Planning): Promise<readonly FailedStep[]> {
    const startedAt = this.#now();
    const earlierCount = this.#steps.length;
    const failures = await performTogether(batch, (step, targetOf) => this.#perform(step, planning, targetOf));
    const newRecords = this.#steps.splice(earlierCount);
    this.#steps.push(...inOrderOf(batch, newRecords));
    this.#waitDeadline += this.#now() - startedAt;
    return failures;
  }

  /** Returns the status with which the run ends, or null if it continues. */
  async #handleFailures(failures: readonly FailedStep[], planInput: PlanRequest): Promise<LoopExit["status"] | null> {
    if (failures.some(({ error }) => error.code === "CANCELLED")) return "cancelled";
    // Fencing: another host has taken over, so this run must not do anything more.
    for (const { error } of failures) if (error.code === "LOCKED") throw error;
    for (const { step, error } of failures) {
      if (await this.#continuesAfter(step, error, planInput)) continue;
      return error.code === "PLAN_OUTDATED" ? "left" : "failed";
    }
    return null;
  }

  /** For a plan in which no step can run. */
  async #waitOrFinish({ wait, waits, left }: NextStep): Promise<LoopExit | null> {
    const giveUpMs = this.#waitDeadline - this.#now();
    const canWait = wait !== null && giveUpMs > 0 && !this.#isUnapprovedWait(wait);
    // Failed steps are retried last: after a short wait, but before a wait for a server, which can be long.
    const isRetryDue = !canWait || wait.reason === "server";
    if (isRetryDue && this.#tally.scheduleRetries()) return null;
    if (wait === null) return { status: left.length > 0 ? "left" : "recovered", left };
    if (!canWait) return { status: "left", left: [...left, ...waits.map(leftOf)] };
    await this.#pauseForStep(wait, giveUpMs);
    return null;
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

  /** Pauses for one poll interval while the cluster is unstable, for example during an election. */
  async #waitForStability({ plan, planInput }: Planning): Promise<void> {
    this.#probeGapMs = defaultGapMs;
    const holdStep = plan.outlook === "hold" ? plan.steps[0] : undefined;
    if (holdStep) return this.#pauseForStep(holdStep, Math.min(settleTimeoutMs, this.#waitDeadline - this.#now()));
    const changes = this.#settleTimer.changes(planInput.clusterState.later);
    const summary = changes.join();
    if (this.#reportedWait !== summary) {
      this.#reportedWait = summary;
      await this.#log.write({ event: "waiting", outcome: summary });
      this.#options.onEvent?.({ kind: "changed", changes });
    }
    await pause(this.#options, maxPollMs);
  }

  async #pauseForStep(step: PlanStep, giveUpMs: number): Promise<void> {
    if (this.#reportedWait !== step.id) {
      this.#reportedWait = step.id;
      await this.#log.write({ event: "waiting", step });
      this.#options.onEvent?.({ kind: "waiting", step, giveUpMs });
    }
    await pause(this.#options, Math.min(maxPollMs, step.verify.pollMs));
  }

  /** Whether the recovery continues after this step failed. */
  async #continuesAfter(step: PlanStep, error: RelightError, { clusterState }: PlanRequest): Promise<boolean> {
    const probe = await this.#observer.probe();
    // A server's return counts as a change only after its removal was requested.
    const rejoined =
      error.code === "STEP_UNVERIFIED" && isBack(step, probe) ? [`${step.target.server} is back online`] : [];
    const changes = [...rejoined, ...whatChanged(clusterState.later, probe)];
    const verdict = this.#tally.fail(step, error, changes.length > 0);
    // The step may have taken effect after all. The next plan shows it.
    if (verdict === "replan") {
      const index = this.#steps.findLastIndex(({ id }) => id === step.id);
      this.#steps[index] = { ...(this.#steps[index] as StepRecord), state: "unknown" };
      this.#options.onEvent?.({ kind: "changed", changes });
    }
    if (verdict !== "continue" || !leftClusterUnchanged(error)) this.#probeGapMs = defaultGapMs;
    return verdict !== "stop";
  }

  /** True if the backups that the plan relies on have changed. A new plan is needed then. */
  async #verifyBackups(step: PlanStep, { plan, planInput }: Planning): Promise<boolean> {
    const { damaged, refused, changed } = await this.#backups.verifyBefore(step, plan, planInput, this.#options);
    await this.#addChecks(damaged);
    this.#refusedBackups.push(...refused);
    for (const { text } of [...damaged, ...refused]) await this.#log.write({ event: "planned", outcome: text });
    return changed;
  }

  /** True for a wait for a server that is not in the given plan: its author has not agreed to it. */
  #isUnapprovedWait({ id, reason }: PlanStep): boolean {
    return reason === "server" && this.#request.only !== undefined && !this.#request.only.has(id);
  }

  async #replan(): Promise<Planning> {
    const clusterState = await this.#observer.clusterState(this.#probeGapMs);
    const backups = await this.#backups.backups(clusterState.later, {
      signal: this.#options.signal,
      onReading: (count, bytes) => this.#options.onEvent?.({ kind: "reading-backups", count, bytes }),
    });
    // `accept` refers to the streams as the first probe found them, so it applies only once.
    const accept = this.#plan === null ? this.#request.accept : [];
    const isLost = (key: string): boolean => isNamedByOperator(this.#request.words, key);
    const ledger = await mergeLedgerFile(this.#request.ledger, clusterState, accept, this.#backups.streams, isLost);
    const planInput: PlanRequest = {
      clusterState,
      ledger,
      backups,
      words: this.#request.words,
      thresholds: this.#request.thresholds ?? defaultThresholds,
      now: timestamp(this.#options),
    };
    const plan = planCluster(planInput);
    const changed = this.#plan === null || signature(plan) !== signature(this.#plan);
    this.#plan = plan;
    this.#planInput = planInput;
    this.#fewerReplicas = fewerReplicas(viewOf(planInput));
    if (changed) {
      await this.#log.write({ event: "planned", outcome: plan.summary, evidence: plan.steps.map(summarizeStep) });
      this.#options.onEvent?.({ kind: "planned", plan, missing: this.#missingStreams().map(({ key }) => key) });
    }
    return { plan, planInput };
  }

  async #perform(step: PlanStep, { plan, planInput }: Planning, targetOf: TargetOf): Promise<RelightError | null> {
    const probe = planInput.clusterState.later;
    const session = sessionOf(step, probe, this.#request);
    const isRequested = isNamedByOperator(this.#request.words, streamOfStep(step.target) ?? "");
    const { record, backups, error } = await performStep(step, {
      ...this.#restores.forAccount(step.target.account ?? "", session),
      request: { ...this.#request, account: session },
      target: session && (() => targetOf(session)),
      options: this.#options,
      planned: planInput,
      checks: manualChecks(step, plan, viewOf(planInput)),
      observer: this.#observer,
      backupsAt: session && ((path, stream) => this.#backups.open(session, { path, stream, isRequested })),
      log: this.#log,
      newBackups: this.#places.newBackups,
      shared: this.#shared,
      sessionOf: (account) => sessionsByAccount(probe, this.#request).get(account),
    });
    this.#steps.push(record);
    this.#backups.add(backups);
    if (error !== null) return error;
    this.#tally.done.set(step.id, step.kind);
    for (const { account, stream, backup } of step.givesUp) {
      if (backup === null) this.#released.add(streamKey(account, stream));
    }
    this.#probeGapMs = gapAfter(step);
    return null;
  }

  #missingStreams(): readonly MissingStream[] {
    const view = this.#planInput && viewOf(this.#planInput);
    return view === null ? [] : [...findMissingStreams(view), ...this.#backups.missedWithoutBackup(view)];
  }

  async #addChecks(checks: readonly ManualCheck[]): Promise<void> {
    if (checks.length > 0) await changeLedgerFile(this.#request.ledger, (ledger) => withChecks(ledger, checks));
  }

  /** Removes the manual checks from the ledger and returns them, including those of killed runs. */
  async #takeChecks(status: RecoveryOutcome["status"]): Promise<readonly ManualCheck[]> {
    const { checks = [] } = (await readLedgerFile(this.#request.ledger)) ?? {};
    // Ctrl-C also ends the reader of a pipe, so this outcome may go unseen. Keep the checks for the next run.
    if (checks.length === 0 || status === "cancelled") return checks;
    for (const { text } of checks) await this.#log.write({ event: "planned", outcome: text });
    await changeLedgerFile(this.#request.ledger, (ledger) => ({ ...ledger, checks: undefined }));
    return checks;
  }

  /** Does the same for loss reports. The report of a stream that is still missing stays in the ledger. */
  async #takeLossReport(status: RecoveryOutcome["status"], missing: readonly MissingStream[]): Promise<LossReport> {
    const { unreported = {} } = (await readLedgerFile(this.#request.ledger)) ?? {};
    const missingKeys = missing.map(({ key }) => key);
    const finishedKeys = Object.keys(unreported).filter((key) => !missingKeys.includes(key));
    if (finishedKeys.length > 0 && status !== "cancelled") {
      const removals = finishedKeys.map((key) => [key, undefined] as const);
      await changeLedgerFile(this.#request.ledger, (ledger) => withUnreported(ledger, removals));
    }
    const view = this.#planInput && viewOf(this.#planInput);
    return recoveryLossReport(new Map(Object.entries(unreported)), missingKeys, view);
  }

  async #finish(status: RecoveryOutcome["status"], left: readonly LeftOver[]): Promise<RecoveryOutcome> {
    await this.#addChecks(await this.#restores.awaitWorkers());
    const checks = await this.#takeChecks(status);
    const missing = this.#missingStreams();
    const lossReport = await this.#takeLossReport(status, missing);
    const isFullyRecovered = status === "recovered" && this.#released.size === 0;
    const leftovers = [
      ...left,
      ...(isFullyRecovered ? [] : this.#refusedBackups),
      ...(await endSharedRecovery(this.#shared)),
    ];
    return buildRecoveryOutcome(status, {
      missing,
      lossReport,
      released: [...this.#released].sort(),
      begun: this.#began,
      seconds: this.#seconds(),
      fewer: this.#fewerReplicas,
      steps: this.#steps,
      tally: this.#tally,
      checks,
      leftovers,
      plan: this.#plan,
      ledger: this.#request.ledger,
      audit: this.#places.audit,
    });
  }
}

const summarizeStep = ({ id, state }: PlanStep): string => `${id} ${state}`;
const signature = ({ outlook, steps }: ClusterPlan): string => JSON.stringify([outlook, steps.map(summarizeStep)]);

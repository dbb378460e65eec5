import { asRelightError, type ErrorCode, isRelightError, RelightError } from "../../errors.ts";
import type { LossReport } from "../../restore/plan/loss-report.ts";
import { remarkText } from "../../restore/plan/remarks.ts";
import type { RestoreTarget } from "../../restore/plan/restore-plan.ts";
import { clockOf } from "../../system/context.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { timestamp } from "../../system/timestamp.ts";
import { changeLedgerFile } from "../ledger/ledger-file.ts";
import type { SharedRecovery } from "../ledger/shared-recovery.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import type { PlanRequest, UsableBackup } from "../plan/plan-request.ts";
import { noteDone } from "../plan/record-step.ts";
import { stepLabel } from "../plan/step-label.ts";
import { viewOf } from "../plan/view.ts";
import { type ManualCheck, streamKey, withChecks } from "../state/ledger.ts";
import { withUnreported } from "../state/unreported-losses.ts";
import type { AuditLog } from "./audit-log.ts";
import { awaitEffect } from "./await-effect.ts";
import type { ClusterObserver } from "./cluster-observer.ts";
import { needsConfirmation } from "./next-step.ts";
import { lossAfter, lossesBefore, type RestoredLoss } from "./recovery-losses.ts";
import type { RecoveryOptions, RecoveryRequest, StepRecord } from "./recovery-request.ts";
import { recordStepIntent, type StepIntent } from "./step-intent.ts";
import { executeStep } from "./steps/execute-step.ts";
import type { StepContext } from "./steps/step-context.ts";

/** The resources of the run. Those with a `StepContext` type are passed on to the step unchanged. */
export interface StepExecution {
  readonly request: Pick<RecoveryRequest, "system" | "account" | "ledger" | "tool" | "choices" | "repository">;
  readonly options: RecoveryOptions;
  readonly backupsAt?: StepContext["backupsAt"];
  readonly restoreLog?: StepContext["restoreLog"];
  readonly watched?: StepContext["watched"];
  readonly scaledUp?: StepContext["scaledUp"];
  readonly snapshots?: StepContext["snapshots"];
  readonly restoredIn?: StepContext["restoredIn"];
  readonly sessionOf?: StepContext["sessionOf"];
  /** The input that the step was planned from. */
  readonly planned: PlanRequest;
  /** What the operator has to check if the step takes effect. */
  readonly checks?: readonly ManualCheck[];
  readonly observer: ClusterObserver;
  readonly log: AuditLog;
  readonly newBackups: string;
  /** Where the ledger's pending work is kept for other hosts. */
  readonly shared?: SharedRecovery | undefined;
  /** The last sequence in the backup of each stream restored so far. Streams that copy from them need it. */
  readonly restored?: Map<string, number>;
  /**
   * The account's state before this group of steps began. While a stream is being restored, the server does not list
   * it.
   */
  readonly target?: (() => Promise<RestoreTarget>) | undefined;
}

export interface StepResult {
  readonly record: StepRecord;
  readonly backups: readonly UsableBackup[];
  readonly error: RelightError | null;
}

/** After these errors it is not known whether the step took effect. */
const unknownOutcomeCodes: ReadonlySet<ErrorCode> = new Set(["TIMEOUT", "CONNECTION_LOST", "CANCELLED"]);
/** After these errors a restore has sent nothing. */
const codesBeforeUpload: ReadonlySet<ErrorCode> = new Set([
  "RESTORE_REFUSED",
  "PLAN_OUTDATED",
  "STREAM_EXISTS",
  "BACKUP_NOT_FOUND",
  "BACKUP_INVALID",
  "ARCHIVE_DAMAGED",
  "ARCHIVE_UNSUPPORTED",
]);

/** How far a step got. */
type Phase = "recording" | "executing" | "verifying";

const auditEvents = { done: "step-done", failed: "step-failed", unknown: "step-cancelled" } as const;

/**
 * Runs one step: records the intent in the ledger, sends the request, waits for the effect, and records the result.
 * The intent is rolled back only if the step certainly had no effect.
 *
 * The step's own error is returned. Throws FILE_SYSTEM or LOCKED if the ledger or the audit log cannot be written.
 */
export async function performStep(step: PlanStep, execution: StepExecution): Promise<StepResult> {
  const { request, options, log, checks = [] } = execution;
  const begunAt = new Date(clockOf(options).now()).toISOString();
  const seconds = stopwatch(options);
  const say = (text: string): void => options.onEvent?.({ kind: "progress", step, text, seconds: seconds() });
  await log.write({ event: "step-begun", step });
  options.onEvent?.({ kind: "step-begun", step });
  const context = buildStepContext(step, execution, say);
  const intent = { step, checks, losses: lossesBefore(step, context.view) };
  const rollBackIntent = await recordStepIntent(options, request.ledger, intent);

  const evidence = [...step.evidence];
  let backups: readonly UsableBackup[] = [];
  let error: RelightError | null = null;
  let phase: Phase = "recording";
  try {
    await shareLedgerChanges(step, execution);
    phase = "executing";
    const result = await executeStep(context);
    phase = "verifying";
    backups = result.backups ?? [];
    // Write `checks` again: the rollback of a concurrent step may have removed the same ones.
    const allChecks = [...checks, ...(result.checks ?? [])];
    if (allChecks.length > 0) await changeLedgerFile(request.ledger, (ledger) => withChecks(ledger, allChecks));
    evidence.push(...result.evidence);
    evidence.push(...(await verifyEffect(context, execution)));
    await recordSuccess(intent, result.loss, execution);
  } catch (thrown) {
    error = options.signal?.aborted
      ? new RelightError("CANCELLED", `step "${stepLabel(step.id)}" was cancelled`, { cause: thrown })
      : asRelightError(thrown);
    if (hadNoEffect(step, phase, error)) await rollBackIntent();
  }
  // Best effort: the next step, or the end of the run, retries and reports a failure.
  await execution.shared?.share().catch(() => {});

  const record = buildStepRecord(step, error, { begunAt, seconds: seconds(), evidence });
  const outcome = error === null ? "done and verified" : `${error.code}: ${error.message}`;
  await log.write({ event: auditEvents[record.state], step, evidence, outcome });
  options.onEvent?.({ kind: "step-ended", step: record });
  return { record, backups, error };
}

function buildStepContext(step: PlanStep, execution: StepExecution, say: StepContext["say"]): StepContext {
  const { request, options } = execution;
  return {
    step,
    view: viewOf(execution.planned),
    ...request,
    newBackups: execution.newBackups,
    restored: execution.restored,
    target: execution.target,
    backupsAt: execution.backupsAt,
    restoreLog: execution.restoreLog,
    watched: execution.watched,
    scaledUp: execution.scaledUp,
    snapshots: execution.snapshots,
    restoredIn: execution.restoredIn,
    sessionOf: execution.sessionOf,
    signal: options.signal,
    clock: options.clock,
    say,
    note: async (change) => {
      await changeLedgerFile(request.ledger, change);
      await shareLedgerChanges(step, execution);
    },
    warn: (warning) => {
      const text = remarkText(warning);
      const isDetail = typeof warning !== "string" && warning.isDetail;
      const stream = streamKey(step.target.account ?? "", step.target.stream ?? "");
      options.onEvent?.({ kind: "warning", text: `${stream}: ${text}`, note: { stream, text }, isDetail });
    },
  };
}

/**
 * Copies the ledger's pending work to the repository. A failure stops an irreversible step, and a takeover by another
 * host stops any step. Otherwise the step continues: a stream must not stay deleted because the repository is down.
 */
async function shareLedgerChanges(step: PlanStep, { shared }: StepExecution): Promise<void> {
  try {
    await shared?.share();
  } catch (error) {
    if (needsConfirmation(step) || isRelightError(error, "LOCKED")) throw error;
  }
}

/** Returns the evidence: lines for the step's record that say what was observed. Throws STEP_UNVERIFIED. */
async function verifyEffect(
  { step, view, say }: StepContext,
  { options, planned, observer }: StepExecution,
): Promise<readonly string[]> {
  // A backup verifies itself.
  if (step.verify.done === "backup-proven") return [];
  try {
    return await awaitEffect(options, { step, before: view, request: planned, observer, onProgress: say });
  } catch (error) {
    // A step-down counts as done even if no leader was elected. The next plan continues from there.
    if (step.kind !== "step-down" || !isRelightError(error, "STEP_UNVERIFIED")) throw error;
    return [`no leader was elected: ${error.message}`];
  }
}

/** Marks the step as done in the ledger. A restore's loss report replaces the provisional one. */
async function recordSuccess(
  { step, losses }: StepIntent,
  restoredLoss: RestoredLoss | undefined,
  { request, options }: StepExecution,
): Promise<void> {
  const finalReports = new Map<string, LossReport>();
  for (const [key, provisional] of losses) {
    const [estimatedGap] = provisional.inNoBackup;
    if (restoredLoss && estimatedGap) finalReports.set(key, lossAfter(restoredLoss, estimatedGap));
  }
  await changeLedgerFile(request.ledger, (ledger) =>
    noteDone(withUnreported(ledger, finalReports), step, timestamp(options)),
  );
}

function hadNoEffect(step: PlanStep, phase: Phase, { code }: RelightError): boolean {
  if (phase === "recording") return true;
  // A restore sends many requests, so it may have changed the stream before a definite error.
  if (step.kind === "restore") return codesBeforeUpload.has(code);
  return phase === "executing" && !unknownOutcomeCodes.has(code);
}

function buildStepRecord(
  step: PlanStep,
  error: RelightError | null,
  run: Pick<StepRecord, "begunAt" | "seconds" | "evidence">,
): StepRecord {
  const { id, kind, target, why, risk, precondition, undo } = step;
  const description = { id, kind, target, why, risk, precondition, undo, arguments: step.arguments };
  if (error === null) return { ...description, state: "done", ...run, error: null };
  const { code, message, hint } = error;
  return { ...description, state: code === "CANCELLED" ? "unknown" : "failed", ...run, error: { code, message, hint } };
}

import { asRelightError, type ErrorCode, isRelightError, RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import type { LossReport } from "../../restore/plan/loss-report.ts";
import { observeTarget } from "../../restore/plan/observe-target.ts";
import type { RestoreTarget } from "../../restore/plan/restore-plan.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { timestamp } from "../../system/timestamp.ts";
import { changeLedgerFile } from "../ledger/ledger-file.ts";
import type { SharedRecovery } from "../ledger/shared-recovery.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import type { PlanRequest, UsableBackup } from "../plan/plan-request.ts";
import { noteBegun, noteDone } from "../plan/record-step.ts";
import { stepLabel } from "../plan/step-label.ts";
import { viewOf } from "../plan/view.ts";
import {
  emptyLedger,
  findStream,
  type Ledger,
  type LedgerStream,
  type ManualCheck,
  streamKey,
  withChecks,
} from "../state/ledger.ts";
import { withAbsolutePath } from "../state/pending-restores.ts";
import { withUnreported } from "../state/unreported-losses.ts";
import type { AuditLog } from "./audit-log.ts";
import { awaitEffect } from "./await-effect.ts";
import type { ClusterObserver } from "./cluster-observer.ts";
import { needsConfirmation } from "./next-step.ts";
import { lossAfter, lossesBefore } from "./recovery-losses.ts";
import type { RecoveryOptions, RecoveryRequest, StepRecord } from "./recovery-request.ts";
import { executeStep } from "./steps/execute-step.ts";
import type { StepContext } from "./steps/step-context.ts";

export interface StepExecution {
  readonly request: Pick<RecoveryRequest, "system" | "account" | "ledger" | "tool" | "choices">;
  readonly options: RecoveryOptions;
  readonly sourcesAt?: StepContext["sourcesAt"];
  readonly restoreLog?: StepContext["restoreLog"];
  readonly watched?: StepContext["watched"];
  readonly snapshots?: StepContext["snapshots"];
  readonly restoredIn?: StepContext["restoredIn"];
  readonly sessionOf?: StepContext["sessionOf"];
  readonly planned: PlanRequest;
  /** What a person has to check if the step takes effect. */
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
const ambiguous: ReadonlySet<ErrorCode> = new Set(["TIMEOUT", "CONNECTION_LOST", "CANCELLED"]);
/** After these errors a restore has sent nothing. */
const untouched: ReadonlySet<ErrorCode> = new Set([
  "RESTORE_REFUSED",
  "PLAN_OUTDATED",
  "STREAM_EXISTS",
  "BACKUP_NOT_FOUND",
  "BACKUP_INVALID",
  "ARCHIVE_DAMAGED",
  "ARCHIVE_UNSUPPORTED",
]);

/**
 * Carries out one step and waits for its effect. Records the step in the audit log before and after, and in the ledger.
 * Throws FILE_SYSTEM, LOCKED.
 */
export async function performStep(step: PlanStep, execution: StepExecution): Promise<StepResult> {
  const { request, options, planned, observer, log, newBackups, restored, target, shared, sourcesAt } = execution;
  const began = new Date(clockOf(options).now());
  const seconds = stopwatch(options);
  const evidence = [...step.evidence];
  const say = (text: string): void => options.onEvent?.({ kind: "progress", step, text, seconds: seconds() });
  await log.write({ event: "step-begun", step });
  options.onEvent?.({ kind: "step-begun", step });
  const { checks = [] } = execution;
  const view = viewOf(planned);
  const losses = lossesBefore(step, view);
  const undoNote = await noteBefore(options, request.ledger, step, { checks, losses });
  let backups: readonly UsableBackup[] = [];
  let error: RelightError | null = null;
  let begun = false;
  let sent = false;
  const share = (): Promise<void> | undefined =>
    shared?.share().catch((thrown: unknown) => {
      // A stream must not stay deleted because the repository fails.
      if (needsConfirmation(step) || isRelightError(thrown, "LOCKED")) throw thrown;
    });
  try {
    await share();
    begun = true;
    const done = await executeStep({
      step,
      view,
      ...request,
      newBackups,
      restored,
      target,
      sourcesAt,
      restoreLog: execution.restoreLog,
      watched: execution.watched,
      snapshots: execution.snapshots,
      restoredIn: execution.restoredIn,
      sessionOf: execution.sessionOf,
      note: (change) => changeLedgerFile(request.ledger, change).then(share),
      signal: options.signal,
      clock: options.clock,
      say,
      warn: (text) => {
        const stream = streamKey(step.target.account ?? "", step.target.stream ?? "");
        options.onEvent?.({ kind: "warning", text: `${stream}: ${text}`, note: { stream, text } });
      },
    });
    sent = true;
    backups = done.backups ?? [];
    // A step that ran beside this one, and was refused, may have taken the same checks back.
    const allChecks = [...checks, ...(done.checks ?? [])];
    if (allChecks.length > 0) await changeLedgerFile(request.ledger, (ledger) => withChecks(ledger, allChecks));
    evidence.push(...done.evidence);
    const effect = { step, before: view, request: planned, observer, onLack: say };
    if (step.verify.done !== "backup-proven")
      evidence.push(...(await withoutEffect(step, awaitEffect(options, effect))));
    const restoredLosses = [...losses].flatMap(
      ([
        key,
        {
          inNoBackup: [gap],
        },
      ]) => (done.loss && gap ? [[key, lossAfter(done.loss, gap)] as const] : []),
    );
    await changeLedgerFile(request.ledger, (ledger) =>
      noteDone(withUnreported(ledger, restoredLosses), step, timestamp(options)),
    );
  } catch (thrown) {
    error = options.signal?.aborted
      ? new RelightError("CANCELLED", `step "${stepLabel(step.id)}" was cancelled`, { cause: thrown })
      : asRelightError(thrown);
    // The server refused the request, so the step did not take effect.
    const refused = step.kind === "restore" ? untouched.has(error.code) : !sent && !ambiguous.has(error.code);
    if (refused || !begun) await changeLedgerFile(request.ledger, undoNote);
  }
  // The next step, or the end of the run, tries again and reports a failure.
  await shared?.share().catch(() => {});
  const record: StepRecord = {
    id: step.id,
    kind: step.kind,
    target: step.target,
    why: step.why,
    risk: step.risk,
    precondition: step.precondition,
    undo: step.undo,
    arguments: step.arguments,
    state: error === null ? "done" : error.code === "CANCELLED" ? "unknown" : "failed",
    begunAt: began.toISOString(),
    seconds: seconds(),
    evidence,
    error: error === null ? null : { code: error.code, message: error.message, hint: error.hint },
  };
  await log.write({
    event: error === null ? "step-done" : record.state === "failed" ? "step-failed" : "step-cancelled",
    step,
    evidence,
    outcome: error === null ? "done and verified" : `${error.code}: ${error.message}`,
  });
  options.onEvent?.({ kind: "step-ended", step: record });
  return { record, backups, error };
}

/** A step-down counts as done even if no leader was elected. The next plan continues from there. */
async function withoutEffect(step: PlanStep, effect: Promise<readonly string[]>): Promise<readonly string[]> {
  try {
    return await effect;
  } catch (error) {
    if (step.kind !== "step-down" || !isRelightError(error, "STEP_UNVERIFIED")) throw error;
    return [`no leader was elected: ${error.message}`];
  }
}

/** Records a step in the ledger before it is sent. Returns the function that removes the record again. */
async function noteBefore(
  context: Context,
  path: string,
  step: PlanStep,
  { checks, losses }: { readonly checks: readonly ManualCheck[]; readonly losses: ReadonlyMap<string, LossReport> },
): Promise<(ledger: Ledger) => Ledger> {
  const { server } = step.target;
  let before: Ledger = emptyLedger;
  await changeLedgerFile(path, (ledger) => {
    before = ledger;
    return noteBegun(
      withUnreported(withChecks(ledger, checks), losses),
      { ...step, givesUp: step.givesUp.map(withAbsolutePath) },
      timestamp(context),
    );
  });
  const noted = new Set([step.target, ...step.givesUp].map(({ account, stream }) => `${account}/${stream}`));
  const isNoted = ({ account, name }: LedgerStream): boolean => noted.has(streamKey(account, name));
  const added = checks.map(idOf).filter((id) => !before.checks?.map(idOf).includes(id));
  return (ledger) => ({
    ...withUnreported(
      ledger,
      Array.from(losses.keys(), (key) => [key, before.unreported?.[key]]),
    ),
    checks: ledger.checks?.filter(({ step: id }) => !added.includes(id)),
    accepted: Object.fromEntries([
      ...Object.entries(ledger.accepted ?? {}).filter(([key]) => !noted.has(key)),
      ...Object.entries(before.accepted ?? {}).filter(([key]) => noted.has(key)),
    ]),
    servers: ledger.servers.map(
      (one) => before.servers.find(({ name }) => name === one.name && name === server) ?? one,
    ),
    // Remove streams that the ledger did not have before.
    streams: ledger.streams.flatMap((one) =>
      isNoted(one) ? (findStream(before, one.account, one.name) ?? []) : [one],
    ),
  });
}

const idOf = ({ step }: ManualCheck): string => step;

/** The state of a session's account before any of the steps began. */
export type TargetOf = (session: Session) => Promise<RestoreTarget>;

interface FailedStep {
  readonly step: PlanStep;
  readonly error: RelightError;
}

/**
 * Carries out steps at the same time, each for another stream, and waits for all of them. Returns those that failed.
 * Each account is observed once, before any restore begins. Throws what `perform` throws.
 */
export async function performTogether(
  steps: readonly PlanStep[],
  perform: (step: PlanStep, targetOf: TargetOf) => Promise<RelightError | null>,
): Promise<readonly FailedStep[]> {
  const targets = new Map<Session, Promise<RestoreTarget>>();
  const targetOf: TargetOf = (session) => {
    const target = targets.get(session) ?? observeTarget(session, { oneByOne: true });
    targets.set(session, target);
    return target;
  };
  const ended = await Promise.allSettled(steps.map((step) => perform(step, targetOf)));
  const failed: FailedStep[] = [];
  for (const [index, step] of steps.entries()) {
    const end = ended[index];
    if (end?.status === "rejected") throw end.reason;
    if (end?.value) failed.push({ step, error: end.value });
  }
  return failed;
}

/** Sorts the records in the order of the plan. Steps that run at the same time end in any order. */
export function inOrderOf(batch: readonly PlanStep[], records: readonly StepRecord[]): readonly StepRecord[] {
  return batch.flatMap(({ id }) => records.filter((record) => record.id === id));
}

import { randomUUID } from "node:crypto";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { Context } from "../../system/context.ts";
import { FileLock } from "../../system/files/file-lock.ts";
import { timestamp } from "../../system/timestamp.ts";
import { shortNameList } from "../../text/text.ts";
import { AuditLog } from "../apply/audit-log.ts";
import { ClusterObserver } from "../apply/cluster-observer.ts";
import { findBackups } from "../apply/find-backups.ts";
import { performStep, type StepResult } from "../apply/perform-step.ts";
import { recoverCluster } from "../apply/recover-cluster.ts";
import { manualChecks } from "../apply/recovery-outcome.ts";
import type { LeftOver, RecoveryOptions, RecoveryRequest } from "../apply/recovery-request.ts";
import { openSharedRecovery } from "../apply/share-recovery.ts";
import { usableBackups } from "../apply/usable-backups.ts";
import { recoveryPlaces } from "../ledger/find-ledger-path.ts";
import { mergeLedgerFile, readLedgerFile } from "../ledger/ledger-file.ts";
import { defaultGapMs } from "../observe/observe-cluster.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import { defaultThresholds, type OperatorWords, type PlanRequest } from "../plan/plan-request.ts";
import { viewOf } from "../plan/view.ts";
import { type ClusterState, clusterStateOf } from "../state/cluster-state.ts";
import { isUnknown, type UnknownReason } from "../state/known.ts";
import { emptyLedger } from "../state/ledger.ts";
import { type ChangeOutcome, changeFormat } from "./change-outcome.ts";
import { judgeServerRemoval, type ServerRemoval } from "./server-removal.ts";

export interface RemoveServerRequest
  extends Omit<RecoveryRequest, "words" | "only" | "confirm" | "maxWaitMs" | "newBackups"> {
  /**
   * The server's name or peer id, or the name from which an unknown member's id was made. Asking for the removal
   * confirms that the server will not come back.
   */
  readonly server: string;
  readonly words: Omit<OperatorWords, "gone">;
  /** Remove the server despite all blockers, unless it answers. */
  readonly force: boolean;
  readonly dryRun: boolean;
  /** The time between the two probes, in ms. Default: 12 s. */
  readonly gapMs?: number | undefined;
  /** Asked once before the request is sent, with the consequences for the server's streams. Default: yes. */
  readonly confirm?: ((step: PlanStep, removal: ServerRemoval) => Promise<boolean>) | undefined;
}

/** The time between the two probes after a removal, in ms. By then, a lost R1 stream was created again, empty. */
const afterwardsGapMs = 3_000;

/**
 * Removes a server from the meta group by its peer id. Probes twice and makes a recovery plan. Removes the server only
 * if that is the plan's next step, then waits until its streams are whole. Returns the other steps of the plan, and
 * does not carry them out.
 *
 * Throws USAGE (unknown server), LOCKED, FILE_SYSTEM, CANCELLED before the request is sent, and what reading backups
 * throws.
 */
export async function removeServer(
  request: RemoveServerRequest,
  options: RecoveryOptions = {},
): Promise<ChangeOutcome> {
  const { server: word, force } = request;
  const words: OperatorWords = { ...request.words, gone: [word] };
  const observer = new ClusterObserver(request, options);
  const { planned, plan } = await probeAndPlan(options, request, words, observer);
  const removal = judgeServerRemoval(word, planned, plan);
  const { server, step, blockers, absolute, fates } = removal;
  const forced = force && blockers.length > 0 && !absolute;
  const outcome = (
    status: ChangeOutcome["status"],
    summary: string,
    more: Partial<ChangeOutcome> = {},
  ): ChangeOutcome => ({
    ...changeFormat,
    status,
    summary,
    step: step && { ...step, evidence: [...fates, ...step.evidence] },
    blockers,
    forced,
    record: null,
    left: [],
    audit: null,
    ...more,
  });
  if (server === null) throw unknownServerError(word, planned);
  if (step === null && blockers.length === 0) {
    return outcome("nothing", `${server.name} is not a member of the meta group.`);
  }
  if (step === null || (blockers.length > 0 && !forced)) {
    return outcome("refused", `Cannot remove ${server.name}: ${blockers[0]?.text}. No changes were made.`);
  }
  if (request.dryRun) return outcome("planned", `Dry run: ${server.name} can be removed.`);
  if (request.confirm && !(await request.confirm({ ...step, evidence: [...fates, ...step.evidence] }, removal))) {
    return outcome("declined", "Aborted. No changes were made.");
  }
  const audit = request.audit ?? recoveryPlaces(request.ledger).audit;
  const checks = manualChecks(step, plan, viewOf(planned));
  if (forced) {
    const { record, error } = await forceRemoval(request, { step, planned }, observer, options);
    if (error !== null) {
      return outcome(error.code === "CANCELLED" ? "cancelled" : "failed", `${error.message}.`, { record, audit });
    }
    const left = [...checks.map(checkText), ...describeRemainingSteps(plan, null, step, request)];
    return outcome("done", `Removed ${server.name} (verified in ${record.seconds.toFixed(1)} s).`, {
      record,
      audit,
      left,
    });
  }
  const { earlier } = planned.clusterState;
  const { force: _, dryRun: _dry, gapMs: _gap, confirm: _confirm, server: _server, ...rest } = request;
  // Makes a new plan, because the cluster may have changed while the operator decided.
  const recovered = await recoverCluster(
    { ...rest, words, only: new Set([step.id]), maxWaitMs: 0, earlier: earlier ?? undefined },
    options,
  );
  const record = recovered.steps.findLast(({ id }) => id === step.id) ?? null;
  const afterwards = record?.state === "done" ? await planAfterRemoval(options, request, words) : recovered.plan;
  const stepsLeft = describeRemainingSteps(plan, afterwards, step, request);
  // The recovery has taken its checks out of the ledger, so no later run shows them.
  const checkIds = new Set([...(planned.ledger.checks ?? []), ...checks].map((check) => check.step));
  const left = [...recovered.left.filter((check) => checkIds.has(check.step ?? "")).map(checkText), ...stepsLeft];
  if (record === null) return outcome("refused", `${server.name} was not removed: ${recovered.summary}`, { left });
  if (recovered.status === "cancelled") return outcome("cancelled", recovered.summary, { record, left, audit });
  if (record.state !== "done") return outcome("failed", `${record.error?.message}.`, { record, left, audit });
  const healthyStreamsText =
    stepsLeft.length === 0 && removal.lost.length === 0 ? "All affected streams" : "The affected replicated streams";
  // A lost stream with a backup is still to be restored. One without was released.
  const released = stepsLeft.length === 0 && removal.lost.length > 0;
  const acceptedLossText = released
    ? ` Data loss accepted with ${Flag.allowLoss}: ${shortNameList(removal.lost)}.`
    : "";
  const summary = `Removed ${server.name} (verified in ${record.seconds.toFixed(1)} s). ${healthyStreamsText} are healthy.${acceptedLossText}`;
  return outcome("done", summary, { record, left, audit });
}

/** Uses a new observer, because only two probes after the removal show reliably what it left behind. */
async function planAfterRemoval(
  options: RecoveryOptions,
  request: RemoveServerRequest,
  words: OperatorWords,
): Promise<ClusterPlan> {
  const observer = new ClusterObserver({ ...request, earlier: undefined }, options);
  const { plan } = await probeAndPlan(options, { ...request, gapMs: afterwardsGapMs }, words, observer);
  return plan;
}

const checkText = ({ text, hint }: LeftOver): string => `${text}. ${hint}`;

/**
 * The remaining steps, and the command that carries them out. Includes the restores of the earlier plan: the empty
 * streams that replace the lost ones may appear only seconds later.
 */
function describeRemainingSteps(
  before: ClusterPlan,
  afterwards: ClusterPlan | null,
  { id, target }: PlanStep,
  { backups = [], repository, words }: RemoveServerRequest,
): readonly string[] {
  const lost = before.steps.filter(({ kind }) => kind === "delete-stub" || kind === "restore");
  const all = new Map([...lost, ...(afterwards?.steps ?? [])].map((step) => [step.id, step]));
  const steps = [...all.values()].filter((step) => step.kind !== "wait" && step.id !== id);
  if (steps.length === 0) return [];
  return [
    ...steps.map(({ kind, why }) => `${kind}: ${why}`),
    "To apply these steps, run: " +
      `${shellCommand`relight cluster apply --gone ${target.server} --allow-loss ${words.released} --backups ${backups} -r ${repository?.store.address} ${{ typed: repository?.store.flags ?? [] }}`}`,
  ];
}

async function probeAndPlan(
  context: Context,
  request: RemoveServerRequest,
  words: OperatorWords,
  observer: ClusterObserver,
): Promise<{ readonly planned: PlanRequest; readonly plan: ClusterPlan }> {
  const { ledger: path, server: word, gapMs = defaultGapMs } = request;
  const foundBackups = await findBackups(request.backups ?? [], request.repository);
  const first = observer.last ?? (await observer.probe());
  const settings = { words, thresholds: defaultThresholds };
  // Reports an unknown server before the wait for the second probe.
  const storedLedger = (await readLedgerFile(path)) ?? emptyLedger;
  const firstInput: PlanRequest = {
    ...settings,
    clusterState: clusterStateOf(first),
    ledger: storedLedger,
    backups: [],
    now: first.takenAt,
  };
  if (judgeServerRemoval(word, firstInput, planCluster(firstInput)).server === null)
    throw unknownServerError(word, firstInput);
  let clusterState = await observer.clusterState(gapMs);
  // Servers on a busy machine may answer too late for a probe.
  for (let probes = 0; probes < 3 && isMetaSilent(clusterState); probes++)
    clusterState = await observer.clusterState(gapMs);
  const ledger = await mergeLedgerFile(path, clusterState);
  const { backups } = await usableBackups(foundBackups, clusterState.later);
  const planned: PlanRequest = { ...settings, clusterState, ledger, backups, now: timestamp(context) };
  return { planned, plan: planCluster(planned) };
}

const transientReasons: ReadonlySet<UnknownReason> = new Set(["no-answer", "not-told"]);
const isMetaSilent = ({ earlier, later }: ClusterState): boolean =>
  [earlier, later].some((probe) => probe !== null && isUnknown(probe.meta) && transientReasons.has(probe.meta.unseen));

function unknownServerError(word: string, { clusterState, ledger }: PlanRequest): RelightError {
  const names = [...new Set([...clusterState.later.servers, ...ledger.servers].map(({ name }) => name))].sort();
  return new RelightError("USAGE", `server ${word} not found in this cluster`, {
    hint: `Known servers: ${names.join(", ")}.`,
  });
}

/** Removes a server against the plan, because the operator forced it. The effect is verified as usual. */
async function forceRemoval(
  request: RemoveServerRequest,
  { step, planned }: { readonly step: PlanStep; readonly planned: PlanRequest },
  observer: ClusterObserver,
  options: RecoveryOptions,
): Promise<StepResult> {
  const places = recoveryPlaces(request.ledger);
  await using _ = await FileLock.take(places.lock, { waitMs: 0, what: "recovery of this cluster" });
  const log = await AuditLog.open(options, request.audit ?? places.audit, randomUUID());
  await log.write({ event: "begun", evidence: [`step ${step.id} was forced by the operator`] });
  const shared = await openSharedRecovery(request, places.newBackups, { onEvent: options.onEvent });
  // `await` keeps the lock until the step has ended.
  return await performStep(step, { request, options, planned, observer, log, newBackups: places.newBackups, shared });
}

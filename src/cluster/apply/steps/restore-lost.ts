// The "restore" step restores a lost stream under its own name, and verifies it against the backup.
//
// If one backup is the only source of messages, the stream is simply created. Otherwise the backup is merged with the
// other sources: a live stream of that name, the safety backup of a deleted stub, later backups, or a mirror. A stub
// is whatever held the name after the loss, such as a placeholder stream. The origins of a stream are those that it
// mirrors or sources.

import { ignoring, isRelightError, RelightError } from "../../../errors.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import { originInHeaders } from "../../../jetstream/copies/source-positions.ts";
import { withoutAside } from "../../../jetstream/set-aside-config.ts";
import { watchOf } from "../../../restore/job/await-workers.ts";
import type { SharedByCalls } from "../../../restore/job/run-options.ts";
import type { UnfinishedMerge } from "../../../restore/journal/swap-journal.ts";
import { allowsReplicas } from "../../../restore/plan/account-limits.ts";
import { replicasChange } from "../../../restore/plan/apply-placement.ts";
import type { Choices } from "../../../restore/plan/choices.ts";
import { configuredOrigins } from "../../../restore/plan/copying-rules.ts";
import { observeTarget } from "../../../restore/plan/observe-target.ts";
import { warningsOf } from "../../../restore/plan/remarks.ts";
import type { RestoreTarget } from "../../../restore/plan/restore-plan.ts";
import type { StreamRestoreResult } from "../../../restore/restore-streams.ts";
import { releaseOrigins } from "../../../restore/swap/keep-at-origins.ts";
import { currentDate } from "../../../system/context.ts";
import { pause } from "../../../system/until.ts";
import { lostCopy } from "../../plan/lost-copies.ts";
import { withMerged } from "../../plan/record-step.ts";
import type { ManualCheck } from "../../state/ledger.ts";
import { skippedText } from "../../state/loss-text.ts";
import { mergeBegan, notePendingRestores, pendingBackup, withAbsolutePath } from "../../state/pending-restores.ts";
import { warningMark } from "../recovery-request.ts";
import { describeRestoredLoss, faultChecks, restoreEvidenceOrThrow, stepEvents } from "./describe-restore.ts";
import { copiesElsewhere, noteOriginsElsewhere } from "./other-accounts.ts";
import { RecoverySafety } from "./recovery-safety.ts";
import {
  accountOf,
  type CarriedOut,
  pendingRestoreOf,
  type StepBackups,
  type StepContext,
  sendStepRequest,
  stepStreamKey,
  streamOf,
} from "./step-context.ts";

interface RestoreContext extends StepContext, StepBackups {
  readonly backupPath: string;
}

/** Throws the errors of the restore, which removes a half-restored stream. */
export async function restoreLost(stepContext: StepContext): Promise<CarriedOut> {
  const { step, backupsAt } = stepContext;
  const stream = streamOf(stepContext);
  const backupPath = step.arguments.backup;
  if (backupPath === null || !backupsAt)
    throw new RelightError("INTERNAL", `step ${step.id} does not specify a backup`);
  const { backups, restore } = await backupsAt(backupPath, stream);
  if (backups.length === 0)
    throw new RelightError("BACKUP_NOT_FOUND", `${backupPath} does not contain a backup of ${stream}`);
  const context: RestoreContext = { ...stepContext, backupPath, backups, restore };
  const safety = await RecoverySafety.open(context);
  const unfinished = await safety.unfinished(stream);
  const accountState = await context.target?.();
  const needsMerge =
    isMergeInPlace(context) || unfinished !== undefined || hasLocalMirror(context) || backups.length > 1;
  if (needsMerge) return await restoreByMerge(context, { safety, unfinished, accountState });
  const created = await restoreUnderFreeName(context, accountState);
  if (created) return created;
  // Race: an application has created the stream since the plan was made.
  return await restoreByMerge(context, { safety, unfinished, accountState: await refreshAccountState(context) });
}

/** Whether the plan found a live stream under the name. */
const isMergeInPlace = ({ step }: StepContext): boolean => step.arguments.newer !== null;

function hasLocalMirror(context: StepContext): boolean {
  const copies = context.view.copies.get(stepStreamKey(context)) ?? [];
  return copies.some(({ account, settings }) => settings?.mirror && account === context.step.target.account);
}

/** Returns undefined if a stream has the name. */
async function restoreUnderFreeName(
  context: RestoreContext,
  accountState: RestoreTarget | undefined,
): Promise<CarriedOut | undefined> {
  let result = await runEngine(context, { target: accountState });
  if (isNameTaken(result) && (await freeOrphanedName(context))) {
    result = await runEngine(context, { target: await refreshAccountState(context) });
  }
  if (isNameTaken(result)) return undefined;
  const evidence = restoreEvidenceOrThrow(result, context.backupPath);
  // The delete-stub step made origins with interest retention hold their messages. A merge releases them itself.
  const notes = result?.plan ? await releaseOrigins(context, accountOf(context).api, result.plan.config) : [];
  return {
    evidence: [...evidence, ...notes.map((text) => warningMark + text)],
    loss: describeRestoredLoss(context, result, context.backups),
    checks: faultChecks(stepStreamKey(context), result),
  };
}

interface MergeInput {
  readonly safety: RecoverySafety;
  /** What earlier steps or runs have saved from streams that they deleted. */
  readonly unfinished: UnfinishedMerge | undefined;
  readonly accountState: RestoreTarget | undefined;
}

async function restoreByMerge(context: RestoreContext, input: MergeInput): Promise<CarriedOut> {
  const { safety, unfinished, accountState } = input;
  const key = stepStreamKey(context);
  await ensurePendingRestore(context);
  const config = await configForLegacyStub(context, input);
  const result = await runEngine(context, {
    target: accountState,
    choices: { config, ifExists: "merge", endsLoss: true },
    mergeSafety: safety,
  });
  const evidence = [
    ...restoreEvidenceOrThrow(result, context.backupPath),
    ...skippedMessageWarnings(context, result),
    ...safety.evidence,
  ];
  const loss = describeRestoredLoss(context, result, context.backups);
  const hadStub = isMergeInPlace(context) || Boolean(unfinished?.saved.length);
  const checks = [...faultChecks(key, result), ...(hadStub ? await recordRecopiedMessages(context, result) : [])];
  return { evidence, loss, checks };
}

/**
 * A stub with origins has copied their messages again, and those replaced the ones in the backup. That is not data
 * loss, but consumers may receive duplicates, which the operator has to check.
 */
async function recordRecopiedMessages(
  context: StepContext,
  result: StreamRestoreResult | undefined,
): Promise<readonly ManualCheck[]> {
  const restorePlan = result?.plan;
  if (!restorePlan || configuredOrigins(restorePlan.config).length === 0) return [];
  const mergedAt = currentDate(context).toISOString();
  await context.note((ledger) => withMerged(ledger, stepStreamKey(context), mergedAt));
  const hasConsumers = restorePlan.expected.consumers.length > 0;
  return hasConsumers ? [lostCopy(context.step.target.account ?? "", streamOf(context))] : [];
}

/** Warns of consumers that were ahead of a rolled-back stream, and so have skipped messages. */
function skippedMessageWarnings(context: StepContext, result: StreamRestoreResult | undefined): readonly string[] {
  const ledgerEntry = context.view.memory.get(stepStreamKey(context));
  if (!ledgerEntry) return [];
  const { renumbered, moved: movedConsumers } = result?.plan?.merge ?? {};
  const text = skippedText(ledgerEntry, { by: renumbered?.by, moved: movedConsumers?.moves.map(({ name }) => name) });
  return text ? [warningMark + text] : [];
}

type EngineOptions = Pick<SharedByCalls, "target" | "mergeSafety"> & { readonly choices?: Choices };

async function runEngine(
  context: RestoreContext,
  { choices, ...shared }: EngineOptions,
): Promise<StreamRestoreResult | undefined> {
  const { backups, restore, restored: restoredStreams } = context;
  const { cluster, dropPlacement } = context.view.request.words;
  const replicas = allowedReplicas(context, shared.target);
  const config = (await backups[0]?.describe(context.signal))?.config;
  const origins = config?.sources ?? [];
  noteOriginsElsewhere(context, origins);
  const wereOriginsRestored = origins.every((origin) =>
    restoredStreams?.has(origin.external ? originInHeaders(origin) : origin.name),
  );
  const events = stepEvents(context, "the stream rejects publishes until the merge finishes");
  const [result] = await restore(events, accountOf(context), {
    choices: {
      ...context.choices,
      ifExists: "fail",
      ...choices,
      cluster,
      dropPlacement,
      replicas,
      withOrigins: wereOriginsRestored,
    },
    shared: {
      ...shared,
      restored: restoredStreams,
      elsewhere: await copiesElsewhere(context),
      log: context.restoreLog,
    },
    tool: context.tool,
    agree: async (plans) => {
      const swaps = plans.filter(({ merge }) => merge && merge.found !== "missing");
      for (const warning of swaps.flatMap(warningsOf)) context.warn?.(warning);
      return true;
    },
  });
  // At its end, the recovery waits for the workers of the streams in `watched`.
  if (result && watchOf(result)) context.watched?.push({ ...result, stream: stepStreamKey(context) });
  if (result?.status !== "restored") return result;
  // The number of replicas is changed only until the next step.
  const changes = result.plan.changes.filter((text) => text !== replicasChange(config?.num_replicas, replicas));
  return { ...result, plan: { ...result.plan, changes } };
}

/** The planned replica count, unless the account has no limits for it. Undefined leaves the count to the restore. */
function allowedReplicas({ step }: StepContext, accountState: RestoreTarget | undefined): number | undefined {
  const { replicas } = step.arguments;
  if (replicas === null) return undefined;
  return !accountState || allowsReplicas(accountState.account, replicas) ? replicas : undefined;
}

const isNameTaken = (result: StreamRestoreResult | undefined): boolean =>
  result !== undefined && "error" in result && isRelightError(result.error, "STREAM_EXISTS");

const refreshAccountState = (context: StepContext): Promise<RestoreTarget> =>
  observeTarget(accountOf(context), { oneByOne: true });

/** A merge records its safety backups with the pending restore. If the plan expected a free name, there is none yet. */
async function ensurePendingRestore(context: StepContext): Promise<void> {
  const { step, view } = context;
  const stream = streamOf(context);
  const backup = view.backups.get(stream)?.find(({ path }) => path === step.arguments.backup);
  const wasRecordedWithStep = step.givesUp.length > 0;
  if (!backup || pendingRestoreOf(context) || wasRecordedWithStep) return;
  const givenUp = { account: step.target.account ?? "", stream, backup: pendingBackup(backup), lacks: null };
  await context.note((ledger) =>
    notePendingRestores(ledger, [withAbsolutePath(givenUp)], mergeBegan, currentDate(context).toISOString()),
  );
}

/**
 * Earlier releases blocked a stub by dropping its subjects and sources. For such a stub, returns the last intact
 * configuration in the backups. Otherwise returns undefined, and the merge chooses the configuration.
 */
async function configForLegacyStub(
  context: RestoreContext,
  { accountState, unfinished }: MergeInput,
): Promise<StreamConfig | undefined> {
  const stream = streamOf(context);
  const isLegacyBlocked = (config: StreamConfig | undefined): boolean =>
    config !== undefined && withoutAside(config).subjects?.[0] === `_relight.aside.${stream}`;
  const live = accountState?.streams.find(({ config }) => config.name === stream);
  if (!isLegacyBlocked(live?.config) && !isLegacyBlocked(unfinished?.config)) return undefined;
  const described = await Array.fromAsync(context.backups, (backup) => backup.describe(context.signal));
  return described.findLast(({ config }) => !isLegacyBlocked(config))?.config;
}

/**
 * Frees a name that is taken although no such stream exists (2.10, 2.15). This happens when a stream was restored and
 * its only server was then removed: the server waits for that restore again. Returns false if the stream does exist.
 */
async function freeOrphanedName(context: StepContext): Promise<boolean> {
  const { api } = accountOf(context);
  const stream = streamOf(context);
  if (await api.findStream(stream)) return false;
  context.say("deleting a stale stream assignment that is blocking the restore");
  await sendStepRequest(api, `STREAM.DELETE.${stream}`).catch(ignoring("STREAM_NOT_FOUND"));
  // The server answers before the deletion has reached all servers.
  await pause(context, 2_000);
  return true;
}

// The "restore" step restores a lost stream under its own name, and verifies it against the backup.
//
// If one backup is the only source of messages, the stream is simply created. Otherwise the backup is merged with the
// other sources: a live stream of that name, the safety backup of a deleted stub, later backups, or a mirror.

import { ignoring, isRelightError, RelightError } from "../../../errors.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import { originInHeaders } from "../../../jetstream/copies/source-positions.ts";
import { withoutAside } from "../../../jetstream/set-aside-config.ts";
import { watchOf } from "../../../restore/job/await-workers.ts";
import type { SharedByCalls } from "../../../restore/job/run-options.ts";
import type { UnfinishedMerge } from "../../../restore/journal/swap-journal.ts";
import { allowsReplicas } from "../../../restore/plan/account-limits.ts";
import type { Choices } from "../../../restore/plan/choices.ts";
import { configuredOrigins } from "../../../restore/plan/copying-rules.ts";
import { observeTarget } from "../../../restore/plan/observe-target.ts";
import type { RestoreTarget } from "../../../restore/plan/restore-plan.ts";
import { restoreWithoutWaiting, type StreamRestoreResult } from "../../../restore/restore-streams.ts";
import { releaseOrigins } from "../../../restore/swap/keep-at-origins.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { currentDate } from "../../../system/context.ts";
import { pause } from "../../../system/until.ts";
import { formatBytes } from "../../../text/text.ts";
import { lostCopy } from "../../plan/lost-copies.ts";
import { withMerged } from "../../plan/record-step.ts";
import { skippedText } from "../../state/loss-text.ts";
import { mergeBegan, notePendingRestores, pendingBackup, withAbsolutePath } from "../../state/pending-restores.ts";
import { warningMark } from "../recovery-request.ts";
import { describeRestoredLoss, faultChecks, restoreEvidenceOrThrow } from "./describe-restore.ts";
import { copiesElsewhere, noteOriginsElsewhere } from "./other-accounts.ts";
import { RecoverySafety } from "./recovery-safety.ts";
import {
  accountOf,
  type CarriedOut,
  pendingRestoreOf,
  type StepContext,
  sendStepRequest,
  stepStreamKey,
  streamOf,
} from "./step-context.ts";

interface RestoreContext extends StepContext {
  readonly backupPath: string;
  /** That backup and any others to merge with it, oldest first. */
  readonly sources: readonly BackupSource[];
  readonly engine: typeof restoreWithoutWaiting;
}

/** Throws the errors of the restore, which removes a half-restored stream. Tests replace `engine`. */
export async function restoreLost(stepContext: StepContext, engine = restoreWithoutWaiting): Promise<CarriedOut> {
  const { step, sourcesAt } = stepContext;
  const stream = streamOf(stepContext);
  const backupPath = step.arguments.backup;
  if (backupPath === null || !sourcesAt)
    throw new RelightError("INTERNAL", `step ${step.id} does not specify a backup`);
  const sources = await sourcesAt(backupPath, stream);
  if (sources.length === 0)
    throw new RelightError("BACKUP_NOT_FOUND", `${backupPath} does not contain a backup of ${stream}`);
  const context: RestoreContext = { ...stepContext, backupPath, sources, engine };
  const safety = await RecoverySafety.open(context);
  const unfinished = await safety.unfinished(stream);
  const target = await context.target?.();
  const needsMerge =
    isMergeInPlace(context) || unfinished !== undefined || hasLocalMirror(context) || sources.length > 1;
  if (needsMerge) return await restoreByMerge(context, { safety, unfinished, target });
  const created = await restoreUnderFreeName(context, target);
  if (created) return created;
  // Race: an application has created the stream since the plan was made.
  return await restoreByMerge(context, { safety, unfinished, target: await observeAgain(context) });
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
  target: RestoreTarget | undefined,
): Promise<CarriedOut | undefined> {
  let result = await runEngine(context, { target });
  if (isNameTaken(result) && (await freeOrphanedName(context))) {
    result = await runEngine(context, { target: await observeAgain(context) });
  }
  if (isNameTaken(result)) return undefined;
  const evidence = restoreEvidenceOrThrow(result, context.backupPath);
  // The delete-stub step made origins with interest retention hold their messages. A merge releases them itself.
  const notes = result?.plan ? await releaseOrigins(context, accountOf(context).api, result.plan.config) : [];
  return {
    evidence: [...evidence, ...notes.map((text) => warningMark + text)],
    loss: describeRestoredLoss(context, result, context.sources),
    checks: faultChecks(stepStreamKey(context), result),
  };
}

interface MergeInput {
  readonly safety: RecoverySafety;
  /** What earlier steps or runs have saved from streams that they deleted. */
  readonly unfinished: UnfinishedMerge | undefined;
  readonly target: RestoreTarget | undefined;
}

async function restoreByMerge(context: RestoreContext, input: MergeInput): Promise<CarriedOut> {
  const { safety, unfinished, target } = input;
  const key = stepStreamKey(context);
  await ensurePendingRestore(context);
  const config = await configForLegacyStub(context, input);
  const result = await runEngine(context, {
    target,
    choices: { config, ifExists: "merge", endsLoss: true },
    mergeSafety: safety,
  });
  const evidence = [
    ...restoreEvidenceOrThrow(result, context.backupPath),
    ...skippedMessageWarnings(context, result),
    ...safety.evidence,
  ];
  const loss = describeRestoredLoss(context, result, context.sources);
  const checks = [...faultChecks(key, result)];
  const hadStub = isMergeInPlace(context) || Boolean(unfinished?.saved.length);
  const plan = result?.plan;
  if (hadStub && plan && configuredOrigins(plan.config).length > 0) {
    // The stub copied messages from its origins again, and they replaced those in the backup. That is not data loss,
    // but consumers may receive duplicates.
    const mergedAt = currentDate(context).toISOString();
    await context.note((ledger) => withMerged(ledger, key, mergedAt));
    if (plan.expected.consumers.length > 0) checks.push(lostCopy(context.step.target.account ?? "", streamOf(context)));
  }
  return { evidence, loss, checks };
}

/** Warns of consumers that were ahead of a rolled-back stream, and so have skipped messages. */
function skippedMessageWarnings(context: StepContext, result: StreamRestoreResult | undefined): readonly string[] {
  const ledgerEntry = context.view.memory.get(stepStreamKey(context));
  if (!ledgerEntry) return [];
  const { renumbered, moved } = result?.plan?.merge ?? {};
  const text = skippedText(ledgerEntry, { by: renumbered?.by, moved: moved?.moves.map(({ name }) => name) });
  return text ? [warningMark + text] : [];
}

type EngineOptions = Pick<SharedByCalls, "target" | "mergeSafety"> & { readonly choices?: Choices };

async function runEngine(
  context: RestoreContext,
  { choices, ...shared }: EngineOptions,
): Promise<StreamRestoreResult | undefined> {
  const { sources, engine } = context;
  const { replicas } = context.step.arguments;
  const { cluster, dropPlacement } = context.view.request.words;
  // If the account only has limits for three replicas, the stream must be created with three.
  const canUsePlannedReplicas =
    replicas !== null && (!shared.target || allowsReplicas(shared.target.account, replicas));
  const origins = (await sources[0]?.describe(context.signal))?.config.sources ?? [];
  noteOriginsElsewhere(context, origins);
  const [result] = await engine(accountOf(context), {
    sources,
    choices: {
      ...context.choices,
      ifExists: "fail",
      ...choices,
      cluster,
      dropPlacement,
      replicas: canUsePlannedReplicas ? replicas : undefined,
      withOrigins: origins.every((origin) =>
        context.restored?.has(origin.external ? originInHeaders(origin) : origin.name),
      ),
    },
    shared: {
      ...shared,
      restored: context.restored,
      elsewhere: await copiesElsewhere(context),
      log: context.restoreLog,
    },
    tool: context.tool,
    signal: context.signal,
    agree: async (plans) => {
      const swaps = plans.filter(({ merge }) => merge && merge.found !== "missing");
      for (const text of swaps.flatMap(({ warnings }) => warnings)) context.warn?.(text);
      return true;
    },
    onEvent: (event) => {
      if (event.kind === "notice") context.say(event.text);
      if (event.kind === "blocking") context.say("the stream rejects publishes until the merge finishes");
      if (event.kind === "sending")
        context.say(`uploaded ${formatBytes(event.bytes)} of ${formatBytes(event.totalBytes)}`);
      if (event.kind === "finishing") context.say("waiting for the server to create the stream");
      if (event.kind === "replicating")
        context.say("verified on the leader, waiting for the other replicas to catch up");
    },
  });
  if (result && watchOf(result)) context.watched?.push({ ...result, stream: stepStreamKey(context) });
  return result;
}

const isNameTaken = (result: StreamRestoreResult | undefined): boolean =>
  result !== undefined && "error" in result && isRelightError(result.error, "STREAM_EXISTS");

const observeAgain = (context: StepContext): Promise<RestoreTarget> =>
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
  { target, unfinished }: MergeInput,
): Promise<StreamConfig | undefined> {
  const stream = streamOf(context);
  const isLegacyBlocked = (config: StreamConfig | undefined): boolean =>
    config !== undefined && withoutAside(config).subjects?.[0] === `_relight.aside.${stream}`;
  const live = target?.streams.find(({ config }) => config.name === stream);
  if (!isLegacyBlocked(live?.config) && !isLegacyBlocked(unfinished?.config)) return undefined;
  const described = await Array.fromAsync(context.sources, (source) => source.describe(context.signal));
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

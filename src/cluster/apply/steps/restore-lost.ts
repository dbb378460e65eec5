import { ignoring, isRelightError, RelightError } from "../../../errors.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import { originInHeaders } from "../../../jetstream/copies/source-positions.ts";
import { withoutAside } from "../../../jetstream/set-aside-config.ts";
import { watchOf } from "../../../restore/job/await-workers.ts";
import type { SharedByCalls } from "../../../restore/job/run-options.ts";
import type { UnfinishedMerge } from "../../../restore/journal/swap-journal.ts";
import { deliveryLines, moveText } from "../../../restore/merge/report/move-lines.ts";
import { allowsReplicas } from "../../../restore/plan/account-limits.ts";
import type { Choices } from "../../../restore/plan/choices.ts";
import { configuredOrigins } from "../../../restore/plan/copying-rules.ts";
import { notesWithFaults } from "../../../restore/plan/fault.ts";
import { observeTarget } from "../../../restore/plan/observe-target.ts";
import type { MergePlan, RestoreTarget } from "../../../restore/plan/restore-plan.ts";
import { addressLines } from "../../../restore/plan/stream-address.ts";
import {
  type RestoreStreamsOptions,
  restoreWithoutWaiting,
  type StreamRestoreResult,
} from "../../../restore/restore-streams.ts";
import { releaseOrigins } from "../../../restore/swap/keep-at-origins.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { currentDate } from "../../../system/context.ts";
import { pause } from "../../../system/until.ts";
import { countText, formatBytes } from "../../../text/text.ts";
import { lostCopy } from "../../plan/lost-copies.ts";
import { withMerged } from "../../plan/record-step.ts";
import type { ManualCheck } from "../../state/ledger.ts";
import { skippedText } from "../../state/loss-text.ts";
import { mergeBegan, notePendingRestores, pendingBackup, withAbsolutePath } from "../../state/pending-restores.ts";
import type { RestoredLoss } from "../recovery-losses.ts";
import { warningMark } from "../recovery-request.ts";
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

/**
 * Restores a lost stream under its own name, and compares it with its backup. If more than that backup has messages of
 * it, this is a merge: with a stream of its name, a deleted stub, later backups, or a mirror. Throws what the restore
 * throws. An unfinished restore is removed then.
 */
export async function restoreLost(context: StepContext): Promise<CarriedOut> {
  const { step, view } = context;
  const stream = streamOf(context);
  const { backup, newer } = step.arguments;
  if (backup === null || !context.sourcesAt)
    throw new RelightError("INTERNAL", `step ${step.id} does not specify a backup`);
  const sources = await context.sourcesAt(backup, stream);
  if (sources.length === 0)
    throw new RelightError("BACKUP_NOT_FOUND", `${backup} does not contain a backup of ${stream}`);
  const safety = await RecoverySafety.open(context);
  const unfinished = await safety.unfinished(stream);
  const isMirrored = view.copies
    .get(stepStreamKey(context))
    ?.some(({ account, settings }) => settings?.mirror && account === step.target.account);
  let target = await context.target?.();
  if (newer === null && !unfinished && !isMirrored && sources.length === 1) {
    let result = await restore(context, { sources, target });
    if (isTaken(result) && (await freeOrphanedName(context))) {
      result = await restore(context, { sources, target: await observeAgain(context) });
    }
    if (!isTaken(result)) {
      const evidence = evidenceOf(result, backup);
      // The deletion of its stub has made interest streams keep their messages. A merge ends that itself.
      const notes = result?.plan ? await releaseOrigins(context, accountOf(context).api, result.plan.config) : [];
      return {
        evidence: [...evidence, ...notes.map((text) => warningMark + text)],
        loss: lossOf(context, result, sources),
        checks: faultChecks(stepStreamKey(context), result),
      };
    }
    target = await observeAgain(context);
  }
  await notePending(context);
  const config = await lostConfig(context, { sources, target, unfinished });
  const result = await restore(context, {
    sources,
    target,
    choices: { config, ifExists: "merge", endsLoss: true },
    mergeSafety: safety,
  });
  const known = view.memory.get(stepStreamKey(context));
  const { renumbered, moved } = result?.plan?.merge ?? {};
  const skipped = known && skippedText(known, { by: renumbered?.by, moved: moved?.moves.map(({ name }) => name) });
  const evidence = [...evidenceOf(result, backup), ...(skipped ? [warningMark + skipped] : []), ...safety.evidence];
  const loss = lossOf(context, result, sources);
  const checks = faultChecks(stepStreamKey(context), result);
  const hadStub = newer !== null || Boolean(unfinished?.saved.length);
  if (!hadStub || !result?.plan || configuredOrigins(result.plan.config).length === 0)
    return { evidence, loss, checks };
  // What it has copied again has taken the place of the backup's messages, which is no loss.
  const at = currentDate(context).toISOString();
  await context.note((ledger) => withMerged(ledger, stepStreamKey(context), at));
  const repeats = result.plan.expected.consumers.length > 0 ? [lostCopy(step.target.account ?? "", stream)] : [];
  return { evidence, loss, checks: [...checks, ...repeats] };
}

/** No later plan shows what is wrong around a restored stream, such as a worker that hangs. Pure. */
export function faultChecks(key: string, result: StreamRestoreResult | undefined): readonly ManualCheck[] {
  const { faults = [] } = result?.status === "restored" ? result.done.outcome : {};
  return faults.map(({ text, hint }, at) => ({ step: `ask:fault-${at + 1}:${key}`, text: `${key}: ${text}`, hint }));
}

type Restore = Pick<RestoreStreamsOptions, "sources"> &
  Pick<SharedByCalls, "target" | "mergeSafety"> & { readonly choices?: Choices };

async function restore(
  context: StepContext,
  { sources, choices, ...shared }: Restore,
): Promise<StreamRestoreResult | undefined> {
  const { replicas } = context.step.arguments;
  const { cluster, dropPlacement } = context.view.request.words;
  // If the account only has limits for three replicas, the stream must be created with three.
  const isAllowed = replicas !== null && (!shared.target || allowsReplicas(shared.target.account, replicas));
  const origins = (await sources[0]?.describe(context.signal))?.config.sources ?? [];
  noteOriginsElsewhere(context, origins);
  const [result] = await restoreWithoutWaiting(accountOf(context), {
    sources,
    choices: {
      ...context.choices,
      ifExists: "fail",
      ...choices,
      cluster,
      dropPlacement,
      replicas: isAllowed ? replicas : undefined,
      withOrigins: origins.every((one) => context.restored?.has(one.external ? originInHeaders(one) : one.name)),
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

function lossOf(
  context: StepContext,
  result: StreamRestoreResult | undefined,
  sources: readonly BackupSource[],
): RestoredLoss | undefined {
  if (!result?.lossReport || !result.plan) return undefined;
  const { config, merge } = result.plan;
  // The later backups of a stream that went back have none of its lost messages.
  const hasOtherSources = sources.length > 1 && context.view.memory.get(stepStreamKey(context))?.loss === undefined;
  const isRefilled = configuredOrigins(config).length > 0 || Boolean(merge?.fromCopies.length) || hasOtherSources;
  // The sequences of a stream that went on show what came after its backup.
  const isCounted = merge?.found === "continued" && merge.returning.messages > 0;
  return { report: result.lossReport, isRefilled, knowsGap: Boolean(config.mirror || config.sealed) || isCounted };
}

const isTaken = (result: StreamRestoreResult | undefined): boolean =>
  result !== undefined && "error" in result && isRelightError(result.error, "STREAM_EXISTS");

const observeAgain = (context: StepContext): Promise<RestoreTarget> =>
  observeTarget(accountOf(context), { oneByOne: true });

/** What a merge saves is noted with the pending restore. A plan that saw no stream has not noted one. */
async function notePending(context: StepContext): Promise<void> {
  const { step, view } = context;
  const stream = streamOf(context);
  const backup = view.backups.get(stream)?.find(({ path }) => path === step.arguments.backup);
  if (!backup || pendingRestoreOf(context) || step.givesUp.length > 0) return;
  const given = { account: step.target.account ?? "", stream, backup: pendingBackup(backup), lacks: null };
  await context.note((ledger) =>
    notePendingRestores(ledger, [withAbsolutePath(given)], mergeBegan, currentDate(context).toISOString()),
  );
}

/** The backup's configuration, if an earlier release has blocked the stub: it dropped its subjects and sources. */
async function lostConfig(
  context: StepContext,
  found: {
    sources: readonly BackupSource[];
    target: RestoreTarget | undefined;
    unfinished: UnfinishedMerge | undefined;
  },
): Promise<StreamConfig | undefined> {
  const stream = streamOf(context);
  const isDropped = (config: StreamConfig | undefined): boolean =>
    config !== undefined && withoutAside(config).subjects?.[0] === `_relight.aside.${stream}`;
  const live = found.target?.streams.find(({ config }) => config.name === stream);
  if (!isDropped(live?.config) && !isDropped(found.unfinished?.config)) return undefined;
  const described = await Array.fromAsync(found.sources, (source) => source.describe(context.signal));
  return described.findLast(({ config }) => !isDropped(config))?.config;
}

/** Throws the error of a restore that has failed. */
function evidenceOf(result: StreamRestoreResult | undefined, backup: string): readonly string[] {
  const keys = result && "done" in result ? result.done?.keys : undefined;
  // A key that was written during the merge has a newer value, which stays.
  if (keys?.left.every(({ outcome }) => outcome === "changed")) {
    const text = `restored ${countText(keys.broughtBack, "value")} and kept the bucket's existing values`;
    return [text, ...(result?.plan?.warnings ?? [])].map((one) => warningMark + one);
  }
  if (result?.status === "failed" || result?.status === "refused") throw result.error;
  if (result?.status === "skipped") return [`the stream already contains all messages from ${backup}`];
  if (result?.status !== "restored") throw new RelightError("RESTORE_FAILED", `failed to restore ${backup}`);
  const { merge, warnings, changes } = result.plan;
  const { outcome, seconds, info } = result.done;
  const { messages, last_seq } = info.state;
  const exact = outcome.consumers.filter((consumer) => consumer.outcome === "exact").length;
  return [
    `restored ${countText(messages, "message")} (last sequence ${last_seq}) from ${backup} in ${seconds.toFixed(1)} s`,
    ...addressLines([result.plan]),
    merge
      ? warningMark + mergedText(merge, messages)
      : `${exact} of ${outcome.consumers.length} consumer positions match the backup`,
    ...(merge?.moved?.moves ?? []).map(
      (move) => warningMark + [`${moveText(move)}.`, ...deliveryLines(move)].join(" "),
    ),
    ...notesWithFaults(outcome),
    // The number of replicas is changed only until the next step.
    ...[...warnings, ...changes.filter((text) => !/replicas/.test(text))].map((text) => warningMark + text),
  ];
}

function mergedText({ renumbered, removedAgain, fromCopies }: MergePlan, messages: number): string {
  const left = removedAgain.reduce((sum, one) => sum + one.messages, 0);
  return [
    `merged the backup with newer data (${countText(messages, "message")} in total)`,
    ...fromCopies.map((one) => `Recovered ${countText(one.messages, "message")} from ${one.stream}`),
    ...(renumbered ? [`Renumbered ${countText(renumbered.messages, "newer message")}`] : []),
    ...(left > 0 ? [`Stream limits removed ${countText(left, "old message")}`] : []),
  ].join(". ");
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

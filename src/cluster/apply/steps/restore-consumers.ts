import { isSameConsumer } from "../../../backup/loss/consumer-state-loss.ts";
import { ignoring, RelightError } from "../../../errors.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import { accountName } from "../../../jetstream/accounts/account-name.ts";
import type { Repository } from "../../../repository/repository.ts";
import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import { chooseBackups, optionsToRestore, selectBackups } from "../../../restore/choose/choose-backups.ts";
import { chooseConsumer } from "../../../restore/choose/choose-consumer.ts";
import { Accidents } from "../../../restore/choose/find-accidents.ts";
import { watchOf } from "../../../restore/job/await-workers.ts";
import { deliveryLines, goneLine, moveText } from "../../../restore/merge/report/move-lines.ts";
import type { ConsumerUndo } from "../../../restore/plan/choices.ts";
import { notesWithFaults } from "../../../restore/plan/fault.ts";
import { restoreWithoutWaiting } from "../../../restore/restore-streams.ts";
import { canBeReset } from "../../../restore/send/publish/recreate-consumers.ts";
import type { StreamState } from "../../../source/choose-state.ts";
import { findLostPositions, type LostPosition, limitToLedger } from "../../plan/lost-positions.ts";
import { findRestorablePositions } from "../../plan/plan-lost-positions.ts";
import { stepLabel } from "../../plan/step-label.ts";
import { positionLossText } from "../../state/consumer-positions.ts";
import { knownOr } from "../../state/known.ts";
import type { ManualCheck } from "../../state/ledger.ts";
import { warningMark } from "../recovery-request.ts";
import { faultChecks } from "./restore-lost.ts";
import { accountOf, type CarriedOut, type StepContext, stepStreamKey, streamOf } from "./step-context.ts";

/** Restores the positions that a stream's consumers have lost, as `relight undo --consumer` does. Throws what that throws. */
export async function restoreConsumers(context: StepContext): Promise<CarriedOut> {
  const { view, step, snapshots } = context;
  const stream = view.streamsByKey.get(stepStreamKey(context));
  if (!stream || !snapshots) {
    throw new RelightError("RESTORE_REFUSED", `step "${stepLabel(step.id)}" requires a writable repository`, {
      hint: "Rerun the recovery against the current state of the repository.",
    });
  }
  const { repository } = await snapshots();
  const session = accountOf(context);
  const losses = findRestorablePositions(view, stream);
  const entry = await findLastBackup(context, repository);
  const undos: ConsumerUndo[] = [];
  const checks: ManualCheck[] = [];
  // All positions are chosen first, because a swap gives the consumers new creation times.
  for (const loss of losses) {
    const undo = await chooseUndo(context, repository, entry, loss);
    if (undo) undos.push({ ...undo, former: undo.former.map((former) => limitToLedger(former, loss)) });
    else checks.push(notInBackup(stream.key, loss));
  }
  const canResetAll = undos.every(({ former }) =>
    former.every(({ config }) => canBeReset(config, session.api.serverVersion)),
  );
  const [first, ...others] = undos;
  const batches = canResetAll || !first ? undos : [{ ...first, others }];
  const results = await Array.fromAsync(batches, (undo) => runUndo(context, repository, undo));
  checks.push(...(await findLateLosses(context, repository, findLostPositions(view, stream))));
  return {
    evidence: results.flatMap(({ evidence }) => evidence),
    checks: [...checks, ...results.flatMap((result) => result.checks ?? [])],
  };
}

async function findLastBackup(context: StepContext, repository: Repository): Promise<StreamEntry> {
  const account = await accountName(accountOf(context).api);
  const { states } = await selectBackups(repository, {
    purpose: "undo",
    snapshot: "latest",
    streams: [streamOf(context)],
    account,
  });
  return (states[0] as StreamState).entry;
}

/** A consumer can lose its position between the plan and the swap. Only the swap's safety backup shows that. */
async function findLateLosses(
  context: StepContext,
  repository: Repository,
  planned: readonly LostPosition[],
): Promise<readonly ManualCheck[]> {
  const key = stepStreamKey(context);
  const accidents = await Accidents.open(repository, accountOf(context));
  const { former } = await accidents.ofConsumers(await findLastBackup(context, repository));
  return former
    .filter(({ name, isStateLost }) => isStateLost && !planned.some((loss) => loss.name === name))
    .map(({ name, position }) => ({
      step: `ask:consumer:${key} > ${name}`,
      text: positionLossText(`${key} > ${name}`, "skipped", position),
      hint: `To restore the consumer's position, run: ${shellCommand`relight undo ${key} --consumer ${name}`}`,
    }));
}

/** Undefined if no backup has this consumer from before the loss. Changes that were made on request are not undone. */
async function chooseUndo(
  context: StepContext,
  repository: Repository,
  entry: StreamEntry,
  { name, intactAt }: LostPosition,
): Promise<ConsumerUndo | undefined> {
  const session = accountOf(context);
  const consumers = context.view.streamsByKey.get(stepStreamKey(context))?.seen?.consumers ?? [];
  const live = knownOr(consumers, []).find((consumer) => consumer.name === name)?.progress;
  const choose = async (at: Date | undefined): Promise<ConsumerUndo | undefined> =>
    (await chooseConsumer(repository, session, entry, { name, at }).catch(ignoring("CONSUMER_NOT_FOUND")))?.undo;
  const former = ((await choose(undefined))?.former ?? []).filter(
    ({ isStateLost, cause, foundAt }) => isStateLost || (cause === "went-back" && foundAt >= (intactAt ?? "")),
  );
  if (former.length > 0) return { name, former };
  if (intactAt === undefined || live === undefined) return undefined;
  // The counters may show a loss only for a while, so the ledger can know of one that no backup shows.
  const undo = await choose(new Date(intactAt));
  return undo?.former.every((backedUp) => isSameConsumer(backedUp, live)) ? undo : undefined;
}

const notInBackup = (key: string, { name, text, position }: LostPosition): ManualCheck => ({
  step: `ask:consumer:${key} > ${name}`,
  text: `${text}. No backup contains the consumer's earlier position`,
  hint: `Recreate the consumer with opt_start_seq ${position + 1}.`,
});

async function runUndo(context: StepContext, repository: Repository, undo: ConsumerUndo): Promise<CarriedOut> {
  const session = accountOf(context);
  const key = stepStreamKey(context);
  const request = { purpose: "undo", snapshot: "latest", streams: [streamOf(context)], consumer: undo.name } as const;
  const chosen = await chooseBackups(repository, session, request);
  const [result] = await restoreWithoutWaiting(session, {
    ...(await optionsToRestore(repository, chosen)),
    choices: { ...chosen.choices, consumer: undo, ifExists: "merge" },
    shared: { log: context.restoreLog },
    tool: context.tool,
    signal: context.signal,
    agree: async (plans) => {
      for (const text of plans.flatMap(({ warnings }) => warnings)) context.warn?.(text);
      return true;
    },
    onEvent: (event) => {
      if (event.kind === "notice") context.say(event.text);
      if (event.kind === "blocking") context.say("the stream rejects publishes until it is rebuilt");
    },
  });
  if (result?.status === "failed" || result?.status === "refused") throw result.error;
  if (result?.status === "skipped") return { evidence: [`the consumer positions of ${key} are already correct`] };
  if (result?.status !== "restored")
    throw new RelightError("RESTORE_FAILED", `failed to restore the consumers of ${key}`);
  if (watchOf(result)) context.watched?.push({ ...result, stream: key });
  const moves = (result.plan.merge?.moved?.moves ?? []).map((move) => {
    const lines = [`${moveText(move, true)}.`, ...deliveryLines({ ...move, kept: undefined })];
    return warningMark + [...lines, ...(move.gone > 0 ? [goneLine(move)] : [])].join(" ");
  });
  return { evidence: [...moves, ...notesWithFaults(result.done.outcome)], checks: faultChecks(key, result) };
}

import { isSameConsumer } from "../../../backup/loss/consumer-state-loss.ts";
import { RelightError } from "../../../errors.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import type { ConsumerUndo } from "../../../restore/plan/choices.ts";
import { canBeReset } from "../../../restore/plan/consumer-positions.ts";
import { findLostPositions, type LostPosition, limitToLedger } from "../../plan/lost-positions.ts";
import { findRestorablePositions } from "../../plan/plan-lost-positions.ts";
import { stepLabel } from "../../plan/step-label.ts";
import { positionLossText } from "../../state/consumer-positions.ts";
import { knownOr } from "../../state/known.ts";
import type { ManualCheck } from "../../state/ledger.ts";
import { ConsumerBackups } from "./consumer-backups.ts";
import { accountOf, type CarriedOut, type StepContext, stepStreamKey } from "./step-context.ts";

/**
 * Restores the positions that a stream's consumers lost with their server. A position that no backup has becomes a
 * manual check. Throws the errors of `relight undo --consumer`.
 */
export async function restoreConsumers(context: StepContext): Promise<CarriedOut> {
  const { view, step, snapshots } = context;
  const stream = view.streamsByKey.get(stepStreamKey(context));
  if (!stream || !snapshots) {
    throw new RelightError("RESTORE_REFUSED", `step "${stepLabel(step.id)}" requires a writable repository`, {
      hint: "Rerun the recovery against the current state of the repository.",
    });
  }
  const { repository } = await snapshots();
  const backups = new ConsumerBackups(context, repository);
  const losses = findRestorablePositions(view, stream);
  const entry = await backups.findLastBackup();
  const undos: ConsumerUndo[] = [];
  const checks: ManualCheck[] = [];
  // All positions are chosen first, because a swap gives the consumers new creation times.
  for (const loss of losses) {
    const undo = await chooseUndo(context, backups, entry, loss);
    if (undo) undos.push({ ...undo, former: undo.former.map((former) => limitToLedger(former, loss)) });
    else checks.push(notInBackup(stream.key, loss));
  }
  const results = await Array.fromAsync(batchUndos(context, undos), (undo) => backups.runUndo(undo));
  checks.push(...(await findLateLosses(context, backups, findLostPositions(view, stream))));
  return {
    evidence: results.flatMap(({ evidence }) => evidence),
    checks: [...checks, ...results.flatMap((result) => result.checks ?? [])],
  };
}

/** Consumers are reset one by one if the server can do that. Otherwise one swap rebuilds the stream for all of them. */
function batchUndos(context: StepContext, undos: readonly ConsumerUndo[]): readonly ConsumerUndo[] {
  const { api } = accountOf(context);
  const canResetAll = undos.every(({ former }) => former.every(({ config }) => canBeReset(config, api.hostVersion)));
  const [first, ...others] = undos;
  return canResetAll || !first ? undos : [{ ...first, others }];
}

/** A consumer can lose its position between the plan and the swap. Only the swap's safety backup shows that. */
async function findLateLosses(
  context: StepContext,
  backups: ConsumerBackups,
  planned: readonly LostPosition[],
): Promise<readonly ManualCheck[]> {
  const key = stepStreamKey(context);
  const former = await backups.readLostPositions();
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
  backups: ConsumerBackups,
  entry: StreamEntry,
  { name, intactAt }: LostPosition,
): Promise<ConsumerUndo | undefined> {
  const recorded = await backups.findUndo(entry, name);
  const former = (recorded?.former ?? []).filter(({ isStateLost, cause, foundAt }) => {
    const wasRewoundSinceIntact = cause === "went-back" && foundAt >= (intactAt ?? "");
    return isStateLost || wasRewoundSinceIntact;
  });
  if (former.length > 0) return { name, former };
  // The counters may show a loss only for a while, so the ledger can know of one that no backup has recorded. Then use
  // the backup from when the consumer was last intact, unless the consumer has been recreated since.
  const consumers = context.view.streamsByKey.get(stepStreamKey(context))?.seen?.consumers ?? [];
  const live = knownOr(consumers, []).find((consumer) => consumer.name === name)?.progress;
  if (intactAt === undefined || live === undefined) return undefined;
  const undo = await backups.findUndo(entry, name, new Date(intactAt));
  return undo?.former.every((backedUp) => isSameConsumer(backedUp, live)) ? undo : undefined;
}

const notInBackup = (key: string, { name, text, position }: LostPosition): ManualCheck => ({
  step: `ask:consumer:${key} > ${name}`,
  text: `${text}. No backup contains the consumer's earlier position`,
  hint: `Recreate the consumer with opt_start_seq ${position + 1}.`,
});

/**
 * Restores consumer positions with the same mechanism as `relight undo --consumer`. Only consumers that can lose their
 * position while their stream survives have `progress`: those in memory, or with fewer replicas than the stream.
 */
import type { ConsumerProgress } from "../../backup/loss/consumer-state-loss.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { shortNameList, shortTextList } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { streamIn } from "../state/cluster-state.ts";
import { knownOr } from "../state/known.ts";
import type { ObservedStream } from "../state/observed-stream.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { findLostPositions, type LostPosition, lastRepositoryBackup } from "./lost-positions.ts";
import { makeStep, oneMetaLeader, verifications, waitStep } from "./make-step.ts";
import { isNamedByOperator } from "./plan-request.ts";
import { askOperatorStep } from "./simple-steps.ts";
import type { View } from "./view.ts";

/** Plans for consumers that have lost their positions with a server. `earlierSteps`: the rest of the plan. Pure. */
export function planLostPositions(view: View, earlierSteps: readonly PlanStep[]): readonly PlanStep[] {
  // A removal can reset further consumers, and the undo needs a stable group.
  const after = earlierSteps
    .filter(({ kind, by, blockers }) => by === "relight" && blockers.length === 0 && kind !== "restore")
    .map(({ id }) => id);
  return view.streams.flatMap((stream) => {
    const losses = findLostPositions(view, stream);
    const questions = losses.flatMap((loss) => {
      const hint = operatorHint(view, stream, loss);
      const target = { account: stream.account, stream: stream.name, consumer: loss.name };
      return hint === undefined
        ? []
        : [askOperatorStep(["consumer", `${stream.key} > ${loss.name}`], loss.text, hint, { target })];
    });
    const restorable = findRestorablePositions(view, stream);
    if (restorable.length === 0) return questions;
    const step = isSettled(view, stream) ? restoreStep(view, stream, restorable, after) : settleStep(stream);
    return [step, ...questions];
  });
}

/**
 * Whether both probes agree on the stream's consumers. Restoring positions resets the stream's record in the ledger,
 * which would erase the evidence of a loss that is not yet confirmed.
 */
function isSettled({ request, regressions }: View, { account, name, seen }: StreamHealth): boolean {
  const trackedConsumerNames = (stream: ObservedStream | null | undefined): string => {
    const consumers = stream ? knownOr(stream.consumers, []) : [];
    return consumers
      .filter(({ progress }) => progress !== undefined)
      .map((consumer) => consumer.name)
      .join();
  };
  const hasUncertainLoss = regressions.some(
    (regression) => regression.account === account && regression.stream === name && !regression.certain,
  );
  return (
    !hasUncertainLoss &&
    trackedConsumerNames(seen) === trackedConsumerNames(streamIn(request.clusterState.earlier, account, name))
  );
}

const settleStep = ({ key, account, name }: StreamHealth): PlanStep =>
  waitStep({
    id: `consumers:${key}`,
    target: { account, stream: name },
    why: `the consumers of ${key} are still changing, so their positions must be checked again`,
    verify: verifications.leaderStable,
    waiting: true,
  });

/** The positions that the step `restore-consumers` of this stream restores. Pure. */
export const findRestorablePositions = (view: View, stream: StreamHealth): readonly LostPosition[] =>
  findLostPositions(view, stream).filter((loss) => operatorHint(view, stream, loss) === undefined);

/** What the operator has to decide or do. Undefined: Relight may restore the position. */
function operatorHint(view: View, stream: StreamHealth, loss: LostPosition): string | undefined {
  const { request } = view;
  const { key, kind } = stream;
  const { name, position, intactAt } = loss;
  const accept = shellCommand`--accept ${key}`;
  if (!loss.isInRepository) {
    return (
      `No backup of this consumer was found. Specify a repository with ${Flag.repository}. Without a backup, ` +
      `either recreate the consumer with opt_start_seq ${position + 1} or keep its current position. Then pass ` +
      `${accept}.`
    );
  }
  const undo = shellCommand`relight undo ${key} --consumer ${name} --at ${intactAt}`;
  if (loss.mayBeRecreated) {
    return (
      "An application has updated or recreated this consumer. " +
      `To keep the new position, pass ${accept}. To restore the previous position, run: ${undo}`
    );
  }
  const restarted = consumersRestartedByUndo(view, stream, name);
  if (restarted.includes(name)) {
    return (
      "The server cannot reset this in-memory consumer. " +
      `Recreate the consumer with opt_start_seq ${position + 1}, or keep its current position. ` +
      `In both cases, pass ${accept} to continue.`
    );
  }
  if (restarted.length > 0) {
    return (
      "Restoring the consumer's position rebuilds the stream, which may remove mem_storage from these consumers: " +
      `${shortNameList(restarted)}. To keep the current position, pass ${accept}. ` +
      `To restore it anyway, run: ${undo}`
    );
  }
  if (kind !== "whole")
    return `Bring all replicas of ${key} online, then rerun the recovery to restore the consumer's position.`;
  const isRequested = isNamedByOperator(request.words, key) || request.words.gone.length > 0;
  if (isRequested) return undefined;
  return (
    `To restore the consumer's position from the backup, pass ${Flag.ifExists} merge. ` +
    `To keep the current position, pass ${accept}.`
  );
}

/**
 * The consumers that could lose `mem_storage` if this one's position were restored. If the server cannot reset the consumer in
 * place, the undo rebuilds the stream. On some servers, the in-memory consumers that cannot be reset then
 * become file consumers.
 */
function consumersRestartedByUndo({ rules }: View, { seen }: StreamHealth, name: string): readonly string[] {
  if (!rules.restartsMemoryConsumers) return [];
  const consumers = seen === null ? [] : knownOr(seen.consumers, []);
  const canBeReset = (progress: ConsumerProgress | undefined): boolean =>
    rules.canResetConsumers && progress?.startsAtEnd === false;
  if (canBeReset(consumers.find((consumer) => consumer.name === name)?.progress)) return [];
  return consumers
    .filter(({ progress }) => progress?.isInMemory && !canBeReset(progress))
    .map((consumer) => consumer.name);
}

/** A consumer that has caught up again after a loss can look intact, so every plan names those at risk. Pure. */
export function consumerRiskNotes({ streams }: View): readonly string[] {
  const labels = streams.flatMap(({ key, seen }) =>
    (seen === null ? [] : knownOr(seen.consumers, []))
      .filter(({ progress }) => progress)
      .map(({ name }) => `${key} > ${name}`),
  );
  if (labels.length === 0) return [];
  return [
    `Consumers at risk (in memory, or fewer replicas than their stream): ${shortNameList(labels)}. They may have ` +
      "redelivered or skipped messages if their server lost its data. Relight cannot always detect this.",
  ];
}

function restoreStep(
  view: View,
  stream: StreamHealth,
  losses: readonly LostPosition[],
  after: readonly string[],
): PlanStep {
  const backup = lastRepositoryBackup(view, stream);
  const texts = losses.map(({ text }) => text);
  return makeStep({
    kind: "restore-consumers",
    id: stream.key,
    target: { account: stream.account, stream: stream.name },
    why: shortTextList(texts, 3),
    risk:
      "messages processed after the backup may be redelivered. If the server cannot reset a consumer, the stream " +
      "will be rebuilt with all its messages. Publishes will fail during the rebuild",
    precondition: [oneMetaLeader],
    after,
    verify: verifications.leaderStable,
    evidence: texts,
    arguments: { created: backup?.created ?? null },
  });
}

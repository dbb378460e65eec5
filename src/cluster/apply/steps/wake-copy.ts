import { asRelightError } from "../../../errors.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { sourcePositions } from "../../../jetstream/copies/source-positions.ts";
import { retryUntilFound } from "../../../jetstream/retry-until-found.ts";
import { awaitQuorum, mergeWait, replicasBehind } from "../../../restore/plan/replicas-behind.ts";
import { accountOf, type CarriedOut, type StepContext, sendStepRequest, stepStreamKey } from "./step-context.ts";

/**
 * Restarts a stream's mirror or sources with a leader election, because a scale-up can stall them silently. If a new
 * leader could miss or duplicate messages, returns a manual check instead. Never throws.
 */
export async function wakeCopy(context: StepContext, before: StreamInfo): Promise<CarriedOut> {
  const { name } = before.config;
  const leaveToOperator = (obstacle: string): CarriedOut => {
    const stepDown = shellCommand`nats stream cluster step-down ${name}`;
    const text =
      `${stepStreamKey(context)} may have stopped mirroring or sourcing after it was scaled up. Leader step-down was ` +
      `skipped: ${obstacle}`;
    const hint = `If new messages from the origin streams do not arrive, run: ${stepDown}`;
    return { evidence: [], checks: [{ step: `ask:copy:${stepStreamKey(context)}`, text, hint }] };
  };
  try {
    const obstacle = await obstacleToNewLeader(context, before);
    if (obstacle !== undefined) return leaveToOperator(obstacle);
    const answer = await sendStepRequest(accountOf(context).api, `STREAM.LEADER.STEPDOWN.${name}`);
    return { evidence: [`${answer} (a new leader resumes mirroring or sourcing, which can stall after a scale-up)`] };
  } catch (error) {
    return leaveToOperator(asRelightError(error).message);
  }
}

/** Waits for the replicas. Throws what the API throws. */
async function obstacleToNewLeader(context: StepContext, { config, state }: StreamInfo): Promise<string | undefined> {
  const { api } = accountOf(context);
  await awaitQuorum(api, config.name, mergeWait(state.bytes), context);
  if (await replicasBehind(api, config.name, mergeWait(state.bytes), context))
    return "the replicas are still catching up";
  // A new leader knows only from the stream's messages how far each source has got.
  const info = await retryUntilFound(api, () => api.streamInfo(config.name), context);
  const positions = await sourcePositions(api, info, config.sources ?? [], context.signal);
  if ([...positions.values()].every(({ isExact }) => isExact)) return undefined;
  return "a new leader could copy deleted messages again";
}

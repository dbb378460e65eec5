import { ignoring } from "../../../errors.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { awaitQuorum, mergeWait } from "../../../restore/plan/replicas-behind.ts";
import { joinWatches, takeWatches } from "../../../restore/plan/worker-watch.ts";
import { settleReplicas } from "../../../restore/send/settle-replicas.ts";
import { accountOf, type CarriedOut, type StepContext, stepStreamKey } from "./step-context.ts";

/**
 * Persists the consumers' positions after a scale-up. A recovery restores a stream with one replica, so its consumers had
 * no Raft groups at the end of that restore. `scaled` has the new configuration. Never throws.
 */
export async function settleConsumers(context: StepContext, scaled: StreamInfo): Promise<CarriedOut> {
  const { signal, clock } = context;
  const session = accountOf(context);
  const key = stepStreamKey(context);
  const wait = mergeWait(scaled.state.bytes);
  await awaitQuorum(session.api, scaled.config.name, wait, context).catch(ignoring());
  const { notes, faults: allFaults } = await settleReplicas(session, scaled, { signal, clock, wait });
  // The recovery waits at its end for what is not durable yet.
  const { faults, watches } = context.scaledUp ? takeWatches(allFaults) : { faults: allFaults, watches: [] };
  if (watches.length > 0) context.scaledUp?.push({ stream: key, watch: joinWatches(watches) });
  const checks = faults.map(({ text, hint }, index) => ({
    step: `ask:position:${key}:${index}`,
    text: `${key}: ${text}`,
    hint,
  }));
  return { evidence: notes, checks };
}

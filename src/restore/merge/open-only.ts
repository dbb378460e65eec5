import type { Session } from "../../jetstream/session.ts";
import { type ExecutedRestore, type ExecuteOptions, replicaNotes } from "../execute-restore.ts";
import { replicaWait } from "../plan/replicas-behind.ts";
import { addReplicas } from "../send/scale-up.ts";
import { openStream } from "./block-publishers.ts";
import type { PlannedMerge } from "./plan-merge.ts";

/** Opens the complete stream of a killed merge, and then waits for its replicas. Throws what the API throws. */
export async function openOnly(
  session: Session,
  { prepared: { plan }, config, live }: PlannedMerge,
  options: Pick<ExecuteOptions, "signal" | "onEvent">,
): Promise<ExecutedRestore> {
  const { num_replicas = 1 } = config;
  if (live && (live.info.config.num_replicas ?? 1) < num_replicas)
    await addReplicas(session, { ...live.info.config, num_replicas }, live.info.state.bytes);
  const info = await openStream(session, config);
  const notes = await replicaNotes(session, info, { ...options, wait: replicaWait() });
  return { plan, info, doubts: [], seconds: 0, outcome: { mismatches: [], notes, consumers: [], arrived: 0 } };
}

import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { awaitWatches } from "../plan/await-watches.ts";
import { type Findings, joinFindings } from "../plan/fault.ts";
import type { CodedRemark } from "../plan/remarks.ts";
import { replicasBehind, type WaitBudget } from "../plan/replicas-behind.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { provisionalFaults, takeWatches } from "../plan/worker-watch.ts";
import { DurabilityWatch } from "./positions/durability-watch.ts";
import { type PositionRisks, persistPositions } from "./positions/persist-positions.ts";
import { wakeConsumers } from "./wake-consumers.ts";

export interface ReplicaFindings extends Findings {
  /** The codes of the notes that have one. */
  readonly remarks: readonly CodedRemark[];
}

/**
 * The last step of every restore into a cluster: gives the replicas a moment to catch up, persists the consumers'
 * positions, and wakes stuck consumers. Never throws, because the stream is restored already.
 *
 * The rest of the wait must not delay other streams. So what is not durable yet is returned as provisional faults, whose
 * watch the command awaits at its end. A caller that awaits nothing reports them as they are.
 */
export async function settleReplicas(
  { api }: Session,
  info: StreamInfo,
  { wait, ...context }: EventContext<StreamRestoreEvent> & { readonly wait: WaitBudget },
): Promise<ReplicaFindings> {
  const { name: stream, num_replicas = 1 } = info.config;
  const { signal, clock, onEvent } = context;
  if (num_replicas <= 1) return { notes: [], remarks: [], faults: [] };
  const openedAt = clockOf(context).monotonic();
  const notes: string[] = [];
  let positions: PositionRisks | undefined;
  const settle = async (): Promise<void> => {
    const onWait = (): unknown => onEvent?.({ kind: "replicating", stream });
    const behind = await replicasBehind(api, stream, wait, { signal, clock, onWait });
    positions = await persistPositions(context, api, info.config, { mayStepDown: behind === undefined });
    notes.push(...(await wakeConsumers(api, stream, signal, clock)));
  };
  // The watch repeats what has failed here, and reports a lasting failure.
  await settle().catch(ignoring());
  const watch = new DurabilityWatch(context, api, { info, openedAt, positions });
  return { notes, remarks: [], faults: [...(positions?.faults ?? []), ...provisionalFaults(watch.risks, watch)] };
}

/** Replaces the provisional faults by what their watches find, for a caller that has no later chance to wait. */
export async function awaitDurable(
  context: EventContext<StreamRestoreEvent>,
  stream: string,
  { faults: allFaults, notes }: Findings,
): Promise<Findings> {
  const { faults, watches } = takeWatches(allFaults);
  const found = await awaitWatches(
    context,
    watches.map((watch) => ({ stream, watch })),
  );
  return joinFindings([{ faults, notes }, ...found]);
}

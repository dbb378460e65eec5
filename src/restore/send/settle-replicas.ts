import { asRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { EventContext } from "../../system/context.ts";
import type { Findings } from "../plan/fault.ts";
import { type CodedRemark, remarkText } from "../plan/remarks.ts";
import { replicasBehind, type WaitBudget } from "../plan/replicas-behind.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { needsStepDownNote } from "./positions/classify-positions.ts";
import { type PositionRisks, persistPositions } from "./positions/persist-positions.ts";
import { wakeConsumers } from "./wake-consumers.ts";

export interface ReplicaFindings extends Findings {
  /** The codes of the notes that have one. */
  readonly remarks: readonly CodedRemark[];
}

/**
 * The last step of every restore into a cluster: waits for the replicas, persists the consumers' positions, and wakes
 * stuck consumers. The stream is restored already, so an error here is only a note.
 */
export async function settleReplicas(
  { api }: Session,
  { config }: StreamInfo,
  { wait, ...context }: EventContext<StreamRestoreEvent> & { readonly wait: WaitBudget },
): Promise<ReplicaFindings> {
  const { name: stream, num_replicas = 1 } = config;
  const { signal, clock, onEvent } = context;
  const notes: string[] = [];
  if (num_replicas <= 1) return { notes, remarks: [], faults: [] };
  // This stands if an error leaves the consumers unknown.
  let risks: PositionRisks = { remarks: [needsStepDownNote(stream, undefined)], faults: [] };
  try {
    const onWait = (): unknown => onEvent?.({ kind: "replicating", stream });
    const behind = await replicasBehind(api, stream, wait, { signal, clock, onWait });
    if (behind !== undefined) notes.push(behind);
    risks = await persistPositions(context, api, config, { mayStepDown: behind === undefined });
    notes.push(...(await wakeConsumers(api, stream, signal, clock)));
  } catch (error) {
    notes.push(`cannot check whether all replicas have caught up: ${asRelightError(error).message}`);
  }
  return { ...risks, notes: [...notes, ...risks.remarks.map(remarkText)] };
}

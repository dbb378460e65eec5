import { hasUnsetFloor } from "../../jetstream/ack-floor.ts";
import { storedState } from "../../repository/snapshots/carried-state.ts";
import type { ProgressAboveFloor, StoredConsumer } from "../../repository/snapshots/stream-record.ts";
import { pendingOf } from "../../source/merge/merge-consumers.ts";

/** Limits the size of a record. Without the list, an undo goes back to the floor. */
const maxPendingRuns = 1_000;

/** Undefined if no message is pending. Pure. */
export function progressAboveFloor(consumer: StoredConsumer): ProgressAboveFloor | undefined {
  const { delivered, ack_floor, num_ack_pending, beforeFilterChange } = consumer;
  if (num_ack_pending === 0) return undefined;
  const progress: ProgressAboveFloor = {
    lastDelivered: delivered.stream_seq,
    deliveries: delivered.consumer_seq - ack_floor.consumer_seq,
    pendingCount: num_ack_pending,
    ...(hasUnsetFloor(consumer) && { isFloorUnset: true }),
    ...(beforeFilterChange && { beforeFilterChange }),
  };
  const state = storedState(consumer);
  if (state === undefined) return progress;
  const pending = pendingOf(state);
  if (pending.runs > maxPendingRuns) return progress;
  return { ...progress, exact: { upTo: state.delivered.stream, pending: [...pending] } };
}

// A cluster keeps the creation times of a stream and its consumers in the meta group. So if the only replica of a queue
// loses its disk, the queue restarts at sequence 1 under the same identity. Once workers have finished the new jobs, all
// that remains of them is the time of the last sequence.

import type { StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { sameMomentMs } from "../../jetstream/server-times.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";

/**
 * Whether an empty queue ends at the sequence of the backup's last job, but has stored that sequence later. Pure.
 *
 * A new replica gives deleted sequences the current time, and so does a restore. So this requires a single replica, and
 * a last job that is in the backup.
 */
export function isRefilledQueue(backup: Pick<StreamRecord, "config" | "state" | "live">, queue: StreamInfo): boolean {
  const { config, state } = queue;
  const hasOneReplica = [backup.config, config].every(({ num_replicas = 1 }) => num_replicas <= 1);
  if (!removesAcknowledged(config) || !hasOneReplica || state.messages > 0) return false;
  const { last_seq: lastSequence, last_ts: lastTime } = backup.state;
  if (state.last_seq !== lastSequence || !backup.live.has(lastSequence)) return false;
  const backedUpMs = Date.parse(lastTime);
  return backedUpMs > 0 && Date.parse(state.last_ts) > backedUpMs + sameMomentMs;
}

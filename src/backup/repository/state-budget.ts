import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { snapshotDisturbsDeletes } from "../../jetstream/snapshot-hazards.ts";
import { countUnrecordedAcks } from "../../repository/snapshots/carried-state.ts";
import type { StoredConsumer } from "../../repository/snapshots/stream-record.ts";

// The exact state of a consumer costs a server snapshot of its whole stream. These constants bound that cost.
export const maxStreamBytes = 4 * 1024 ** 3;
const bytesPerAvoidedRedelivery = 512 * 1024;
const minAvoidedRedeliveries = 10;
const averageBytesPerSecond = 1024 * 1024;
const minIntervalMs = 10_000;

/** The minimum time between two refreshes of a stream's consumer states. Pure. */
export const refreshIntervalMs = ({ state }: Pick<StreamInfo, "state">): number =>
  Math.max(minIntervalMs, (1000 * state.bytes) / averageBytesPerSecond);

/** Whether a snapshot avoids enough redeliveries for its size, and cannot disturb the stream. Pure. */
export function isWorthRefreshing(
  info: Pick<StreamInfo, "config" | "state">,
  consumers: readonly StoredConsumer[],
  serverVersion: ServerVersion,
): boolean {
  const { config, state } = info;
  // A work queue has deleted its acknowledged messages, so it cannot deliver them again.
  if (state.bytes > maxStreamBytes || config.retention === "workqueue") return false;
  const avoided = consumers.reduce((sum, consumer) => sum + countUnrecordedAcks(consumer), 0);
  const isWorthIt = avoided >= Math.max(minAvoidedRedeliveries, state.bytes / bytesPerAvoidedRedelivery);
  return isWorthIt && !snapshotDisturbsDeletes(config, serverVersion);
}

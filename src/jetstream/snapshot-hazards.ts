import type { StreamConfig } from "./api-types.ts";
import { removesAcknowledged } from "./limit-of.ts";
import type { ServerVersion } from "./server-version.ts";
import { versionRules } from "./version-rules.ts";

// Some server versions refuse to delete single messages while they send a snapshot. Only the leader sends it, so its
// followers still apply those deletions, and the replicas differ afterwards.

const isReplicated = ({ num_replicas = 1 }: StreamConfig): boolean => num_replicas > 1;

/** Pure. */
export const isReplicatedQueue = (config: StreamConfig): boolean => removesAcknowledged(config) && isReplicated(config);

/** Whether each acknowledgement during a snapshot would make the replicas differ. Pure. */
export const snapshotDesyncsQueue = (config: StreamConfig, serverVersion: ServerVersion): boolean =>
  versionRules(serverVersion).snapshotBlocksDeletes && isReplicatedQueue(config);

/** Whether the server could refuse any deletion during a snapshot, with lasting effects. Pure. */
export function snapshotDisturbsDeletes(config: StreamConfig, serverVersion: ServerVersion): boolean {
  const deletesItself = removesAcknowledged(config) || Boolean(config.allow_msg_ttl || config.allow_msg_schedules);
  const mayDiverge = isReplicated(config) && !config.deny_delete;
  return versionRules(serverVersion).snapshotBlocksDeletes && (deletesItself || mayDiverge);
}

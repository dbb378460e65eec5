import type { StreamInfo } from "./api-types.ts";

/**
 * Whether an answer about a stream or a consumer is its leader's. Without a leader any replica answers with what it
 * has, and so may one follower of a new group. An answer lists the other members, so a follower's lists the leader.
 */
export function isLed({ cluster }: Pick<StreamInfo, "cluster">): boolean {
  if (!cluster) return true;
  return Boolean(cluster.leader) && !cluster.replicas?.some(({ name }) => name === cluster.leader);
}

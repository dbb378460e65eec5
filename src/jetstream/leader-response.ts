import type { StreamInfo } from "./api-types.ts";

/**
 * Whether the leader of a stream or a consumer gave this answer. Any replica answers if there is no leader, and one
 * follower of a new group may answer too. A follower lists the leader among the replicas.
 */
export function isLeaderResponse({ cluster }: Pick<StreamInfo, "cluster">): boolean {
  if (!cluster) return true;
  return Boolean(cluster.leader) && !cluster.replicas?.some(({ name }) => name === cluster.leader);
}

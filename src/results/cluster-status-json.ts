import type { ClusterStatus } from "../cluster/diagnose/cluster-status.ts";
import type { ClusterState } from "../cluster/state/cluster-state.ts";

/** The health of a cluster, with the cluster state that it was judged from. */
export function clusterStatusJson(status: ClusterStatus, picture: ClusterState): object {
  const { light, meta, servers, streams, returned, notSeen } = status;
  return {
    light,
    meta,
    servers,
    streams: streams.map(({ lastSeq, leaderlessConsumers, ...stream }) => ({
      ...stream,
      last_seq: lastSeq,
      leaderless_consumers: leaderlessConsumers,
    })),
    returned,
    not_seen: notSeen,
    picture,
  };
}

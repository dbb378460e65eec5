import type { ClusterStatus, StreamStatus } from "../cluster/diagnose/cluster-status.ts";
import type { ClusterState } from "../cluster/state/cluster-state.ts";

export interface ClusterStatusJson extends Omit<ClusterStatus, "streams" | "notSeen">, NotSeenJson {
  /** The worst come first. */
  readonly streams: readonly (Omit<StreamStatus, "lastSeq" | "leaderlessConsumers"> & {
    readonly last_seq: number | null;
    readonly leaderless_consumers: readonly string[];
  })[];
  readonly picture: ClusterState;
}

export interface NotSeenJson {
  /** What could not be seen, and so may not be healthy. */
  readonly not_seen: ClusterStatus["notSeen"];
}

/** The health of a cluster, with the cluster state that it was judged from. */
export function clusterStatusJson(status: ClusterStatus, picture: ClusterState): ClusterStatusJson {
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

import type { ClusterStatus, StreamStatus } from "../cluster/diagnose/cluster-status.ts";
import type { Examination } from "../cluster/doctor/examine.ts";
import type { Finding } from "../cluster/doctor/finding.ts";
import type { BlindSpot } from "../cluster/state/blind-spots.ts";
import type { ClusterState } from "../cluster/state/cluster-state.ts";
import type { WithCure } from "../hints/released-field.ts";
import { withCure } from "../hints/released-field.ts";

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
  readonly not_seen: readonly WithCure<BlindSpot>[];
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
    not_seen: notSeen.map(withCure),
    picture,
  };
}

export interface ExaminationJson extends Omit<Examination, "findings">, NotSeenJson {
  /** The most severe come first, then by number. */
  readonly findings: readonly WithCure<Finding>[];
  readonly picture: ClusterState;
}

export function examinationJson(
  examination: Examination,
  notSeen: readonly BlindSpot[],
  picture: ClusterState,
): ExaminationJson {
  return { ...examination, findings: examination.findings.map(withCure), not_seen: notSeen.map(withCure), picture };
}

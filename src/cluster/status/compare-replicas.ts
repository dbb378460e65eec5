import { observersOf } from "../apply/cluster-session.ts";
import { readClusterState } from "../observe/observe-cluster.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import {
  chosenStreams,
  type VerifiedCluster,
  type VerifyClusterOptions,
  verifyCluster,
} from "../verify/verify-cluster.ts";
import { type ProbeRequest, tellNoStreams } from "./probe-request.ts";

export type CompareRequest = ProbeRequest & Omit<VerifyClusterOptions, "clusterState" | "account" | "others">;

export interface ComparedReplicas {
  readonly result: VerifiedCluster;
  readonly clusterState: ClusterState;
  /** No stream was seen, and perhaps only because the credentials are wrong. */
  readonly isEmpty: boolean;
}

/** Probes a cluster and verifies its streams. Throws what connecting and {@link verifyCluster} throw. */
export async function compareReplicas(request: CompareRequest): Promise<ComparedReplicas> {
  const { connect, onWait, onNotice, ...options } = request;
  await using session = await connect();
  const observers = observersOf(session);
  const clusterState = await readClusterState({
    ...observers,
    enough: (first) => {
      // Throws for an unknown name, before the wait.
      const chosen = chosenStreams(first, options.streams);
      // Only counters that are compared have to settle.
      return options.deep || chosen.every(({ peers }) => isKnown(peers) && peers.length === 1);
    },
    onWait,
    signal: options.signal,
  });
  const result = await verifyCluster({ ...options, ...observers, clusterState });
  return { result, clusterState, isEmpty: await tellNoStreams(session, clusterState, onNotice) };
}

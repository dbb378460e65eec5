import { blindSpots } from "../cluster/state/blind-spots.ts";
import type { ClusterState } from "../cluster/state/cluster-state.ts";
import { repairSteps } from "../cluster/verify/repair-steps.ts";
import type { VerifiedStream } from "../cluster/verify/verified-stream.ts";
import type { VerifiedCluster } from "../cluster/verify/verify-cluster.ts";

/** What a comparison of the replicas found, with a hint for each stream that needs one. */
export function verifiedClusterJson({ verdict, deep, streams }: VerifiedCluster, clusterState: ClusterState): object {
  return {
    verdict,
    deep,
    streams: streams.map((stream) => ({ ...streamJson(stream), cure: repairSteps(stream, clusterState) })),
    not_seen: blindSpots(clusterState.later),
  };
}

function streamJson({ content, replicas, ...stream }: VerifiedStream): object {
  return {
    ...stream,
    content: content && {
      first_seq: content.firstSeq,
      last_seq: content.lastSeq,
      messages: content.messages,
      sampled: content.sampled,
      took_ms: content.tookMs,
    },
    replicas: replicas.map(({ counted, notRead, ...replica }) => ({
      ...replica,
      counted: counted && { messages: counted.messages, first_seq: counted.firstSeq, last_seq: counted.lastSeq },
      not_read: notRead,
    })),
  };
}

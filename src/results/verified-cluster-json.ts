import { blindSpots } from "../cluster/state/blind-spots.ts";
import type { ClusterState } from "../cluster/state/cluster-state.ts";
import { type RepairFlags, repairSteps } from "../cluster/verify/repair-steps.ts";
import type { VerifiedReplica, VerifiedStream } from "../cluster/verify/verified-stream.ts";
import type { VerifiedCluster } from "../cluster/verify/verify-cluster.ts";
import { withCure } from "../hints/released-field.ts";
import type { NotSeenJson } from "./cluster-status-json.ts";

export interface VerifiedClusterJson extends Omit<VerifiedCluster, "streams">, NotSeenJson {
  /** `cure` says what to do, in order. */
  readonly streams: readonly (VerifiedStreamJson & { readonly cure: readonly string[] })[];
}

interface VerifiedStreamJson extends Omit<VerifiedStream, "content" | "replicas"> {
  /** What was read; null: only counters were compared. `sampled`: only parts were read. */
  readonly content: (CountedJson & { readonly sampled: boolean; readonly took_ms: number }) | null;
  readonly replicas: readonly (Omit<VerifiedReplica, "counted" | "notRead"> & {
    /** The counters that its server reports; null: it reported none. */
    readonly counted: CountedJson | null;
    /** Why it was not read to its end; null: it was, or it did not have to be. */
    readonly not_read: string | null;
  })[];
}

type CountedJson = Readonly<Record<"messages" | "first_seq" | "last_seq", number>>;

/** What a comparison of the replicas found, with a hint for each stream that needs one. */
export function verifiedClusterJson(
  { verdict, deep, streams }: VerifiedCluster,
  clusterState: ClusterState,
  flags?: RepairFlags,
): VerifiedClusterJson {
  return {
    verdict,
    deep,
    streams: streams.map((stream) => ({ ...streamJson(stream), cure: repairSteps(stream, clusterState, flags) })),
    not_seen: blindSpots(clusterState.later).map(withCure),
  };
}

function streamJson({ content, replicas, ...stream }: VerifiedStream): VerifiedStreamJson {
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

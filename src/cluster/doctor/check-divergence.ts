import { type ReplicaDifference, replicaDifferences } from "../diagnose/replica-differences.ts";
import { allStreams, type ObservedReplica, type ObservedStream } from "../state/cluster-state.ts";
import type { VerifiedStream } from "../verify/verified-stream.ts";
import { type Check, finding, inEarlier, streamLabel } from "./finding.ts";

/**
 * D9: replicas whose own counters differ. Messages in flight make them differ for a moment, so both probes must show
 * it. Equal counters do not prove equal content.
 */
export const checkDivergence: Check = {
  id: "D9",
  title: "replicas that differ",
  needs: ["system-account", "two-looks"],
  examine: (clusterState) => {
    const found = allStreams(clusterState.later).flatMap((stream) =>
      replicaDifferences(inEarlier(clusterState, stream), stream).map((difference) => ({ stream, ...difference })),
    );
    const lost = found.filter(({ kind }) => kind === "lost");
    const ahead = found.filter(({ kind }) => kind === "further");
    const unlike = found.filter((one) => !lost.includes(one) && !ahead.includes(one));
    return [
      ...finding("D9", "critical", {
        title: "A replica has more than its leader: the leader may have been elected with an empty store.",
        evidence: ahead.map(compared),
        cure: "Before anything else, stop writing to these streams, and copy the store directory of the replica that has more.",
      }),
      ...finding("D9", "critical", {
        title: "Servers report lost messages in these replicas.",
        evidence: lost.map(
          ({ stream, replica }) => `${streamLabel(stream)} on ${replica.server}: ${replica.lost} messages`,
        ),
        cure: "Verify the other replicas, then have this one copied again from a good one: relight cluster verify --deep.",
      }),
      ...finding("D9", "warning", {
        title: "Replicas with the same last sequence hold different messages.",
        evidence: unlike.map(compared),
        cure: "Read each replica to find a good one, then have the others copied again: relight cluster verify --deep.",
      }),
    ];
  },
};

function compared({ stream, kind, replica, leader }: ReplicaDifference & { readonly stream: ObservedStream }): string {
  const show = ({ server, state }: ObservedReplica): string => {
    const size = kind === "bytes" ? `, ${state.bytes} bytes` : "";
    return `${server} has ${state.messages} messages, ${state.firstSeq} to ${state.lastSeq}${size}`;
  };
  return `${streamLabel(stream)}: ${show(replica)}${leader ? `; leader ${show(leader)}` : ""}`;
}

/** D11: faults that show only when every replica is read. */
export const checkContent: Check = {
  id: "D11",
  title: "the content of the replicas",
  needs: ["content"],
  examine: (_, { verified = [] }) => {
    const told = (verdict: VerifiedStream["verdict"]): string[] =>
      verified
        .filter((one) => one.verdict === verdict)
        .map(({ account, stream, reason }) => `${account} > ${stream}: ${reason}`);
    return [
      ...finding("D11", "critical", {
        title: "Replicas of these streams cannot be read, or differ from the others.",
        evidence: told("damaged"),
        cure: "Read all of them, and follow the advice: relight cluster verify --deep.",
      }),
      ...finding("D11", "info", {
        title: "The content of these streams could not be verified.",
        evidence: told("unproven"),
        cure: "A backup reads and checks the leader's replica: relight stream backup.",
      }),
    ];
  },
};

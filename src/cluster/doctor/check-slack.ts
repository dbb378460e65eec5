import { livingPeers } from "../diagnose/living-peers.ts";
import { allStreams } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import { quorumOf } from "../state/quorum.ts";
import { irreplaceable } from "./check-replaceability.ts";
import { type Check, streamLabel } from "./finding.ts";

/** How many streams are named. */
const named = 5;

/** D5: what stops working if one more server fails, and which replicas no other server could take. */
export const checkSlack: Check = {
  id: "D5",
  title: "what one more failure would stop",
  needs: ["system-account"],
  examine: (clusterState, { now }) => {
    const { later } = clusterState;
    const { meta } = later;
    const evidence: string[] = [];
    if (isKnown(meta) && isKnown(meta.peers)) {
      const up = later.servers.filter(({ name, answers }) => {
        return answers === true && isKnown(meta.peers) && meta.peers.some((peer) => peer.name === name);
      }).length;
      if (up === meta.quorumNeeded && meta.size > 1) {
        evidence.push(`meta group: ${up} of ${meta.size} members are up, and ${up} are needed`);
      }
    }
    const onTheEdge = allStreams(later).filter((stream) => {
      if (!isKnown(stream.peers) || stream.peers.length < 3) return false;
      return livingPeers(stream, later).alive.length === quorumOf(stream.peers.length);
    });
    if (onTheEdge.length > 0) {
      // D7 lists each of them.
      const some = onTheEdge.slice(0, named).map(streamLabel).join(", ");
      const rest = onTheEdge.length > named ? ` and ${onTheEdge.length - named} more` : "";
      evidence.push(`streams with only as many replicas as their quorum needs: ${some}${rest}`);
    }
    if (evidence.length === 0) return irreplaceable(clusterState, now);
    return [
      {
        id: "D5",
        severity: "critical",
        title: "If one more server fails, this stops working.",
        evidence,
        cure: "Bring the missing servers back before you restart, upgrade or move anything.",
      },
    ];
  },
};

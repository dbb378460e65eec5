import { mirrorsAhead, remakeMirrorCommand } from "../diagnose/differing-mirrors.ts";
import { type Check, finding } from "./finding.ts";

/** D21: mirrors whose origin was created again, or restored to an earlier state. No server notices that. */
export const checkMirrors: Check = {
  id: "D21",
  title: "mirrors that differ from their origins",
  needs: [],
  examine: (clusterState, { mirrors = mirrorsAhead(clusterState) }) =>
    finding("D21", "critical", {
      title: "These mirrors do not hold what their origins hold.",
      evidence: mirrors.map(({ account, stream, text }) => `${account} > ${stream}: ${text}`),
      hint:
        "Back up each, as it may have messages that its origin has lost, and make it again, without its consumers: " +
        `${remakeMirrorCommand(mirrors[0]?.stream ?? "MIRROR")} (it then copies all that its origin has).`,
    }),
};

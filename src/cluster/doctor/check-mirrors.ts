import { mirrorsAhead, remakeMirrorCommand } from "../diagnose/differing-mirrors.ts";
import { type Check, finding } from "./finding.ts";

/** D21: mirrors whose origin was created again, or restored to an earlier state. No server notices that. */
export const checkMirrors: Check = {
  id: "D21",
  title: "mirror consistency",
  needs: [],
  examine: (clusterState, { mirrors = mirrorsAhead(clusterState) }) =>
    finding("D21", "critical", {
      title: "Some mirrors have diverged from their origin streams.",
      evidence: mirrors.map(({ account, stream, text }) => `${account} > ${stream}: ${text}`),
      hint:
        "Back up each mirror first, because it may contain messages that the origin stream has lost. Then recreate " +
        `the mirror: ${remakeMirrorCommand(mirrors[0]?.stream ?? "MIRROR")} ` +
        "(this deletes its consumers and copies the whole origin stream again).",
    }),
};

import { removedAndBack, removedHint } from "../diagnose/removed-and-back.ts";
import { type Check, finding } from "./finding.ts";

/**
 * D14: removed servers that are back under their old name. Versions handle this in different ways, but none is safe.
 */
export const checkReturned: Check = {
  id: "D14",
  title: "removed servers that are back under their old name",
  needs: ["ledger", "system-account"],
  examine: ({ later }, { ledger }) => {
    const told = (kind: "removed" | "member-again"): readonly string[] =>
      later.servers.flatMap((server) => {
        const back = removedAndBack(server, later, ledger);
        return back?.kind === kind ? [`${server.name} ${back.text}`] : [];
      });
    return [
      ...finding("D14", "critical", {
        title: "These servers were removed for good. They are back under their old names, but they are not members.",
        evidence: told("removed"),
        cure: removedHint,
      }),
      ...finding("D14", "warning", {
        title: "These servers were removed for good, but are members again under their old names.",
        evidence: told("member-again"),
        cure: "Their old data is gone. When you have time, replace each by a server with a new server_name and an empty store directory.",
      }),
    ];
  },
};

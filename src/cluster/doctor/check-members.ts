import { diagnoseMeta, type MetaVerdict } from "../diagnose/diagnose-meta.ts";
import { removedAndBack, removedHint } from "../diagnose/diagnose-server.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import type { Ledger } from "../state/ledger.ts";
import type { ObservedMeta } from "../state/observed-server.ts";
import { type Check, type Finding, finding } from "./finding.ts";

/** D6: a meta group without a leader or quorum, that lists no streams, with unknown members, of an even size, or without some of the servers. */
export const checkMembers: Check = {
  id: "D6",
  title: "meta group membership",
  needs: ["system-account"],
  examine: (clusterState, { ledger }) => {
    const { later } = clusterState;
    const membership = isKnown(later.meta) ? findings(later.meta, later, ledger) : [];
    return [...availabilityFindings(diagnoseMeta(clusterState)), ...membership];
  },
};

function availabilityFindings({ state, light, reason }: MetaVerdict): readonly Finding[] {
  if (state === "no-quorum") {
    return finding("D6", "critical", {
      title: "The meta group has no quorum. Streams cannot be created, moved or deleted.",
      evidence: [reason],
      hint: "Start the missing servers. If servers were renamed, restore their previous server_name.",
    });
  }
  if (state !== "unavailable") return [];
  return finding("D6", light === "red" ? "critical" : "warning", {
    title: "JetStream is not responding to stream list requests.",
    evidence: [reason],
    hint: "Check the server logs. If servers were renamed, restore their previous server_name.",
  });
}

function findings(meta: ObservedMeta, probe: Probe, ledger: Ledger | undefined): readonly Finding[] {
  const found: Finding[] = [];
  const add = (severity: Finding["severity"], title: string, evidence: readonly string[], hint: string): void => {
    found.push(...finding("D6", severity, { title, evidence, hint }));
  };
  if (meta.leader === null) {
    add(
      "critical",
      "The meta group has no leader. Streams cannot be created, moved, repaired or deleted.",
      [meta.whyNoLeader ?? "no reason reported"],
      "First back up all readable streams. Then restart the missing servers with their existing data.",
    );
  }
  if (meta.rescue) {
    const evidence = [`temporary quorum: ${meta.quorumNeeded} of ${meta.size} members`];
    add(
      "critical",
      "The meta group is running with a reduced quorum after a rescue.",
      evidence,
      "Remove permanently lost servers from the meta group.",
    );
  }
  if (!isKnown(meta.peers)) return found;
  const ghosts = meta.peers.filter(({ name }) => name === null).map(({ peer }) => `peer ID ${peer}`);
  add(
    "warning",
    "The meta group has unidentified peers that still count toward quorum.",
    ghosts,
    "Identify the servers (the peer ID is derived from server_name). Remove permanently lost servers by peer ID.",
  );
  add(
    "warning",
    "The meta group has an even number of members, which does not improve fault tolerance.",
    meta.size % 2 === 0 ? [`${meta.size} members, quorum ${meta.quorumNeeded}`] : [],
    "Add a server, or remove a server that has been replaced.",
  );
  // D14 reports servers that are known to have been removed.
  const strangers = probe.servers.filter((server) => removedAndBack(server, probe, ledger)?.kind === "stranger");
  add(
    "critical",
    "Some JetStream servers are not in the meta group. They have just started, or were removed earlier.",
    strangers.map(({ name }) => name),
    "Check again in a minute. If the servers have not joined, stop them, move their store directories aside and " +
      "restart them.",
  );
  return found;
}

/** D14: removed servers that are back under their old name. */
export const checkReturned: Check = {
  id: "D14",
  title: "removed servers that are running again",
  needs: ["ledger", "system-account"],
  examine: ({ later }, { ledger }) => {
    const told = (kind: "removed" | "member-again"): readonly string[] =>
      later.servers.flatMap((server) => {
        const back = removedAndBack(server, later, ledger);
        return back?.kind === kind ? [`${server.name} ${back.text}`] : [];
      });
    return [
      ...finding("D14", "critical", {
        title: "Some removed servers are running under their old names, but are not in the meta group.",
        evidence: told("removed"),
        hint: removedHint,
      }),
      ...finding("D14", "info", {
        title: "Some removed servers have rejoined the cluster under their old names.",
        evidence: told("member-again"),
        hint: "No action is needed. The servers have lost their old data and will receive replicas like new servers.",
      }),
    ];
  },
};

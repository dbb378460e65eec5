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
  title: "members of the meta group",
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
      title: "The meta group has no quorum: streams cannot be created, moved or removed.",
      evidence: [reason],
      hint: "Start the missing members. If servers were renamed, restore their previous server_name.",
    });
  }
  if (state !== "unavailable") return [];
  return finding("D6", light === "red" ? "critical" : "warning", {
    title: "JetStream does not list its streams.",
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
      "The meta group has no leader: nothing can be created, moved, repaired or removed.",
      [meta.whyNoLeader ?? "no server says why"],
      "Before anything else, back up what can still be read. Then bring its members back with their disks.",
    );
  }
  if (meta.rescue) {
    const evidence = [`${meta.quorumNeeded} of ${meta.size} members are enough for now`];
    add(
      "critical",
      "A rescue has lowered the quorum of the meta group.",
      evidence,
      "Remove the members that are lost for good.",
    );
  }
  if (!isKnown(meta.peers)) return found;
  const ghosts = meta.peers.filter(({ name }) => name === null).map(({ peer }) => `peer id ${peer}`);
  add(
    "warning",
    "The meta group has members that no server knows by name, but they count for its quorum.",
    ghosts,
    "Find out which servers they are: the id is computed from the server_name. Remove by id those that will not come back.",
  );
  add(
    "warning",
    "The meta group has an even number of members: it survives no more failures than with one member less.",
    meta.size % 2 === 0 ? [`${meta.size} members, ${meta.quorumNeeded} are needed`] : [],
    "Remove a member that was replaced, or add one.",
  );
  // D14 reports servers that are known to have been removed.
  const strangers = probe.servers.filter((server) => removedAndBack(server, probe, ledger)?.kind === "stranger");
  add(
    "critical",
    "These servers run JetStream but are not members of the meta group: they have just started, or they were removed and came back.",
    strangers.map(({ name }) => name),
    "Look again in a minute. If they are still not members, stop them, move their store directories aside, and start them again.",
  );
  return found;
}

/** D14: removed servers that are back under their old name. */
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
        title: "These servers were removed. They are back under their old names, but they are not members.",
        evidence: told("removed"),
        hint: removedHint,
      }),
      ...finding("D14", "info", {
        title: "These servers were removed, and are members again under their old names.",
        evidence: told("member-again"),
        hint: "Their old data is gone. Nothing has to be done: they take replicas like new servers.",
      }),
    ];
  },
};

import { countText, nameList } from "../../text/text.ts";
import type { ClusterState, Probe } from "../state/cluster-state.ts";
import { isKnown, isUnknown } from "../state/known.ts";
import { slackOf } from "../state/quorum.ts";
import type { Light } from "../state/status-light.ts";
import { findListingFailure } from "./listing-failure.ts";
import { claimants } from "./meta-health.ts";

export interface MetaVerdict {
  readonly light: Light;
  /** `no-quorum`: a server leads, but too few members answer. `unavailable`: stream listings fail. */
  readonly state: "healthy" | "short" | "no-leader" | "no-quorum" | "unavailable" | "unknown";
  /** One sentence for a person. */
  readonly reason: string;
  /** null: there is no leader, or none is known. */
  readonly leader: string | null;
  readonly down: readonly string[];
  /** How many more members it can lose; null: unknown. Below 0 it has no quorum. */
  readonly slack: number | null;
}

/**
 * Diagnoses the group that decides where streams live. It is healthy only with a leader, a quorum, and no failed stream
 * listing. Pure.
 */
export function diagnoseMeta(clusterState: ClusterState): MetaVerdict {
  const verdict = diagnoseMembership(clusterState.later);
  const failure = findListingFailure(clusterState);
  // A missing leader or quorum already explains the failed listing.
  if (failure === null || verdict.light === "red") return verdict;
  return {
    ...verdict,
    light: failure.isOutage ? "red" : "yellow",
    state: "unavailable",
    reason: verdict.state === "unknown" ? failure.text : `${verdict.reason}; ${failure.text}`,
  };
}

function diagnoseMembership({ meta, servers, sight }: Probe): MetaVerdict {
  if (isUnknown(meta)) {
    const [only] = servers;
    const none = { leader: null, down: [] };
    return sight.standalone || (only?.answers === true && servers.length === 1)
      ? { light: "green", state: "healthy", reason: "none (standalone server)", ...none, slack: 0 }
      : { light: "unknown", state: "unknown", reason: meta.detail ?? "unknown", ...none, slack: null };
  }
  const answering = new Set(servers.filter(({ answers }) => answers === true).map(({ name }) => name));
  const members = isKnown(meta.peers) ? meta.peers : undefined;
  const down = members
    ?.filter(({ name }) => name === null || !answering.has(name))
    .map(({ name, peer }) => name ?? `an unknown server (${peer})`);
  // Without a member list, count the servers that reported on the group. Each of them has one entry in `claims`.
  const up = members && down ? members.length - down.length : Math.min(meta.claims.length, meta.size);
  const slack = slackOf(meta.size, up);
  const counts = `${up} of ${meta.size} members online (quorum: ${meta.quorumNeeded})`;
  const base = { leader: meta.leader, down: down ?? [], slack };
  if (meta.leader === null) {
    return { ...base, light: "red", state: "no-leader", reason: `no leader: ${meta.whyNoLeader}; ${counts}` };
  }
  if (up < meta.quorumNeeded) {
    const reason = `no quorum, although ${meta.leader} claims leadership; ${counts}`;
    return { ...base, light: "red", state: "no-quorum", reason };
  }
  const rivals = claimants(meta).filter((name) => name !== meta.leader);
  const unnamed = meta.size - up - base.down.length;
  const faults = [
    ...(rivals.length > 0 ? [`${nameList(rivals)} also ${rivals.length === 1 ? "claims" : "claim"} leadership`] : []),
    ...(meta.rescue ? ["quorum lowered by a meta rescue"] : []),
    ...(base.down.length > 0 ? [`${nameList(base.down)} ${base.down.length === 1 ? "is" : "are"} down`] : []),
    ...(unnamed > 0 ? [`no response from ${countText(unnamed, "unidentified member")}`] : []),
    ...(slack === 0 && meta.size > 1 ? ["no fault tolerance left"] : []),
  ];
  const reason = `leader ${meta.leader}, ${[counts, ...faults].join("; ")}`;
  return faults.length > 0
    ? { ...base, light: "yellow", state: "short", reason }
    : { ...base, light: "green", state: "healthy", reason };
}

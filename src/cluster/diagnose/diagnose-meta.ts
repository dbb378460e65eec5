import { nameList } from "../../text.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown, isUnknown } from "../state/known.ts";
import type { Light } from "../state/light.ts";
import { slackOf } from "../state/quorum.ts";
import { claimants } from "./meta-health.ts";

export interface MetaVerdict {
  readonly light: Light;
  readonly state: "healthy" | "short" | "no-leader" | "unknown";
  /** One sentence for a person. */
  readonly reason: string;
  /** null: there is no leader, or none is known. */
  readonly leader: string | null;
  readonly down: readonly string[];
  /** How many more members it can lose; null: unknown. Below 0 it has no quorum. */
  readonly slack: number | null;
}

/** The group that decides where streams live: without a leader nothing can be created, moved, repaired or removed. */
export function diagnoseMeta({ meta, servers, sight }: Probe): MetaVerdict {
  if (isUnknown(meta)) {
    const [only] = servers;
    const none = { leader: null, down: [] };
    return sight.standalone || (only?.answers === true && servers.length === 1)
      ? { light: "green", state: "healthy", reason: "none, this is a standalone server", ...none, slack: 0 }
      : { light: "unknown", state: "unknown", reason: meta.detail ?? "not seen", ...none, slack: null };
  }
  const answering = new Set(servers.filter(({ answers }) => answers === true).map(({ name }) => name));
  const members = isKnown(meta.peers) ? meta.peers : undefined;
  const down = members
    ?.filter(({ name }) => name === null || !answering.has(name))
    .map(({ name, peer }) => name ?? `an unknown server (${peer})`);
  const up = members && down ? members.length - down.length : Math.min(meta.claims.length, meta.size);
  const slack = slackOf(meta.size, up);
  const counts = `${up} of ${meta.size} members ${up === 1 ? "answers" : "answer"}, ${meta.quorumNeeded} are needed`;
  const base = { leader: meta.leader, down: down ?? [], slack };
  if (meta.leader === null) {
    return { ...base, light: "red", state: "no-leader", reason: `no leader: ${meta.whyNoLeader}; ${counts}` };
  }
  const rivals = claimants(meta).filter((name) => name !== meta.leader);
  const faults = [
    ...(rivals.length > 0 ? [`${nameList(rivals)} also ${rivals.length === 1 ? "claims" : "claim"} to lead it`] : []),
    ...(meta.rescue ? ["a rescue has lowered its quorum"] : []),
    ...(base.down.length > 0 ? [`${nameList(base.down)} ${base.down.length === 1 ? "is" : "are"} down`] : []),
    ...(slack === 0 && meta.size > 1 ? ["one more loss stops it"] : []),
  ];
  const reason = `${meta.leader} leads; ${[counts, ...faults].join("; ")}`;
  return faults.length > 0
    ? { ...base, light: "yellow", state: "short", reason }
    : { ...base, light: "green", state: "healthy", reason };
}

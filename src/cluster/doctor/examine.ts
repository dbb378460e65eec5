import { Flag } from "../../hints/flag.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import { checkAccounts } from "./check-accounts.ts";
import { checkBackups, checkRegressions } from "./check-backups.ts";
import { checkLeftovers } from "./check-leftovers.ts";
import { checkMembers, checkReturned } from "./check-members.ts";
import { checkMirrors } from "./check-mirrors.ts";
import { checkContent, checkDivergence, checkLeaders, checkReplicas, checkSpread } from "./check-replicas.ts";
import { checkAnswers, checkBacklog, checkClocks, checkLoad, checkMonitoring, checkVersions } from "./check-servers.ts";
import { checkSingleCopies, checkSlack } from "./check-slack.ts";
import { checkDurability, checkStorage } from "./check-storage.ts";
import type { Background, Check, Finding, Need, Severity } from "./finding.ts";

/** All checks, by number. */
export const checks: readonly Check[] = [
  checkSingleCopies, // D1: streams with one replica
  checkBackups, // D2: missing or old backups
  checkDurability, // D3: losses after a power cut
  checkSpread, // D4: replicas that can fail together
  checkSlack, // D5: what one more failed server would stop
  checkMembers, // D6: members of the meta group
  checkReplicas, // D7: missing replicas
  checkLeaders, // D8: streams and consumers without a leader
  checkDivergence, // D9: replicas whose counters differ
  checkRegressions, // D10: streams and consumers that went back
  checkContent, // D11: replicas whose messages differ
  checkStorage, // D12: full or unhealthy storage
  checkVersions, // D13: known faults of server versions
  checkReturned, // D14: removed servers that are back
  checkBacklog, // D15: API requests that pile up
  checkClocks, // D16: clocks that differ
  checkAnswers, // D17: servers that do not answer
  checkMonitoring, // D18: open monitoring ports
  checkLeftovers, // D19: leftovers of killed restores
  checkLoad, // D20: servers with very many replicas
  checkMirrors, // D21: mirrors that differ from their origins
];

export interface Examination {
  /** The most severe come first, then by number. */
  readonly findings: readonly Finding[];
  readonly passed: readonly CheckName[];
  /** Checks that could not be made, so that they neither passed nor failed. */
  readonly skipped: readonly (CheckName & { readonly why: string })[];
}

export type CheckName = Pick<Check, "id" | "title">;

const rank: Readonly<Record<Severity, number>> = { critical: 0, warning: 1, info: 2 };

/** Runs every check on a cluster state and the background. */
export function examine(
  clusterState: ClusterState,
  background: Background = { now: clusterState.later.takenAt },
): Examination {
  const findings: Finding[] = [];
  const passed: CheckName[] = [];
  const skipped: (CheckName & { why: string })[] = [];
  // Without --all-accounts nobody tried to open every account, so that check neither passes nor is missed.
  for (const { id, title, needs, examine: run } of clusterState.later.sight.unopened
    ? [...checks, checkAccounts]
    : checks) {
    const missing = needs.find((need) => lacks(clusterState, background, need));
    if (missing !== undefined) {
      const unnamed = missing === "ledger" && clusterState.later.sight.standalone;
      skipped.push({ id, title, why: unnamed ? standaloneLedger : reasons[missing] });
      continue;
    }
    const found = run(clusterState, background);
    if (found.length === 0) passed.push({ id, title });
    findings.push(...found);
  }
  findings.sort((a, b) => rank[a.severity] - rank[b.severity]);
  return { findings, passed, skipped };
}

const reasons: Readonly<Record<Need, string>> = {
  "system-account": "requires system account credentials",
  "two-looks": "requires two probes",
  ledger: `requires stream state saved by an earlier run; disabled by ${Flag.noLedger}`,
  backups: `requires ${Flag.backups} <dir>`,
  content: `requires ${Flag.deep}`,
  monitoring: "the servers did not report their monitoring ports",
};

/** Ledgers are found by the name of the cluster, and a standalone server has none. */
const standaloneLedger = `a standalone server requires ${Flag.ledger} <file> from an earlier run`;

function lacks({ earlier, later }: ClusterState, background: Background, need: Need): boolean {
  switch (need) {
    case "two-looks":
      return earlier === null;
    case "system-account":
      return !isKnown(later.sight.system);
    case "ledger":
      return background.ledger === undefined;
    case "backups":
      return background.backups === undefined;
    case "content":
      return background.verified === undefined;
    case "monitoring":
      return background.monitoring === undefined;
  }
}

import { changeLedgerFile, refuseForeignLedger } from "../ledger/ledger-file.ts";
import type { UsableBackup } from "../plan/plan-request.ts";
import { acceptStreams } from "../state/accept-streams.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import type { Ledger } from "../state/ledger.ts";
import { mergeLedger } from "../state/merge-ledger.ts";
import type { LeftOver } from "./recovery-request.ts";
import { settleRestored } from "./settle-restored.ts";

interface RememberContext {
  readonly backups: readonly UsableBackup[];
  /** Names of the streams that have any backup. */
  readonly saved: readonly string[];
  readonly accept: readonly string[];
}

export interface RememberedProbe {
  readonly ledger: Ledger;
  /** Interrupted restores that turned out to be complete, for a person to check. */
  readonly settled: readonly LeftOver[];
}

/**
 * Adds a probe and the operator's accepted streams to the ledger's file. Throws USAGE (the ledger belongs to another
 * cluster), LOCKED, FILE_SYSTEM.
 */
export async function rememberProbe(
  path: string,
  clusterState: ClusterState,
  { backups, saved, accept }: RememberContext,
): Promise<RememberedProbe> {
  let settled: readonly LeftOver[] = [];
  const ledger = await changeLedgerFile(path, (known) => {
    refuseForeignLedger(path, known, clusterState);
    const restored = settleRestored(known, clusterState.later, backups);
    settled = restored.settled.map((key) => ({
      step: `restore:${key}`,
      text: `${key} was restored by a run that was interrupted, and has received messages since`,
      cure: "Check that all its consumers exist.",
    }));
    const { ledger: before } = restored;
    return mergeLedger(
      accept.length === 0 ? before : acceptStreams(before, accept, clusterState.later, saved),
      clusterState,
    );
  });
  return { ledger, settled };
}

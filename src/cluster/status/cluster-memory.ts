import { isRelightError } from "../../errors.ts";
import type { ClusterSession } from "../apply/cluster-session.ts";
import { mergeLedgerFile } from "../ledger/ledger-file.ts";
import { type LedgerChoice, type OpenedLedger, openLedger } from "../ledger/open-ledger.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import type { Ledger } from "../state/ledger.ts";
import type { Notify } from "./probe-request.ts";

/** The ledger, for operations that only probe: when it cannot be used, they say so and go on. */
export interface ClusterMemory {
  /** What was known before this run; undefined when there is no ledger that can be read. */
  readonly before: Ledger | undefined;
  /** Adds what was seen. Without the system account nothing is added, as an incomplete probe is no baseline. */
  remember(clusterState: ClusterState): Promise<void>;
}

export async function openClusterMemory(
  choice: LedgerChoice,
  { system, account }: ClusterSession,
  notify: Notify,
): Promise<ClusterMemory> {
  const orTell = (error: unknown): undefined => {
    if (!isRelightError(error) || typeof choice === "string") throw error;
    if (system) notify({ text: `not remembered: ${error.message}`, hint: error.hint });
  };
  const ledger = await openLedger(choice, system ?? account?.connection).catch(orTell);
  return {
    before: ledger?.before,
    remember: async (clusterState) => {
      if (!system || !ledger || ledger.path === null) return;
      const merged = await mergeLedgerFile(ledger.path, clusterState).catch(orTell);
      if (merged) tellNewLedger(ledger, notify);
    },
  };
}

/** Says where the ledger is when this run creates it. */
export function tellNewLedger({ path, before }: OpenedLedger, notify: Notify): void {
  if (path === null || before !== undefined) return;
  notify({ text: `what this cluster holds is remembered from now on, in ${path}` });
}

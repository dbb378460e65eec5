import { isRelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { connectedAs, connectedAsText } from "../../jetstream/connected-as.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Context } from "../../system/context.ts";
import type { ClusterSession } from "../apply/cluster-session.ts";
import { mergeLedgerFile } from "../ledger/ledger-file.ts";
import { type LedgerChoice, type OpenedLedger, openLedger, optionalLedger } from "../ledger/open-ledger.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import type { Ledger } from "../state/ledger.ts";

/** Something that the user should know, though the operation goes on. */
export interface Notice {
  readonly text: string;
  readonly hint?: string | undefined;
}

export type Notify = (notice: Notice) => void;

/** What every probe of a cluster needs. */
export interface ProbeRequest extends Context {
  readonly connect: () => Promise<ClusterSession>;
  /** Called before the wait for the second probe. */
  readonly onWait: (ms: number) => void;
  readonly onNotice: Notify;
}

/** A probe that is compared with the ledger and added to it. */
export interface RememberedProbeRequest extends ProbeRequest {
  readonly ledger: LedgerChoice;
  /** Probe only once, whatever is wrong. */
  readonly once: boolean;
}

/**
 * Without the system account, wrong credentials look like a cluster without streams. When none are seen, this says
 * which accounts were looked at, and returns true.
 */
export async function tellNoStreams(
  { system, session, others }: ClusterSession,
  clusterState: ClusterState,
  notify: Notify,
): Promise<boolean> {
  if (system || clusterState.later.accounts.some(({ streams }) => streams.length > 0)) return false;
  const sessions = [...(session ? [session] : []), ...others];
  for (const one of sessions) {
    const text = `no streams found: ${connectedAsText(await connectedAs(one.api))}`;
    const hint = one === sessions.at(-1) ? `Check the credentials, the context and ${Flag.jsDomain}.` : undefined;
    notify({ text, hint });
  }
  return true;
}

/** The ledger, for operations that only probe: when it cannot be used, they say so and go on. */
interface ClusterMemory {
  /** What was known before this run; undefined when there is no ledger that can be read. */
  readonly before: Ledger | undefined;
  /** Adds what was seen. Without the system account nothing is added, as an incomplete probe is no baseline. */
  remember(clusterState: ClusterState): Promise<Ledger | undefined>;
}

export async function openClusterMemory(
  choice: LedgerChoice,
  { system, account }: ClusterSession,
  notify: Notify,
  repository?: Repository,
): Promise<ClusterMemory> {
  const orTell = (error: unknown): undefined => {
    if (!isRelightError(error) || typeof choice === "string") throw error;
    if (system) notify({ text: `cluster ledger not updated: ${error.message}`, hint: error.hint });
  };
  const ledger = await openLedger(optionalLedger(choice), system ?? account?.connection, repository).catch(orTell);
  return {
    before: ledger?.before,
    remember: async (clusterState) => {
      if (!system || !ledger || ledger.path === null) return undefined;
      const merged = await mergeLedgerFile(ledger.path, clusterState).catch(orTell);
      if (merged) tellNewLedger(ledger, notify);
      return merged;
    },
  };
}

/** Says where the ledger is when this run creates it. */
export function tellNewLedger({ path, before }: OpenedLedger, notify: Notify): void {
  if (path === null || before !== undefined) return;
  notify({ text: `created cluster ledger ${path} to record stream state` });
}

import { connectedAs, connectedAsText } from "../../jetstream/connected-as.ts";
import type { ClusterSession } from "../apply/cluster-session.ts";
import type { LedgerChoice } from "../ledger/open-ledger.ts";
import type { ClusterState } from "../state/cluster-state.ts";

/** Something that the user should know, though the operation goes on. */
export interface Notice {
  readonly text: string;
  readonly hint?: string | undefined;
}

export type Notify = (notice: Notice) => void;

/** What every probe at a cluster needs. */
export interface ProbeRequest {
  readonly connect: () => Promise<ClusterSession>;
  readonly signal: AbortSignal;
  /** Called before the wait for the second probe. */
  readonly onWait: (ms: number) => void;
  readonly onNotice: Notify;
}

/** A probe that is compared with the ledger and added to it. */
export interface RememberedProbeRequest extends ProbeRequest {
  readonly ledger: LedgerChoice;
  /** Look only once, whatever is wrong. */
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
    const text = `no streams were seen: ${connectedAsText(await connectedAs(one.api))}`;
    const hint = one === sessions.at(-1) ? "Check the credentials, the context and --js-domain." : undefined;
    notify({ text, hint });
  }
  return true;
}

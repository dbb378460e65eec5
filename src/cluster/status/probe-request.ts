import type { ClusterSession } from "../apply/cluster-session.ts";
import type { LedgerChoice } from "../ledger/open-ledger.ts";
import type { Notify } from "./notice.ts";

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

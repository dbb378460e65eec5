import type { ClusterSession } from "../apply/cluster-session.ts";
import type { LedgerChoice } from "../ledger/open-ledger.ts";
import type { Notify } from "./notice.ts";

/** What every look at a cluster needs. */
export interface ClusterLook {
  readonly connect: () => Promise<ClusterSession>;
  readonly signal: AbortSignal;
  /** Called before the wait for the second look. */
  readonly onWait: (ms: number) => void;
  readonly onNotice: Notify;
}

/** A look that is compared with the ledger and added to it. */
export interface RememberedLook extends ClusterLook {
  readonly ledger: LedgerChoice;
  /** Look only once, whatever is wrong. */
  readonly once: boolean;
}

import type { MonitoringPort } from "../observe/monitoring-ports.ts";
import type { UsableBackup } from "../plan/plan-request.ts";
import type { Ledger } from "../state/ledger.ts";
import type { VerifiedStream } from "../verify/verified-stream.ts";

/** What some checks need besides a cluster state. Undefined: it was not given. */
export interface Background {
  /** RFC 3339. */
  readonly now: string;
  /** What Relight knew before this probe. */
  readonly ledger?: Ledger | undefined;
  readonly backups?: readonly UsableBackup[] | undefined;
  /** What the replicas were found to hold. */
  readonly verified?: readonly VerifiedStream[] | undefined;
  /** Where the servers listen for monitoring over HTTP. */
  readonly monitoring?: readonly MonitoringPort[] | undefined;
}

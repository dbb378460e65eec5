import type { Logins } from "../../jetstream/accounts/logins.ts";
import type { StreamLock } from "../../jetstream/stream-lock.ts";
import type { Repository } from "../../repository/repository.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { Context } from "../../system/context.ts";
import type { PendingRestores } from "../journal/pending/pending-restores.ts";
import type { SafetyPlace, SafetyPlaceOptions } from "../journal/safety/safety-place.ts";
import type { StreamJournal } from "../journal/stream-journal.ts";
import type { Choices } from "../plan/choices.ts";
import type { Elsewhere } from "../plan/external-copies.ts";
import type { RestorePlan, RestoreTarget, StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { Addresses } from "../plan/stream-address.ts";
import type { SendOptions } from "../send/send-archive.ts";
import type { SwapSafety } from "../swap/swap-safety.ts";
import type { JobProgress } from "./job-meter.ts";
import type { LogOptions, RestoreLog } from "./restore-log.ts";
import type { StreamRestoreResult } from "./restore-result.ts";

/** What several calls share that belong to one restore. Their caller owns it. A job makes what is not given. */
export interface SharedByCalls {
  readonly lock?: StreamLock | undefined;
  readonly log?: RestoreLog | undefined;
  /** Lets the same run continue after a kill. */
  readonly journal?: StreamJournal | undefined;
  /** Where safety backups go that are directories. */
  readonly place?: SafetyPlace | undefined;
  /** Where a merge keeps what it deletes. Default: the repository, or else `place`. */
  readonly mergeSafety?: SwapSafety | undefined;
  /**
   * Origins that are restored already, with their last sequences, so that copies continue there. An origin in another
   * account or domain has the name that `originInHeaders` gives it.
   */
  readonly restored?: Map<string, number> | undefined;
  /** What a restore of a whole site knows of other accounts and domains. */
  readonly elsewhere?: Elsewhere | undefined;
  /** The state of the account, if it was read a moment ago. */
  readonly target?: RestoreTarget | undefined;
  /** Streams that restores have deleted and not restored yet. Default: only the notes next to the safety backups. */
  readonly pending?: PendingRestores | undefined;
}

/**
 * What has chosen the account of the connection. `flag`: the operator or the calling program has named it for this
 * restore. `variable`: the environment, which may have been set for other work. `default`: anything else.
 */
export type AccountChoice = "flag" | "variable" | "default";

export interface RunOptions
  extends Context,
    LogOptions,
    Pick<SafetyPlaceOptions, "from">,
    Pick<SendOptions, "chunkSize" | "inFlight"> {
  readonly choices: Choices;
  readonly shared?: SharedByCalls | undefined;
  /** The repository that the backups are from. Its `target` gets the record, safety snapshots and the notes of a merge. */
  readonly repository?: Repository | undefined;
  /** Decides whether a backup may go into another account than its own. Default: "default". */
  readonly accountChoice?: AccountChoice | undefined;
  /** Used to reach mirrors and sources in other accounts and domains, unless `shared.elsewhere` has them. */
  readonly logins?: (() => Promise<Logins>) | undefined;
  readonly tool: string;
  /** Called once, before any stream is planned. */
  readonly onTargets?: ((targets: readonly Addresses[]) => void) | undefined;
  /** Streams with a higher priority are back before the others begin. Default: 0 for all. */
  readonly priority?: ((source: BackupSource) => number) | undefined;
  /** A merge asks this once, with the plans of all streams that it would change. Default: it goes on. */
  readonly agree?: ((plans: readonly RestorePlan[]) => Promise<boolean>) | undefined;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
  readonly onProgress?: ((progress: JobProgress) => void) | undefined;
  /** Called with the result of each stream as soon as it is known. */
  readonly onResult?: (result: StreamRestoreResult) => void;
}

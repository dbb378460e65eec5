import type { Repository } from "../../repository/repository.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { Context } from "../../system/context.ts";
import type { PendingRestores } from "../journal/pending/pending-restores.ts";
import type { SafetyPlace, SafetyPlaceOptions } from "../journal/safety/safety-place.ts";
import type { StreamJournal } from "../journal/stream-journal.ts";
import type { KeysOptions } from "../merge/keys/prepare-keys.ts";
import type { Elsewhere } from "../plan/elsewhere.ts";
import type { RestoreOptions, RestorePlan, RestoreTarget, StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { SendOptions } from "../send/send-archive.ts";
import type { SwapSafety } from "../swap/swap-safety.ts";
import type { JobProgress } from "./job-meter.ts";
import type { LogOptions, RestoreLog } from "./restore-log.ts";
import type { StreamRestoreResult } from "./restore-result.ts";

export interface RunOptions
  extends RestoreOptions,
    Context,
    LogOptions,
    SafetyPlaceOptions,
    Pick<SendOptions, "chunkSize" | "inFlight"> {
  /** Only make the plans. An archive on disk is verified too. */
  readonly dryRun?: boolean | undefined;
  /** How many streams are restored at once. Default: eight small ones, or two large ones. A replacement runs alone. */
  readonly parallel?: number | undefined;
  /** Streams with a higher priority are back before the others begin. Default: 0 for all. */
  readonly priority?: ((source: BackupSource) => number) | undefined;
  /** Lets the same run continue after a kill. */
  readonly journal?: StreamJournal | undefined;
  /** One shared place for safety backups, for several calls that belong to one restore. */
  readonly safety?: SafetyPlace | undefined;
  /**
   * Origins that are restored already, with their last sequences, so that copies continue there.
   * Several calls that belong to one restore share one map. An origin in another account or domain has the name that
   * `originInHeaders` gives it. Default: a new map.
   */
  readonly restored?: Map<string, number> | undefined;
  /** What a restore of a whole site knows of other accounts and domains. */
  readonly elsewhere?: Elsewhere | undefined;
  /** The state of the account, if it was read a moment ago. Default: read it now. */
  readonly target?: RestoreTarget | undefined;
  /** Streams that restores have deleted and not restored yet. Default: only the notes next to the safety backups. */
  readonly pending?: PendingRestores | undefined;
  /** The repository that the backups are from. Its `target` gets the record, safety snapshots and the notes of a merge. */
  readonly repository?: Repository | undefined;
  /** A replacement takes its safety backup as a held snapshot in `repository`. Default: only if it can write no directory. */
  readonly safetySnapshot?: boolean | undefined;
  /** Where a merge keeps what it deletes. Default: the repository, or else the place for safety backups. */
  readonly mergeSafety?: SwapSafety | undefined;
  /** A merge: messages of a work queue or an interest stream come back although its consumers may have had them all. */
  readonly evenIfConsumed?: boolean | undefined;
  /** One log for several calls that belong to one restore. The caller disposes it. */
  readonly sharedLog?: RestoreLog | undefined;
  /** A merge that finds nothing to bring back is recorded too, so that the loss ends. */
  readonly endsLoss?: boolean | undefined;
  /** A merge of one bucket: the moment that a live one goes back to, and patterns of the keys or objects that are meant. */
  readonly bucket?: Pick<KeysOptions, "to" | "keys"> | undefined;
  /** A merge asks this once, with the plans of all streams that it would change. Default: it goes on. */
  readonly agree?: ((plans: readonly RestorePlan[]) => Promise<boolean>) | undefined;
  readonly tool: string;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
  readonly onProgress?: ((progress: JobProgress) => void) | undefined;
  /** Called with the result of each stream as soon as it is known. */
  readonly onResult?: (result: StreamRestoreResult) => void;
}

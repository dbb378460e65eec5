import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { ConsumerMoves } from "../../repository/restores/consumer-move.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { History } from "../../source/merge/history.ts";
import type { Merge } from "../../source/merge/merge-histories.ts";
import type { Context } from "../../system/context.ts";
import type { SwapJournal, UnfinishedMerge } from "../journal/swap-journal.ts";
import type { Elsewhere } from "../plan/external-copies.ts";
import type { Remark } from "../plan/remarks.ts";
import type { RestoreOptions } from "../plan/restore-plan.ts";
import type { EarlierAppends } from "./append/earlier-appends.ts";
import type { PlannedMoves } from "./consumers/read-moves.ts";
import type { ConsumerNote } from "./consumers/unverified-consumers.ts";
import type { MergeSituation } from "./decide-merge.ts";
import type { LiveHistory } from "./live-history.ts";
import type { MergeSteps } from "./merge-steps.ts";
import type { Relatives } from "./relatives.ts";

export interface PlanMergeOptions extends RestoreOptions, Context {
  readonly journal: SwapJournal;
  readonly appends: EarlierAppends;
  readonly elsewhere?: Elsewhere | undefined;
}

/** One stream to merge, as far as the run knows it before reading the stream. */
export interface MergeOrder {
  /** Only the name, the mirror and the sources are reliable. */
  readonly config: StreamConfig;
  /** The backups that were chosen for this run, oldest first. */
  readonly sources: readonly BackupSource[];
  readonly unfinished: UnfinishedMerge | undefined;
  /** The configuration in this run's previous plan, if the stream is planned again. */
  readonly plannedConfig?: StreamConfig | undefined;
  /** The consumer moves in that plan. The consumers may no longer show why they had to move. */
  readonly plannedMoves?: ConsumerMoves | undefined;
  readonly relatives: Relatives;
  /** The operator has asked for a swap, whatever jobs workers hold. */
  readonly acceptsLateAcks?: boolean | undefined;
}

/** What the server, the backups and the journal say about one merge. */
export interface MergeFacts {
  readonly situation: MergeSituation;
  readonly backups: readonly BackupSource[];
  /** The backups and the streams that an interrupted merge has saved, as they were opened, oldest first. */
  readonly inputs: readonly History[];
  readonly live: LiveHistory | undefined;
  /** The live stream, renumbered if its origin will be. Empty if there is no live stream. */
  readonly newer: History;
  /** Everything that the backups have and `newer` lacks. */
  readonly difference: Merge;
  readonly moved: PlannedMoves | undefined;
  /** For the result. Their commands apply only once the merge has finished. */
  readonly notes: readonly ConsumerNote[];
  /** The stream's configuration before any flag changes it. */
  readonly currentConfig: StreamConfig;
  /** The same with the flags that decide how many messages fit. */
  readonly config: StreamConfig;
  readonly steps: Pick<
    MergeSteps,
    | "renumbering"
    | "taken"
    | "warnings"
    | "isSettled"
    | "secondCopies"
    | "firstCreated"
    | "endBeforeLoss"
    | "endBeforeMirrorGap"
    | "omitted"
    | "isByContent"
  >;
  /** The stream is restored by publishing, which gives its messages new timestamps. */
  readonly isPublished: boolean;
  /** Gaps in the live sequences are messages in no backup. Not so after a partial restore, or for an earlier backup. */
  readonly canCountUnsaved: boolean;
  /** An earlier restore has left out the missing messages, so no client has deleted them. */
  readonly isPartlyRestored: boolean;
  /** An earlier append has left its journal on the server. */
  readonly hasReceipts: boolean;
  /** That append was interrupted. */
  readonly isAppendBegun: boolean;
  /** The safety backup will have the timers of the live consumers' pending messages. */
  readonly savesTimers: boolean;
  /** For a mirror. It is read after the mirror, so one that only keeps up is never ahead of it. */
  readonly originLastSequence?: number | undefined;
  /** The merge that an earlier run left unfinished. Undefined if this run has deleted the stream itself. */
  readonly interrupted: UnfinishedMerge | undefined;
  /** How a swap would affect workers and controllers. */
  readonly warnings: { readonly workers: readonly Remark[]; readonly controllers: readonly string[] };
  /** Milliseconds since 1970. */
  readonly now: number;
  /** The server's clock minus this host's, in ms. */
  readonly skewMs: number;
}

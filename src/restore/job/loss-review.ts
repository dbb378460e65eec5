import type { ComparedBackup } from "../../repository/restores/restore-records.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { Absences } from "../../source/compare/count-messages.ts";
import type { LossReport } from "../plan/loss-report.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";

/** A stream that a job has restored, or has left as it is. */
export interface EndedStream {
  readonly plan: RestorePlan;
  /** Oldest first. */
  readonly sources: readonly BackupSource[];
  /** How many messages, keys or objects came back. */
  readonly returned: number;
  /** Of a merge: what the stream lacks of the sources, by comparison. Undefined: that has failed. */
  readonly absent?: Absences | undefined;
  /** Some keys or objects could not be written. */
  readonly hasFailures?: boolean | undefined;
  /** Of a creation or a replacement, also of one that the killed run before this one has finished. */
  readonly done?: Pick<ExecutedRestore, "safety" | "safetySnapshot"> | undefined;
  /** The id of the safety snapshot that a merge has taken. */
  readonly mergeSnapshot?: string | undefined;
  /** An interrupted merge has saved the original stream only into a directory, so its losses are unknown. */
  readonly isLossConcealed?: boolean | undefined;
  /** This run finishes an interrupted replacement, which has already saved the stream and may have deleted it. */
  readonly resumesReplacement?: boolean | undefined;
}

export interface ReviewedStream {
  /** Undefined for a restore under another name, unless the stream of that name has lost messages. */
  readonly report: LossReport | undefined;
  readonly compared: readonly ComparedBackup[];
  /** The sources still have data that the operator wanted, so they must not be recorded as restored in full. */
  readonly isIncomplete?: boolean | undefined;
  /** Set if the backups are another stream's, and the target has losses of its own. */
  readonly comparedInTarget?: readonly ComparedBackup[] | undefined;
}

/** Compares the server with the last backups before a stream's losses. No method throws. */
export interface LossReview {
  /** Saves the evidence of a queue's purge. Call it before a reset, or a swap without a safety snapshot. */
  beforeCountersChange(plan: RestorePlan): Promise<void>;
  /** `isRecorded`: the repository gets the result. */
  of(ended: EndedStream, isRecorded: boolean): Promise<ReviewedStream>;
}

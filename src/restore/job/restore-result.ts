import { asRelightError, isRelightError, RelightError } from "../../errors.ts";
import type { SavedPlace } from "../journal/safety/saved-stream.ts";
import { failedReport, joinReports, type LossReport } from "../plan/loss-report.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";

export type StreamRestoreResult = StreamOutcome & {
  /**
   * Set in the results that a job returns, for a stream that it has restored or left as it is. A dry run and a restore
   * under another name have none.
   */
  readonly lossReport?: LossReport | undefined;
};

type StreamOutcome =
  | {
      readonly stream: string;
      readonly status: "restored";
      readonly plan: RestorePlan;
      readonly done: ExecutedRestore;
      /** Where an interrupted replacement saved the stream. `done` names only what that run left behind. */
      readonly original?: SavedPlace | undefined;
    }
  /** `isEarlier`: the run that this one continues has restored it. */
  | { readonly stream: string; readonly status: "skipped"; readonly plan: RestorePlan; readonly isEarlier?: boolean }
  /** `isVerified`: all messages were read. */
  | { readonly stream: string; readonly status: "planned"; readonly plan: RestorePlan; readonly isVerified: boolean }
  | {
      readonly stream: string;
      readonly status: "failed" | "refused";
      readonly plan?: RestorePlan | undefined;
      /** What was written into a bucket, where some keys were left alone. */
      readonly done?: ExecutedRestore | undefined;
      readonly error: RelightError;
    };

export function toRestoreError(error: unknown, signal: AbortSignal | undefined): RelightError {
  if (signal?.aborted && !isRelightError(error)) {
    return new RelightError("CANCELLED", "the restore was cancelled", { cause: error });
  }
  return asRelightError(error);
}

/** Whether something around a restored stream is known to be wrong. Pure. */
export const hasFaults = (result: StreamRestoreResult): boolean =>
  result.status === "restored" && (result.done.outcome.faults?.length ?? 0) > 0;

/** The report of all streams. Undefined if no stream has one, as after a dry run or when all have failed. Pure. */
export function lossReportOf(results: readonly StreamRestoreResult[]): LossReport | undefined {
  if (results.every(({ lossReport }) => !lossReport)) return undefined;
  return joinReports(results.flatMap((one) => one.lossReport ?? ("error" in one ? failedReport(one.stream) : [])));
}

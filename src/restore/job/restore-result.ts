import { asRelightError, isRelightError, RelightError } from "../../errors.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";

export type StreamRestoreResult =
  | { readonly stream: string; readonly status: "restored"; readonly plan: RestorePlan; readonly done: ExecutedRestore }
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

export function known(error: unknown, signal: AbortSignal | undefined): RelightError {
  if (signal?.aborted && !isRelightError(error)) {
    return new RelightError("CANCELLED", "the restore was cancelled", { cause: error });
  }
  return asRelightError(error);
}

/** Whether something around a restored stream is known to be wrong. Pure. */
export const hasFaults = (result: StreamRestoreResult): boolean =>
  result.status === "restored" && (result.done.outcome.faults?.length ?? 0) > 0;

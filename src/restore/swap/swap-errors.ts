import { asRelightError, isRelightError, RelightError, type RelightErrorOptions } from "../../errors.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import { isDiskFull } from "../send/full-disk.ts";
import type { SetbackCause } from "./swap-facts.ts";

export const againHint = "Rerun the command to resume.";

/** The error, followed by what has become of the stream. */
export function withOutcome(thrown: unknown, outcome: string, options: RelightErrorOptions = {}): RelightError {
  const error = isAbort(thrown) ? new RelightError("CANCELLED", "the restore was cancelled") : asRelightError(thrown);
  return new RelightError(error.code, `${error.message}; ${outcome}`, {
    cause: thrown,
    context: { ...error.context, ...options.context },
    hint: options.hint ?? error.hint,
  });
}

const isAbort = (error: unknown): boolean => error instanceof Error && error.name === "AbortError";

/** What an error means for the next try. Pure. */
export function causeOf(error: unknown): SetbackCause {
  if (isAbort(error) || isRelightError(error, "CANCELLED")) return "cancelled";
  const { code, context } = asRelightError(error);
  if (context.isCollision) return "dangerous";
  if (context.overtaken || context.areConsumersIgnored) return "consumers";
  if (context.isScaleUp === true) return "no-scale";
  if (code === "STREAM_EXISTS" || code === "SOURCE_CHANGED" || code === "STREAM_NOT_FOUND") return "contested";
  if (context.isMisplaced === true) return "misplaced";
  if (context.noReceiver === true) return "no-receiver";
  return code === "TIMEOUT" || context.errCode === ApiErrorCode.noQuorumOrUnavailable ? "timeout" : "failure";
}

const capacityCodes: readonly unknown[] = [
  ApiErrorCode.storageExceeded,
  ApiErrorCode.memoryExceeded,
  ApiErrorCode.accountResourcesExceeded,
  ApiErrorCode.insufficientResources,
];

/** Whether the server may have failed because it does not understand the archive. Pure. */
export function mayBeFormatError(error: unknown): boolean {
  if (!isRelightError(error, "RESTORE_FAILED", "RESTORE_MISMATCH") || causeOf(error) !== "failure") return false;
  const { subject, errCode, left } = error.context;
  // Only the error of an API request has a subject, and those requests carry no archive.
  const isRequestError = subject !== undefined;
  return !isRequestError && left === undefined && !capacityCodes.includes(errCode) && !isDiskFull(error);
}

/** Whether the request to restore this stream got no answer. */
export const isUnanswered = (error: unknown, stream: string): boolean =>
  isRelightError(error, "TIMEOUT") && String(error.context.subject).endsWith(`.RESTORE.${stream}`);

export const outdatedSwapError = (stream: string): RelightError =>
  new RelightError("PLAN_OUTDATED", `stream "${stream}" was deleted or modified after the plan was created`, {
    context: { stream },
    hint: "Rerun the command to create a new plan.",
  });

export const nameTaken = (stream: string): RelightError =>
  new RelightError("STREAM_EXISTS", `stream "${stream}" already exists`, { context: { stream } });

export const createdWithoutFiles = (stream: string): RelightError =>
  new RelightError(
    "SOURCE_CHANGED",
    `another client created "${stream}" during the restore. The new stream may have no files on disk and may lose incoming messages. The original messages are in the safety backup`,
    {
      context: { stream, isCollision: true },
      hint: "Pause the client that creates the stream, restart the server, then rerun the command.",
    },
  );

export const stillChanging = (stream: string, isBlocked = true): RelightError =>
  isBlocked
    ? new RelightError("SOURCE_CHANGED", `stream "${stream}" changed while publishes were blocked`, {
        context: { stream },
        hint: "A controller may be reverting the stream configuration. Pause the controller, then retry.",
      })
    : new RelightError("SOURCE_CHANGED", `stream "${stream}" is receiving messages, and publishes cannot be blocked`, {
        context: { stream },
        hint: "Stop the publishers or allow this user to update the stream, then retry.",
      });

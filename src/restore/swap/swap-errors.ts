import { asRelightError, isRelightError, RelightError, type RelightErrorOptions } from "../../errors.ts";
import type { SetbackCause } from "./swap-facts.ts";

export const againHint = "Run the same command again: it goes on from there.";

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
  if (context.overtaken) return "consumers";
  if (context.isScaleUp === true) return "no-scale";
  if (code === "STREAM_EXISTS" || code === "SOURCE_CHANGED" || code === "STREAM_NOT_FOUND") return "contested";
  if (context.isMisplaced === true) return "misplaced";
  if (context.noReceiver === true) return "no-receiver";
  return code === "TIMEOUT" ? "timeout" : "failure";
}

/** Whether the request to restore this stream got no answer. */
export const isUnanswered = (error: unknown, stream: string): boolean =>
  isRelightError(error, "TIMEOUT") && String(error.context.subject).endsWith(`.RESTORE.${stream}`);

export const planOutdated = (stream: string): RelightError =>
  new RelightError("PLAN_OUTDATED", `"${stream}" was deleted or changed since the plan was made`, {
    context: { stream },
    hint: "Run the command again for a new plan.",
  });

export const nameTaken = (stream: string): RelightError =>
  new RelightError("STREAM_EXISTS", `Stream "${stream}" already exists`, { context: { stream } });

export const createdWithoutFiles = (stream: string): RelightError =>
  new RelightError(
    "SOURCE_CHANGED",
    `another program created "${stream}" during its restore. The new stream may have no files, and lose what it receives. The old messages are in the safety backup`,
    {
      context: { stream, isCollision: true },
      hint: "Pause that program, restart the server, and run the same command again.",
    },
  );

export const stillChanging = (stream: string, isBlocked = true): RelightError =>
  isBlocked
    ? new RelightError("SOURCE_CHANGED", `"${stream}" changed although its publishers were blocked`, {
        context: { stream },
        hint: "A controller may set its configuration back. Pause that for a moment, then run the command again.",
      })
    : new RelightError("SOURCE_CHANGED", `"${stream}" is being written to, and its publishers cannot be blocked`, {
        context: { stream },
        hint: "Stop the publishers, or allow this user to update the stream. Then run the command again.",
      });

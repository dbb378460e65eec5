import { asRelightError, isRelightError, RelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { asideStage, withoutAside } from "../../jetstream/aside.ts";
import { comparedStream, differingFields } from "../../jetstream/compared-config.ts";
import { restoreLeftover } from "../../jetstream/restore-leftovers.ts";

export const againHint = "Run the same command again: it goes on from there.";

/** The error, followed by what has become of the stream. */
export function told(thrown: unknown, state: string, hint?: string): RelightError {
  const isAbort = thrown instanceof Error && thrown.name === "AbortError";
  const error = isAbort ? new RelightError("CANCELLED", "the merge was cancelled") : asRelightError(thrown);
  return new RelightError(error.code, `${error.message}; ${state}`, {
    cause: thrown,
    context: error.context,
    hint: hint ?? error.hint,
  });
}

/** Whether a restore has made the stream, and no publisher has reached it. */
export const isUnopened = (config: StreamConfig): boolean =>
  asideStage(config) === "restored" || restoreLeftover(config) !== undefined;

/** Whether it is still the stream that the plan has seen. */
export const isAsPlanned = (now: StreamInfo, then: StreamInfo | undefined): boolean =>
  now.created === then?.created &&
  now.state.last_seq >= then.state.last_seq &&
  differingFields(comparedStream(withoutAside(now.config)), comparedStream(withoutAside(then.config))).length === 0;

/** Whether the request to restore this stream got no answer. */
export const isUnanswered = (error: unknown, stream: string): boolean =>
  isRelightError(error, "TIMEOUT") && String(error.context.subject).endsWith(`.RESTORE.${stream}`);

export const planOutdated = (stream: string): RelightError =>
  new RelightError("PLAN_OUTDATED", `"${stream}" was deleted or changed since the plan was made`, {
    context: { stream },
    hint: "Run the command again for a new plan.",
  });

import { hintOf } from "../../../errors.ts";
import { hintText } from "../../../hints/hint.ts";
import type { StreamRestoreResult } from "../../../restore/job/restore-result.ts";

/**
 * Separates the plans of a dry run from the permissions that the agent lacks for them. The agent usually connects as the
 * backup user, and the page must still show the plan and its command, which another user can run. Pure.
 */
export function withoutDenials(dryRun: readonly StreamRestoreResult[]): {
  readonly results: readonly StreamRestoreResult[];
  /** Set if the agent cannot carry out the plan. */
  readonly warning: string | undefined;
} {
  let warning: string | undefined;
  const results = dryRun.map((result): StreamRestoreResult => {
    if (result.status !== "failed" || !result.plan || result.error.code !== "PERMISSION_DENIED") return result;
    const { stream, plan, error } = result;
    warning ??= `The agent's NATS user cannot make this change (${error.message}). ${hintText(hintOf(error))}`;
    return { stream, status: "planned", plan, isVerified: false };
  });
  return { results, warning };
}

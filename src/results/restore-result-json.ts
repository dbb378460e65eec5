import type { RelightError } from "../errors.ts";
import type { StreamRestoreResult } from "../restore/restore-streams.ts";
import type { ConfigurationRestoreResult } from "../restore/update/restore-configuration.ts";
import type { UpdateResult } from "../restore/update/update-streams.ts";
import { errorJson } from "./error-json.ts";

/** A stream that was restored, or why it was not. */
export function restoreResultJson(result: StreamRestoreResult): object {
  const base = { stream: result.stream, status: result.status, plan: result.plan };
  if (result.status === "restored") {
    const { info, outcome, seconds, safety } = result.done;
    const { notes, consumers } = outcome;
    return { ...base, seconds, info, notes, consumers, safety };
  }
  return "error" in result ? { ...base, error: errorJson(result.error) } : base;
}

/** A stream whose configuration was restored or updated. */
export function configurationResultJson(result: ConfigurationRestoreResult | UpdateResult): object {
  return { ...result, error: result.error && errorJson(result.error) };
}

/** A backup in an account's directory that cannot be read. */
export function unreadableBackupJson(failure: { readonly path: string; readonly error: RelightError }): object {
  return { path: failure.path, status: "failed", error: errorJson(failure.error) };
}

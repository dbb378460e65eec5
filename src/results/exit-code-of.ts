import type { FailedAccount } from "../backup/repository/named-accounts.ts";
import { ExitCode, type RelightError } from "../errors.ts";
import type { Unexpected } from "../repository/snapshots/snapshot.ts";

/**
 * The exit code for `total` streams: 0 when all succeeded, 3 when some did, the first error's own code when none did.
 */
export function exitCodeOf(errors: readonly RelightError[], total: number): ExitCode {
  const [first] = errors;
  if (!first) return ExitCode.ok;
  if (errors.some((error) => error.code === "CANCELLED")) return ExitCode.cancelled;
  return errors.length === total ? first.exitCode : ExitCode.incomplete;
}

interface BackupRun {
  readonly results: readonly (
    | { readonly status: "stored" | "planned" }
    | { readonly status: "failed"; readonly error: RelightError }
  )[];
  readonly failedAccounts: readonly FailedAccount[];
  readonly unexpected: readonly Unexpected[];
  /** An earlier loss counts like one that this run has found. */
  readonly hasLoss?: boolean;
  /** A backup of all accounts has their JWTs, even if every stream has failed. */
  readonly isSite?: boolean | undefined;
}

/** The same for a backup into a repository, and 16 if all succeeded and a stream is not what it was. */
export function exitCodeOfRun({ results, failedAccounts, unexpected, hasLoss, isSite }: BackupRun): ExitCode {
  const errors = [...failedAccounts.map(({ error }) => error), ...resultErrors(results)];
  const code = exitCodeOf(errors, results.length + failedAccounts.length + (isSite ? 1 : 0));
  if (code !== ExitCode.ok) return code;
  const isIncomplete = (one: Unexpected): boolean => one.code === "incomplete" || one.code === "consumers-missing";
  const isDivergence = (one: Unexpected): boolean => !isIncomplete(one) && !["failed", "restarted"].includes(one.code);
  if (hasLoss || unexpected.some(isDivergence)) return ExitCode.diverged;
  return unexpected.some(isIncomplete) ? ExitCode.incomplete : code;
}

/** The errors of the parts that failed. */
export const resultErrors = (
  results: readonly { readonly status: string; readonly error?: RelightError }[],
): readonly RelightError[] => results.flatMap(({ status, error }) => (status === "failed" && error ? [error] : []));

import { ignoring, RelightError } from "../errors.ts";
import { hintWith } from "../hints/hint.ts";
import { suggested } from "../hints/shell-command.ts";
import type { FailedRequest } from "../maintenance/verify/plan-fallback.ts";
import type { Repository } from "../repository/repository.ts";
import { isDamage } from "../repository/snapshots/latest-entries.ts";
import type { StreamRestoreResult } from "../restore/job/restore-result.ts";
import { typedWords } from "./options/restore-command.ts";
import {
  type FallbackStep,
  type FallbackWords,
  fallbackHint,
  fallbackSteps,
  type WithFallback,
} from "./output/fallback-report.ts";
import { printWarning } from "./output/print-text.ts";

/** The streams that have failed because of damage. */
export const damagedStreams = (results: readonly StreamRestoreResult[]): readonly string[] =>
  results.flatMap((result) => ("error" in result && isDamage(result.error) ? result.stream : []));

interface Attempt<Result> {
  readonly repository: Repository;
  readonly request: FailedRequest;
  readonly signal: AbortSignal;
  /** The streams that have failed because of damage, as "ORDERS" or "APP/ORDERS". */
  readonly damagedIn: (result: Result) => readonly string[];
  readonly command?: FallbackWords["command"];
  readonly firstCommand?: FallbackWords["firstCommand"];
}

/** These choose the backups or the streams, which the suggested command does by itself, or only shape the output. */
const notRepeated = [
  "at",
  "lost",
  "exclude",
  "shard",
  "restoreId",
  "waitForShards",
  "first",
  "salvage",
  "json",
  "progress",
];

/** The typed flags, for the same command with another backup. */
export const repeatedFlags = (): readonly string[] => typedWords(notRepeated);

/**
 * Runs a restore or an undo. If it fails because of damage, its result or its error names the newest intact backups.
 * Nothing is restored from those: the operator has to choose an older state. A missing snapshot only causes a warning.
 */
export async function withFallback<Result>(
  attempt: Attempt<Result>,
  run: () => Promise<Result>,
): Promise<Result & WithFallback> {
  const { request, damagedIn } = attempt;
  const missingSnapshots = await warnOfMissingSnapshots(attempt);
  const result = await run().catch(async (error: unknown) => {
    const steps = isDamage(error) ? await findSteps(attempt, request) : [];
    throw isDamage(error) && steps.length > 0 ? withSteps(error, steps) : error;
  });
  const failed = damagedIn(result);
  const fallback = failed.length > 0 ? await findSteps(attempt, { ...request, failed }) : undefined;
  return { ...result, fallback, missingSnapshots };
}

async function warnOfMissingSnapshots({
  repository,
  request,
}: Pick<Attempt<unknown>, "repository" | "request">): Promise<readonly string[]> {
  const { findMissingBackups, missingBackupsText } = await import("../restore/choose/missing-backups.ts");
  const ids = await findMissingBackups(repository, request);
  if (ids.length > 0) printWarning(`${missingBackupsText(ids)}\n`);
  return ids;
}

/** A search that fails must not hide the error that led to it. */
async function findSteps(
  { repository, signal, command, firstCommand }: Omit<Attempt<unknown>, "damagedIn">,
  request: FailedRequest,
): Promise<readonly FallbackStep[]> {
  const { planFallback } = await import("../maintenance/verify/plan-fallback.ts");
  const fallbacks = await planFallback(repository, request, { signal }).catch((error: unknown) =>
    signal.aborted ? undefined : ignoring()(error),
  );
  const mode = request.purpose === "undo" ? suggested`--if-exists merge`.words : [];
  return fallbackSteps(fallbacks ?? [], { flags: [...mode, ...repeatedFlags()], command, firstCommand });
}

function withSteps(error: RelightError, steps: readonly FallbackStep[]): RelightError {
  const hint = hintWith`${fallbackHint(steps)}To list all damage, run: ${suggested`relight verify`}`;
  return new RelightError(error.code, error.message, { context: error.context, cause: error, hint });
}

import { ExitCode } from "../errors.ts";
import { withCure } from "../hints/released-field.ts";
import type { SiteComparison } from "../restore/site/compare-site.ts";
import { isComplete, type RestoredSite, siteErrors } from "../restore/site/restored-site.ts";
import type { PlannedAccount, PlannedStream, Remainder, SitePlan } from "../restore/site/site-plan.ts";
import type { SiteStreamResult } from "../restore/site/site-run.ts";
import { type ErrorJson, errorJson, type Result } from "./error-json.ts";
import { exitCodeOf } from "./exit-code-of.ts";
import type { RefusalJson } from "./restore-plan-json.ts";

export type SiteResultJson = Result<
  Pick<
    SiteStreamResult,
    "key" | "account" | "stream" | "name" | "target" | "source" | "status" | "messages" | "notes"
  > & {
    readonly error?: ErrorJson | undefined;
    /** The held snapshot that has the stream as it was before a merge. */
    readonly safety_snapshot?: string | undefined;
  }
>;

/** The first line. Nothing has been changed yet. */
export interface SitePlanJson extends Omit<SitePlan, "accounts" | "streams"> {
  readonly type: "plan";
  /** In the order in which their JWTs are pushed: exporters first. */
  readonly accounts: readonly (Omit<PlannedAccount, "refusal"> & {
    /** Why its streams cannot be restored. */
    readonly refusal?: RefusalJson | undefined;
  })[];
  readonly streams: readonly (Omit<PlannedStream, "refusals"> & { readonly refusals: readonly RefusalJson[] })[];
}

export const sitePlanJson = (plan: SitePlan): SitePlanJson => ({
  type: "plan",
  ...plan,
  accounts: plan.accounts.map((account) => ({ ...account, refusal: account.refusal && withCure(account.refusal) })),
  streams: plan.streams.map((stream) => ({ ...stream, refusals: stream.refusals.map(withCure) })),
});

export interface RestoredSiteJson {
  readonly dry_run: boolean;
  /** False after a dry run, and if the site cannot hold it all. */
  readonly carried_out: boolean;
  /** The names of the accounts whose JWTs were pushed. */
  readonly pushed: readonly string[];
  /** The accounts that have the JWT of a backup now. It lets in the users that were revoked since. */
  readonly push_again: readonly string[];
  readonly failed_accounts: readonly { readonly name: string; readonly error: ErrorJson }[];
  readonly streams: readonly SiteResultJson[];
  /** Null if nothing was carried out, or the run was cancelled. */
  readonly comparison: SiteComparison | null;
  /** What is left for a person. */
  readonly remains: readonly Remainder[];
}

export function siteResultJson(result: SiteStreamResult): SiteResultJson {
  const { key, account, stream, name, target, source, status, messages, notes, error, safetySnapshot } = result;
  return {
    key,
    account,
    stream,
    name,
    target,
    source,
    status,
    messages,
    notes,
    error: error && errorJson(error),
    safety_snapshot: safetySnapshot,
  };
}

export function restoredSiteJson(restored: RestoredSite, dryRun: boolean): RestoredSiteJson {
  return {
    dry_run: dryRun,
    carried_out: restored.isCarriedOut,
    pushed: restored.pushed,
    push_again: restored.toPushAgain,
    failed_accounts: restored.failedAccounts.map(({ name, error }) => ({ name, error: errorJson(error) })),
    streams: restored.results.map(siteResultJson),
    comparison: restored.comparison ?? null,
    remains: restored.remainders,
  };
}

/** 1 if the site cannot hold it all, and 3 if a part is not back or differs. A dry run has the code that its plan promises. */
export function exitCodeOfSite(restored: RestoredSite, whatFits: boolean): ExitCode {
  const { plan, isCarriedOut, failedAccounts, results, comparison } = restored;
  if (isComplete(restored, whatFits)) return ExitCode.ok;
  if (!plan.fits && !whatFits) return ExitCode.failed;
  if (isCarriedOut && !comparison) return ExitCode.cancelled;
  return exitCodeOf(siteErrors(restored), failedAccounts.length + results.length) || ExitCode.incomplete;
}

import type { RelightError } from "../../errors.ts";
import type { LossReport } from "../plan/loss-report.ts";
import type { SiteComparison } from "./compare-site.ts";
import type { Remainder, SitePlan } from "./site-plan.ts";
import type { SiteStreamResult } from "./site-run.ts";

export interface RestoredSite {
  readonly plan: SitePlan;
  /** False after a dry run, and if the site cannot hold it all. Nothing was changed then. */
  readonly isCarriedOut: boolean;
  /** The names of the accounts whose JWTs were pushed. */
  readonly pushed: readonly string[];
  /** The names of the accounts that have the JWT of a backup now. It lets in the users that were revoked since. */
  readonly toPushAgain: readonly string[];
  /** Accounts that the site did not get. */
  readonly failedAccounts: readonly { readonly name: string; readonly error: RelightError }[];
  readonly results: readonly SiteStreamResult[];
  /** Undefined if the run was cancelled. */
  readonly comparison: SiteComparison | undefined;
  readonly remainders: readonly Remainder[];
  /** Undefined if nothing was carried out. */
  readonly lossReport?: LossReport | undefined;
}

export const siteErrors = ({ failedAccounts, results }: RestoredSite): RelightError[] =>
  [...failedAccounts, ...results].flatMap(({ error }) => error ?? []);

/** Whether all is back and has no difference, or after a dry run, whether the plan promises that. Pure. */
export function isComplete(restored: RestoredSite, whatFits: boolean): boolean {
  const { plan, isCarriedOut, comparison, remainders } = restored;
  if ((!plan.fits && !whatFits) || remainders.some(({ code }) => code === "lost")) return false;
  if (!isCarriedOut) return [...plan.accounts, ...plan.streams].every(({ action }) => action !== "refuse");
  const isUnharmed = !restored.results.some(({ hasFaults }) => hasFaults);
  return isUnharmed && comparison?.differences.length === 0 && siteErrors(restored).length === 0;
}

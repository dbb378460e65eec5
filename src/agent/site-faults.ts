import type { FailedAccount } from "../backup/repository/backup-to-repository.ts";
import { isRelightError, type RelightError } from "../errors.ts";
import type { SiteGap } from "../jetstream/accounts/site.ts";
import { type SiteFault, systemAccountFault as system, wholeSite } from "../maintenance/overview/site-facts.ts";
import { ageOf } from "../repository/snapshots/times.ts";

/** A restart or an election takes less time than this, and raises no alarm. */
export const lastingMs = 60_000;

export interface FoundFaults {
  readonly gaps: readonly SiteGap[];
  /** Why the system account could not be asked. */
  readonly failure: RelightError | undefined;
  readonly failed: readonly FailedAccount[];
  /** Accounts that were not in this backup. */
  readonly untried: readonly (string | null)[];
  /** The accounts and servers in `failed` that belong to offline leaf nodes. */
  readonly leafOutages?: readonly string[];
}

/** No server answers. That is no fault of a part, and has the alarm of a late backup. */
export const isOutage = (error: RelightError | undefined): boolean =>
  isRelightError(error, "CONNECT_FAILED", "CONNECTION_LOST", "TIMEOUT");

/** Waiting does not fix these. */
export const isAccessRefusal = (error: RelightError): boolean =>
  isRelightError(error, "NO_CREDENTIALS", "AUTH_FAILED", "CREDENTIALS_INVALID", "KEY_UNSUPPORTED", "PERMISSION_DENIED");

const hints = {
  refused:
    "Configure `signing_keys`, `credentials_command` or a NATS user for the account, or add the account to `exclude`. With auth callout, use a user that the callout maps to the account. Then run: relight agent --check",
  silent:
    "Check that the affected servers are running and connected to the other servers. Then run: relight agent --check",
  system: "Fix `system_creds` or `system_context` in the configuration file. Then run: relight agent --check",
};

/** The faults after a backup. One that was known before keeps its words and its time. Pure. */
export function nextFaults(before: readonly SiteFault[], found: FoundFaults, now: Date): readonly SiteFault[] {
  const { gaps, failure, failed, untried, leafOutages = [] } = found;
  const since = now.toISOString();
  const fault = (about: string, text: string, hint: string, more = {}): SiteFault => {
    const ofLeaf = leafOutages.includes(about) && { isLeafOutage: true as const };
    return { about, text, hint, since, isAccount: false, isLasting: false, ...ofLeaf, ...more };
  };
  if (failure && isOutage(failure)) {
    return before.some(({ about }) => about === system)
      ? before
      : [...before, fault(system, failure.message, hints.system)];
  }
  const all = [
    ...(failure ? [fault(system, failure.message, hints.system, { isLasting: isAccessRefusal(failure) })] : []),
    ...gaps.map(({ about, text }) => fault(about, text, hints.silent)),
    ...before.filter(({ about, isAccount }) => isAccount && untried.includes(about)),
    ...failed
      .filter(({ account }) => account !== wholeSite && !gaps.some(({ about }) => about === account))
      .map(({ account, error }) => {
        const isLasting = isAccessRefusal(error);
        // The message also lists the streams, which would keep the page from grouping accounts with one cause.
        const text = String(error.context.reason ?? error.message);
        return fault(account, text, isLasting ? hints.refused : hints.silent, { isAccount: true, isLasting });
      }),
  ];
  const known = new Map(before.map((one) => [one.about, one]));
  return [...new Map(all.map((one) => [one.about, one])).values()]
    .map((one) => {
      const old = known.get(one.about);
      if (old === undefined || (one.isLasting && !old.isLasting) || one.isLeafOutage !== old.isLeafOutage) return one;
      return { ...old, isLasting: old.isLasting || ageOf(old.since, now) >= lastingMs };
    })
    .sort((a, b) => (a.about < b.about ? -1 : 1));
}

import { RelightError } from "../errors.ts";
import { coveredAccounts, type SiteFacts, siteFactsOf } from "../maintenance/overview/site-facts.ts";
import { coverage } from "../repository/reports/targets.ts";
import { inParallel } from "../system/in-parallel.ts";
import { countText, foldByCause, shortNameList } from "../text/text.ts";
import { openSiteAccess } from "./agent-host.ts";
import type { AgentSettings } from "./configuration/settings.ts";
import { withIdentities } from "./named-targets.ts";
import { type Tried, tryAll } from "./try-receivers.ts";

export interface TriedSite {
  readonly tried: readonly Tried[];
  /** Undefined if the system account does not answer. */
  readonly site: SiteFacts | undefined;
}

/**
 * Asks the system account for all accounts, and opens each one that the agent would back up. Only those that fail get
 * a line of their own. Throws only if the signal is aborted.
 */
export async function trySite(settings: AgentSettings, signal: AbortSignal): Promise<TriedSite> {
  let site: SiteFacts | undefined;
  const failed: Tried[] = [];
  const fail = (what: string, { code, message, hint }: RelightError, own = hint): void => {
    const text = site?.names.inText(message) ?? message;
    failed.push({ what: site?.names.inText(what) ?? what, text, error: new RelightError(code, text, { hint: own }) });
  };
  const attempt = async (): Promise<string> => {
    await using access = await openSiteAccess(settings, signal);
    const survey = await access.survey(signal);
    site = siteFactsOf(survey);
    for (const { about, text } of survey.gaps) fail(about, new RelightError("TIMEOUT", text), "Check that it runs.");
    const targets = withIdentities(settings.targets, site);
    const isCovered = coverage(targets);
    const opened: string[] = [];
    let streams = 0;
    await inParallel(coveredAccounts(site, targets), 8, async (account) => {
      try {
        await using session = await access.open(account, { purpose: "backup", signal });
        const names = await session.api.streamNames();
        streams += names.filter((stream) => isCovered({ account, stream })).length;
        opened.push(access.names.nameOf(account));
      } catch (error) {
        signal.throwIfAborted();
        if (!(error instanceof RelightError)) throw error;
        fail(`account ${account}`, error, error.code === "NO_CREDENTIALS" ? noWayIn : error.hint);
      }
    });
    const seen = `sees ${countText(survey.servers.length, "server")} and ${countText(survey.accounts.length, "account")}`;
    if (opened.length === 0) return failed.length > 0 ? seen : `${seen}, and has nothing to back up`;
    return `${seen}; backs up ${countText(streams, "stream")} of ${shortNameList(opened.sort())}`;
  };
  const tried = await tryAll([["all accounts", attempt]], signal);
  failed.sort((a, b) => (a.what < b.what ? -1 : 1));
  const folded = foldByCause(failed, ({ text }) => text).map(({ fault, same }) =>
    same.length > 0 ? { ...fault, what: `${fault.what} and ${same.length} more` } : fault,
  );
  return { site, tried: [...tried, ...folded] };
}

const noWayIn = "Add `signing keys`, a `credentials command` or a user for it. Or list it under `exclude`.";

/** Undefined if the system account does not tell, which `--check` says in a line of its own. */
export async function lookAtSite(settings: AgentSettings, signal: AbortSignal): Promise<SiteFacts | undefined> {
  try {
    await using access = await openSiteAccess(settings, signal);
    return siteFactsOf(await access.survey(signal));
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof RelightError) return undefined;
    throw error;
  }
}

/** The end of a sentence about the accounts that an agent without `all accounts` would raise an alarm for. Pure. */
export function leftOutText(
  site: SiteFacts | undefined,
  targets: AgentSettings["targets"],
  reached: readonly { readonly account: string }[],
): string {
  const own = new Set(reached.map(({ account }) => account));
  if (site === undefined || own.has("")) return "";
  const names = coveredAccounts(site, targets).flatMap((one) => (own.has(one) ? [] : site.names.nameOf(one)));
  return names.length > 0 ? `; not backed up, which raises an alarm: ${shortNameList(names.sort())}` : "";
}

import { probeAsSystem } from "../cluster/observe/system-view.ts";
import { isKnown } from "../cluster/state/known.ts";
import { ignoring, RelightError } from "../errors.ts";
import { connectSite } from "../jetstream/accounts/connect-accounts.ts";
import { logInAsSystem } from "../jetstream/accounts/log-in.ts";
import type { Site } from "../jetstream/accounts/site.ts";
import { coveredAccounts, type SiteFacts, siteFactsOf } from "../maintenance/overview/site-facts.ts";
import { type Context, throwIfCancelled } from "../system/context.ts";
import { countText, shortNameList } from "../text/text.ts";
import { agentLogins } from "./agent-logins.ts";
import type { AgentSettings } from "./configuration/settings.ts";
import { resolveSite, type SiteSettings } from "./configuration/site.ts";

/** Says what the user of the system account sees. Throws what connecting throws, and PERMISSION_DENIED. */
export async function trySystem(context: Context, site: SiteSettings): Promise<string> {
  const connection = await logInAsSystem(context, { settings: resolveSite(site).system });
  try {
    const view = await probeAsSystem(connection, { signal: context.signal });
    if (isKnown(view)) return `found ${countText(view.servers.length, "server")}`;
    throw new RelightError("PERMISSION_DENIED", "cannot list servers: the user does not belong to the system account", {
      hint: "Specify a user of the account that is set as system_account in the NATS server configuration.",
    });
  } finally {
    await connection.close();
  }
}

/** Undefined if the system account does not tell, which {@link trySystem} reports. Throws CANCELLED. */
export async function lookAtSite(context: Context, settings: AgentSettings): Promise<SiteFacts | undefined> {
  const survey = await trySurvey(context, settings);
  return survey && siteFactsOf(survey);
}

/** The same, with all that the system account tells. */
export async function trySurvey(context: Context, settings: AgentSettings): Promise<Site | undefined> {
  try {
    await using access = await connectSite(context, agentLogins(settings, { asSite: true }));
    return await access.survey(context.signal);
  } catch (error) {
    throwIfCancelled(context);
    return ignoring()(error);
  }
}

/** The end of a sentence about the accounts that an agent without `all_accounts` would raise an alarm for. Pure. */
export function uncoveredAccountsText(
  site: SiteFacts | undefined,
  targets: AgentSettings["targets"],
  reached: readonly { readonly account: string }[],
): string {
  const own = new Set(reached.map(({ account }) => account));
  if (site === undefined || own.has("")) return "";
  const names = coveredAccounts(site, targets).flatMap((one) => (own.has(one) ? [] : site.names.nameOf(one)));
  return names.length > 0
    ? `; an alarm will be raised for accounts that are not backed up: ${shortNameList(names.sort())}`
    : "";
}

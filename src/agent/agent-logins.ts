import type { GivenUser, Logins } from "../jetstream/accounts/logins.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import { type AccountSettings, accountEnvironment } from "./configuration/accounts.ts";
import { type Connections, resolveSite } from "./configuration/site.ts";

/** Reads the user's context anew for each connection, as it may have changed. */
export const userOf = ({ label, connection }: AccountSettings): GivenUser => ({
  label,
  settings: () => resolveConnectionSettings({ ...connection, connectionName: "relight-agent" }, accountEnvironment()),
});

/**
 * What the agent's file says about getting into accounts. `asSite`: the system account lists them, also without `all
 * accounts`. Throws USAGE, CONTEXT_INVALID.
 */
export function agentLogins({ accounts, site }: Connections, { asSite = site?.allAccounts } = {}): Logins {
  const users = accounts.map(userOf);
  if (site === undefined) return { users };
  const { system, base } = resolveSite(site);
  const { signingKeys, credentialsCommand } = site;
  return { users, system, site: asSite ? { base, signingKeys, credentialsCommand } : undefined };
}

/** The system user of the configuration file, for `Logins.systemOnDemand`. */
export const configuredSystemLogin = ({ site }: Pick<Connections, "site">): Logins["systemOnDemand"] =>
  site && (() => resolveSite(site).system);

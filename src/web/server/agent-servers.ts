import { accountSettings, agentSiteArgs } from "../../agent/agent-hint-args.ts";
import { agentLogins, configuredSystemLogin, userOf } from "../../agent/agent-logins.ts";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import type { RepositoryView } from "../../agent/repository-view.ts";
import { openCluster } from "../../cluster/apply/open-cluster.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { openNamedAccount } from "../../jetstream/accounts/connect-accounts.ts";
import type { Servers } from "./changes/servers.ts";

/** The servers of an agent's configuration. */
export function agentServers(settings: AgentSettings, view: RepositoryView, tool: string): Servers {
  const { site } = settings;
  const clusterWords = [...agentSiteArgs(settings), ...(site?.allAccounts ? [Flag.allAccounts] : [])];
  return {
    tool,
    repositoryOptions: view.whereabouts(null).repository,
    openAccount: async (identity, signal) => {
      const found = accountSettings(settings, view.facts, identity);
      const logins = site?.allAccounts
        ? agentLogins(settings)
        : found && { users: [userOf(found)], systemOnDemand: configuredSystemLogin(settings) };
      if (logins) return await openNamedAccount({ signal }, logins, { identity, purpose: "restore" });
      throw new RelightError("USAGE", `the agent has no connection to account ${identity}`, {
        hint: "Add the account's NATS context to the configuration file.",
      });
    },
    logins: async () => agentLogins(settings),
    openCluster: async (signal) => {
      const purpose = settings.page.allow?.includes("recover") ? "recovery" : "backup";
      return await openCluster({ signal }, agentLogins(settings), { purpose });
    },
    connectionOptions: (to) => {
      if (to === "cluster") return clusterWords;
      return site?.allAccounts ? agentSiteArgs(settings) : view.whereabouts(to.account).connection;
    },
  };
}

import { openAccount, openCluster, openSiteAccess } from "../../agent/agent-host.ts";
import { accountSettings, siteWords } from "../../agent/agent-whereabouts.ts";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import type { RepositoryView } from "../../agent/repository-view.ts";
import { RelightError } from "../../errors.ts";
import type { Servers } from "./changes/servers.ts";

/** The servers of an agent's configuration. */
export function agentServers(settings: AgentSettings, view: RepositoryView, tool: string): Servers {
  const { accounts, site } = settings;
  const clusterWords = [...siteWords(settings), ...(site?.allAccounts ? ["--all-accounts"] : [])];
  return {
    tool,
    repositoryOptions: view.whereabouts(null).repository,
    openAccount: async (account, signal) => {
      if (site?.allAccounts) {
        await using access = await openSiteAccess(settings, signal);
        return await access.open(account, { purpose: "restore", signal });
      }
      const found = accountSettings(settings, view.facts, account);
      if (found) return await openAccount(found, signal);
      throw new RelightError("USAGE", `the agent has no connection to account ${account}`, {
        hint: "Name its context in the agent's configuration.",
      });
    },
    openCluster: async (signal) => {
      const cluster = await openCluster(
        settings,
        [],
        signal,
        settings.page.allow?.includes("recover") ? "recovery" : "backup",
      );
      const [first] = accounts;
      if (cluster.system || cluster.session || !first) return cluster;
      // No server was reached. Connecting once more gives the reason.
      const session = await openAccount(first, signal);
      const close = async (): Promise<void> => await session[Symbol.asyncDispose]();
      return { session, account: session.api, others: [], system: undefined, [Symbol.asyncDispose]: close };
    },
    connectionOptions: (to) => {
      if (to === "cluster") return clusterWords;
      return site?.allAccounts ? siteWords(settings) : view.whereabouts(to.account).connection;
    },
  };
}

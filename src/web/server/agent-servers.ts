import type { AgentSettings } from "../../agent/configuration/settings.ts";
import { openAccount } from "../../agent/open-account.ts";
import { openCluster } from "../../agent/open-cluster.ts";
import type { RepositoryView } from "../../agent/repository-view.ts";
import { RelightError } from "../../errors.ts";
import type { Servers } from "./changes/servers.ts";
import { connectionWords, optionWords } from "./option-words.ts";

/** The servers of an agent's configuration. */
export function agentServers(settings: AgentSettings, view: RepositoryView, tool: string): Servers {
  const { accounts, systemContext, repository } = settings;
  const find = (account: string): AgentSettings["accounts"][number] | undefined => {
    const known = view.facts.newest.targets?.content.accounts.find(({ name }) => name === account);
    return accounts.find(({ label }) => label === known?.label);
  };
  const clusterWords = (): readonly string[] => {
    const [first, ...others] = accounts.map(({ connection }) => connection);
    const further = others.map(({ context, creds }) => ({ accountContext: context || undefined, accountCreds: creds }));
    return [...connectionWords(first ?? {}), ...further.flatMap(optionWords), ...optionWords({ systemContext })];
  };
  return {
    tool,
    repositoryOptions: optionWords({ ...repository }),
    openAccount: async (account, signal) => {
      const found = find(account);
      if (found) return await openAccount(found, signal);
      throw new RelightError("USAGE", `the agent has no connection to account ${account}`, {
        hint: "Name its context in the agent's configuration.",
      });
    },
    openCluster: (signal) => openCluster(settings, [], signal),
    connectionOptions: (to) =>
      to === "cluster" ? clusterWords() : connectionWords(find(to.account)?.connection ?? {}),
  };
}

import { openAccount, openCluster } from "../../agent/agent-host.ts";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import type { RepositoryView } from "../../agent/repository-view.ts";
import { RelightError } from "../../errors.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import type { Servers } from "./changes/servers.ts";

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

type Values = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

/** Options as they are typed: { s3Endpoint: "https://..." } becomes --s3-endpoint https://... */
export function optionWords(values: Values): readonly string[] {
  return Object.entries(values).flatMap(([name, value]) => {
    const option = name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    if (value === undefined) return [];
    if (typeof value === "boolean") return [`--${value ? "" : "no-"}${option}`];
    return [value].flat().flatMap((one) => [`--${option}`, String(one)]);
  });
}

/** Those of a connection. A user without a password is a token, which is as secret. */
export const connectionWords = ({ user, ...flags }: ConnectionFlags): readonly string[] =>
  optionWords({ ...flags, ...(flags.password === undefined ? { token: user ?? flags.token } : { user }) });

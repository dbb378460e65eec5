import { Flag } from "../hints/flag.ts";
import { connectionWords, optionWords, repositoryWords, type Whereabouts } from "../hints/suggested-commands.ts";
import type { ConnectionFlags } from "../jetstream/connection/resolve-connection-settings.ts";
import type { RepositoryFacts } from "../maintenance/overview/facts.ts";
import { successorOf } from "../repository/losses/unreachable-accounts.ts";
import { storeFlagsOf } from "../repository/store/store-kinds.ts";
import type { AccountSettings } from "./configuration/accounts.ts";
import type { AgentSettings } from "./configuration/settings.ts";

type FileConnections = Pick<AgentSettings, "file" | "accounts" | "site">;

/** The settings of the account that has this name in the repository. Pure. */
export function accountSettings(
  { accounts }: AgentSettings,
  { newest }: RepositoryFacts,
  account: string | null,
): AccountSettings | undefined {
  const stored = newest.targets?.content.accounts ?? [];
  // The first alarm or undo may come before the agent has stored the name of its only account.
  if (account !== null && accounts.length === 1 && stored.every(({ name }) => name === null)) return accounts[0];
  const known = stored.find(({ name }) => name === account);
  return accounts.find(({ label }) => label === known?.label);
}

/** The flags that lead a command to the agent's repository, and to an account. Pure. */
export function agentWhereabouts(settings: AgentSettings, facts: RepositoryFacts, account: string | null): Whereabouts {
  const repository = placeWords(settings);
  const { site, file } = settings;
  if (site?.allAccounts)
    return { file, repository, connection: firstWords(settings), site: [Flag.allAccounts, ...furtherWords(settings)] };
  // The streams of an unreachable account are restored into its successor.
  const successor = successorOf(facts.streams, account);
  const ofSuccessor = successor === undefined ? undefined : accountSettings(settings, facts, successor);
  const { connection } = ofSuccessor ?? accountSettings(settings, facts, account) ?? {};
  // An alarm may come before the names of the accounts are stored. With the file, a command finds the user by itself.
  const isUserUnknown = account !== null && !connection && settings.accounts.length > 1;
  return { file, repository, connection: isUserUnknown ? [Flag.agentConfig, file] : wordsFor(settings, connection) };
}

/**
 * The connection and site flags of {@link agentWhereabouts}, if the file alone leads to the same account. Undefined if
 * it lists several users, because a flag then chooses among them. Pure.
 */
export function soleConnectionWords(settings: FileConnections): readonly string[] | undefined {
  if (settings.site?.allAccounts) return [...firstWords(settings), Flag.allAccounts, ...furtherWords(settings)];
  return settings.accounts.length === 1 ? firstWords(settings) : undefined;
}

function placeWords(settings: AgentSettings): readonly string[] {
  // The password command may hold the password, and alarms go to others.
  const { repository, passwordFile, identity } = settings.repository;
  return repositoryWords({ repository, ...storeFlagsOf(settings.repository), passwordFile, identity });
}

/** The flags that lead `relight cluster` to the agent's repository and to all its accounts. Pure. */
export function agentClusterArgs(settings: AgentSettings): readonly string[] {
  return [
    ...(settings.site?.allAccounts ? [Flag.allAccounts] : []),
    ...placeWords(settings),
    ...agentSiteArgs(settings),
  ];
}

/** The flags of `relight cluster verify` for one account. The repair steps repeat them, so they omit other accounts. Pure. */
export function agentAccountArgs(settings: AgentSettings, facts: RepositoryFacts, account: string): readonly string[] {
  if (settings.site?.allAccounts) return [Flag.allAccounts, ...agentSiteArgs(settings)];
  const { connection } = accountSettings(settings, facts, account) ?? {};
  if (connection === undefined) return agentSiteArgs(settings);
  return [...wordsFor(settings, connection), ...furtherWords({ ...settings, accounts: [] })];
}

/** The flags for all users that the file names, and for its ways into further accounts. Pure. */
export const agentSiteArgs = (settings: AgentSettings): readonly string[] => [
  ...firstWords(settings),
  ...furtherWords(settings),
];

const firstWords = (settings: FileConnections): readonly string[] =>
  wordsFor(settings, settings.accounts[0]?.connection ?? settings.site?.connection);

/** The arguments of a command may be secret. */
const isPlain = (command: string): boolean => /^[\w./~-]+$/.test(command);

/** Alarms go to others, so a command that needs a secret reads it from the agent's file. */
function wordsFor({ file, site }: FileConnections, connection: ConnectionFlags = {}): readonly string[] {
  const { server = "", user, password, token, context, creds } = connection;
  const hasSecret = server.includes("@") || user || password || token || !isPlain(site?.credentialsCommand ?? "none");
  if (!hasSecret) return connectionWords({ ...connection });
  return optionWords({ agentConfig: file, context: context || undefined, creds });
}

function furtherWords({ accounts, site }: FileConnections): readonly string[] {
  const others = accounts.slice(1).map(({ connection }) => connection);
  const further = others.map(({ context, creds }) => ({ accountContext: context || undefined, accountCreds: creds }));
  const { systemContext, systemCreds, signingKeys, credentialsCommand: command } = site ?? {};
  const credentialsCommand = isPlain(command ?? "") ? command : undefined;
  return [
    ...further.flatMap(optionWords),
    ...optionWords({ systemContext, systemCreds, signingKeys, credentialsCommand }),
  ];
}

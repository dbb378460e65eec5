import { resolve } from "node:path";
import type { Command } from "commander";
import { withoutUsers } from "../../agent/configuration/accounts.ts";
import type { ConfigurationText } from "../../agent/configuration/configuration-text.ts";
import { readConnections } from "../../agent/configuration/for-commands.ts";
import type { Connections, SiteSettings } from "../../agent/configuration/site.ts";
import { loadContext, selectedContext } from "../../jetstream/connection/nats-context.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import { commandPath } from "../command-path.ts";
import { chooseAccount } from "./choose-account.ts";
import { hasOption, setConfigured } from "./configured-options.ts";
import { accountFlags, givenConnection, systemFlags } from "./connection-options.ts";
import { siteFlags, usesSite } from "./site-options.ts";

export interface ConfiguredConnection {
  /** Of the file's accounts that the command uses. */
  readonly labels: readonly string[];
  /** No flag or variable leads to another server than the file does. */
  readonly isOwnServer: boolean;
  /** The command uses all accounts of the file. */
  readonly isWhole: boolean;
}

const credentials = ["user", "token", "creds", "nkey", "jwt"] as const;

/**
 * The file stands in for the selected context of the nats CLI: flags and variables replace its settings one by one,
 * and another context replaces them all. Returns undefined if it takes nothing.
 */
export async function takeConnection(
  command: Command,
  file: () => Promise<ConfigurationText>,
): Promise<ConfiguredConnection | undefined> {
  const given = givenConnection(command);
  if (given.context === false) return undefined;
  let connections: Connections;
  try {
    connections = readConnections(await file());
  } catch (error) {
    // A file that is lost or broken must not keep anybody from a server that they name.
    if (given.server || given.context) return undefined;
    throw error;
  }
  const { site } = connections;
  const all = [...connections.accounts];
  const ofSite = site?.allAccounts ? takeSite(command, given, { accounts: all, site }) : undefined;
  if (ofSite) return ofSite;
  // Without a user of its own, the file still names the servers.
  if (all.length === 0 && site?.connection) all.push({ label: "server", connection: site.connection });
  const picked = all.find(({ connection }) =>
    (["context", "creds"] as const).some((name) => isSame(name, given, connection)),
  );
  const [first = picked] = picked ? [picked] : all;
  if (first === undefined || (given.context && !isSame("context", given, first.connection))) return undefined;
  const differs = (name: keyof ConnectionFlags): boolean => !!given[name] && !isSame(name, given, first.connection);
  const isOwnServer = !differs("server");
  const isOwnUser = !credentials.some(differs) && (isOwnServer || !given.server?.includes("@"));
  const open = (picked || !isOwnUser ? [first] : all).map(({ label, connection }) => {
    const settings = Object.entries(isOwnUser ? connection : withoutCredentials(connection));
    return { label, connection: Object.fromEntries(settings.filter(([name]) => !(name in given))) as ConnectionFlags };
  });

  const isInOneAccount = ["restore", "undo"].includes(commandPath(command)) && !usesSite(command);
  const takesAll = hasOption(command, "accountContext") && !isInOneAccount;
  // Further contexts would lead to the file's servers, whatever --server says.
  const several = open.filter(({ connection }, index) => index === 0 || isOwnServer || !connection.context);
  const isNamed = picked !== undefined || !isOwnUser || (!isOwnServer && open.length === 1);
  const used = takesAll || isNamed ? several : [await chooseAccount(command, open)];
  const [ordinary, ...further] = used.map(({ connection }) => connection);
  setConfigured(command, ordinary ?? {});
  // Suggested commands repeat what counts as typed, and need it to tell the accounts apart.
  for (const name of all.length > 1 ? (["context", "creds"] as const) : []) {
    if (ordinary?.[name]) command.setOptionValueWithSource(name, ordinary[name], "implied");
  }
  const { accountContext = [], accountCreds = [] } = accountFlags(command);
  for (const [option, typed, name] of [
    ["accountContext", accountContext, "context"],
    ["accountCreds", accountCreds, "creds"],
  ] as const) {
    const named = further.flatMap((connection) => connection[name] || []);
    if (named.length > 0) command.setOptionValue(option, [...new Set([...named, ...typed])]);
  }
  if (isOwnServer && hasOption(command, "systemContext") && !Object.values(systemFlags(command)).some(Boolean)) {
    setConfigured(command, { systemContext: site?.systemContext, systemCreds: site?.systemCreds });
  }
  const labels = isOwnServer ? used.map(({ label }) => label) : isOwnUser ? ["credentials"] : [];
  return { labels: given.context ? [] : labels, isOwnServer, isWhole: isOwnUser && used.length === all.length };
}

/**
 * Gives a command the system account and all ways into the others. Returns undefined if it has no use for them, or if
 * somebody has named a user or a context.
 */
function takeSite(
  command: Command,
  given: ConnectionFlags,
  { accounts, site }: Connections & { readonly site: SiteSettings },
): ConfiguredConnection | undefined {
  const { connection: first = {}, systemContext, systemCreds, signingKeys, credentialsCommand } = site;
  const differs = (name: keyof ConnectionFlags): boolean => !!given[name] && !isSame(name, given, first);
  const namesUser =
    credentials.some(differs) || differs("context") || (differs("server") && given.server?.includes("@"));
  if (!hasOption(command, "signingKeys") || (namesUser && !usesSite(command))) return undefined;
  const isOwnServer = !differs("server") && !differs("context");
  // A context leads to the file's servers, whatever --server says.
  if (!isOwnServer && systemContext !== undefined && !Object.values(systemFlags(command)).some(Boolean))
    return undefined;
  const own = Object.entries(namesUser ? withoutCredentials(first) : first).filter(([name]) => !(name in given));
  if (!differs("context")) setConfigured(command, Object.fromEntries(own));
  if (!Object.values(systemFlags(command)).some(Boolean)) setConfigured(command, { systemContext, systemCreds });
  const further = accounts.slice(1).map(({ connection }) => connection);
  const contexts = further.flatMap(({ context }) => (isOwnServer && context) || []);
  const files = further.flatMap(({ creds }) => creds ?? []);
  setConfigured(command, {
    signingKeys,
    credentialsCommand,
    accountContext: contexts.length > 0 ? contexts : undefined,
    accountCreds: files.length > 0 ? files : undefined,
  });
  // What changes a whole site has to be asked for.
  if (/^(?:backup|check|verify|web|cluster .*|server .*)$/.test(commandPath(command)))
    setConfigured(command, { allAccounts: true });
  return { labels: [isOwnServer ? "all accounts" : "credentials"], isOwnServer, isWhole: true };
}

/** A drill of the whole site connects to no server of the file, but proves its keys. */
export function takeDrillKeys(command: Command, file: ConfigurationText): void {
  const { allAccounts: _, ...typed } = { ...siteFlags(command), ...systemFlags(command) };
  if (Object.values(typed).some(Boolean)) return;
  const { accounts, site } = readConnections(file);
  // Accounts that the file's users open would fail a drill that has only the other keys.
  if (!site?.allAccounts || accounts.length > 0) return;
  const { systemContext, systemCreds, signingKeys, credentialsCommand } = site;
  setConfigured(command, { systemContext, systemCreds, signingKeys, credentialsCommand });
}

/** Whether flags, variables, the selected context and that of the system account name no other servers than the file does. */
export function meansServersOf(command: Command, { accounts, site }: Connections): boolean {
  const given = givenConnection(command);
  const meant = { ...given, context: given.context ?? (given.server ? undefined : selectedContext(process.env)) };
  const isOfFile = (connection: ConnectionFlags): boolean =>
    (["server", "context"] as const).every((name) => !meant[name] || isSame(name, meant, connection));
  const connections = [...accounts.map(({ connection }) => connection), site?.connection ?? {}];
  const { systemContext: context } = systemFlags(command);
  const systemUrl = context === site?.systemContext ? undefined : urlOf({ context });
  return connections.some((one) => isOfFile(one) && (systemUrl === undefined || systemUrl === urlOf(one)));
}

/** Undefined also for a context that cannot be read, which fails later with its reason. */
export function urlOf({ server, context }: ConnectionFlags): string | undefined {
  try {
    return server ?? (context ? loadContext(context, process.env).fields.url : undefined);
  } catch {
    return undefined;
  }
}

/** A variable that the file itself refers to replaces nothing, and neither does the address that its context has. */
function isSame(name: keyof ConnectionFlags, given: ConnectionFlags, configured: ConnectionFlags): boolean {
  const [one, other] = [given[name], name === "server" ? urlOf(configured) : configured[name]];
  return typeof one === "string" && (one === other || resolve(one) === other);
}

const withoutCredentials = ({
  server,
  user,
  password,
  token,
  creds,
  nkey,
  ...rest
}: ConnectionFlags): ConnectionFlags => ({
  ...rest,
  server: server && withoutUsers(server),
});

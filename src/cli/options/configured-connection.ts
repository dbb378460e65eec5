import type { Command } from "commander";
import type { AccountSettings } from "../../agent/configuration/accounts.ts";
import type { ConfigurationText } from "../../agent/configuration/configuration-text.ts";
import { checkKeyNames, readConnections } from "../../agent/configuration/for-commands.ts";
import type { Connections } from "../../agent/configuration/site.ts";
import { ignoring } from "../../errors.ts";
import { loadContext, selectedContext } from "../../jetstream/connection/nats-context.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import { warnOnce } from "../output/print-text.ts";
import { chooseAccount } from "./choose-account.ts";
import {
  type ConfiguredConnections,
  type ConnectionChoice,
  type ConnectionRequest,
  chooseConnection,
  leadsToConfiguredServers,
  userFlags,
} from "./choose-connection.ts";
import { hasOption, markConfigured, setConfigured } from "./configured-options.ts";
import { accountFlags, connectionFromVariables, systemFlags, typedConnection } from "./connection-options.ts";
import { accountScope, siteFlags } from "./site-options.ts";
import { streamsNameAccount } from "./stream-arguments.ts";
import { serverOfSystemContext } from "./system-context-server.ts";

export interface ConfiguredConnection extends Pick<ConnectionChoice, "isOwnServer" | "usesAllAccounts"> {
  /** What the command takes from the configuration, for the operator. */
  readonly labels: readonly string[];
  /** The command uses all accounts of the file, and no flag or variable adds or changes one. */
  readonly isOnlyFromFile: boolean;
}

/**
 * Reads the inputs of {@link chooseConnection}, and stores its result in the command's options. Returns undefined if the
 * configuration does not apply. Throws CONFIGURATION_INVALID, and what `chooseAccount` throws.
 */
export async function takeConnection(
  command: Command,
  file: () => Promise<ConfigurationText>,
): Promise<ConfiguredConnection | undefined> {
  let connections: Connections;
  try {
    connections = readConnections(await file());
  } catch (error) {
    if (!namesServer(command)) throw error;
    const text = await file().catch(ignoring());
    try {
      if (text) checkKeyNames(text);
    } catch (unknownKeys) {
      warnOnce(`ignoring the configuration file: ${(unknownKeys as Error).message}`);
    }
    return undefined;
  }
  const request = connectionRequest(command);
  const choice = chooseConnection(request, withContextUrls(connections, request));
  if (choice === undefined) return undefined;
  const accounts = choice.selectsByStream ? [await chooseAccount(command, choice.accounts)] : choice.accounts;
  const { server, context, jsDomain, jsApiPrefix } = { ...request.variables, ...request.flags };
  const { accountContext, accountCreds } = accountFlags(command);
  const isChanged = [server, context, jsDomain, jsApiPrefix, accountContext, accountCreds].some(
    (flag) => flag && flag.length > 0,
  );
  applyChoice(command, choice, accounts);
  const { label, isOwnServer, usesAllAccounts } = choice;
  const labels = label === "accounts" ? accounts.map((account) => account.label) : [label ?? []].flat();
  return { labels, isOwnServer, usesAllAccounts, isOnlyFromFile: usesAllAccounts && !isChanged };
}

/** Whether flags or variables say where to connect. A missing or invalid configuration must not block such a command. */
export function namesServer(command: Command): boolean {
  const { server, context } = { ...connectionFromVariables(), ...typedConnection(command) };
  return server !== undefined || context !== undefined;
}

/** See {@link leadsToConfiguredServers}. */
export function meansServersOf(command: Command, connections: Connections): boolean {
  const request = connectionRequest(command);
  return leadsToConfiguredServers(request, withContextUrls(connections, request), selectedContext(process.env));
}

function connectionRequest(command: Command): ConnectionRequest {
  return {
    scope: accountScope(command),
    acceptsFurtherAccounts: hasOption(command, "accountContext"),
    acceptsSystemAccount: hasOption(command, "systemContext"),
    flags: typedConnection(command),
    variables: connectionFromVariables(),
    systemFlags: systemFlags(command),
    siteFlags: siteFlags(command),
    streamsNameAccount: streamsNameAccount(command),
    directory: process.cwd(),
  };
}

function withContextUrls(connections: Connections, request: ConnectionRequest): ConfiguredConnections {
  const contexts = [
    ...connections.accounts.map(({ connection }) => connection.context),
    connections.site?.connection?.context,
    request.systemFlags.systemContext,
  ];
  const contextUrls = new Map<string, string>();
  for (const context of new Set(contexts)) {
    const url = context && urlOf({ context });
    if (context && url) contextUrls.set(context, url);
  }
  // A user's own context or server needs nothing from the system context.
  const { server, context = selectedContext(process.env) } = { ...request.variables, ...request.flags };
  const systemServer = server || context ? undefined : serverOfSystemContext(connections.site?.systemContext);
  return { ...connections, contextUrls, systemServer };
}

function applyChoice(
  command: Command,
  choice: ConnectionChoice,
  [primary, ...further]: readonly AccountSettings[],
): void {
  const connection = primary?.connection ?? {};
  setConfigured(command, { ...connection, ...choice.siteOptions, ...choice.otherUsers });
  markConfigured(command, choice.redundantFlags);
  // Suggested commands repeat every option whose source is not the configuration.
  for (const key of ["context", "creds"] as const) {
    if (choice.suggestsUser && connection[key]) command.setOptionValueWithSource(key, connection[key], "implied");
  }
  const configured = userFlags(further);
  const typed = accountFlags(command);
  for (const key of ["accountContext", "accountCreds"] as const) {
    if (configured[key]) command.setOptionValue(key, [...new Set([...configured[key], ...(typed[key] ?? [])])]);
  }
}

/** A drill of the whole site connects to no configured server, but tests the configured keys. */
export function takeDrillKeys(command: Command, file: ConfigurationText): void {
  const { allAccounts: _, ...typed } = { ...siteFlags(command), ...systemFlags(command) };
  if (Object.values(typed).some(Boolean)) return;
  const { accounts, site } = readConnections(file);
  // Accounts that the file's users open would fail a drill that has only the other keys.
  if (!site?.allAccounts || accounts.length > 0) return;
  const { systemContext, systemCreds, signingKeys, credentialsCommand } = site;
  setConfigured(command, { systemContext, systemCreds, signingKeys, credentialsCommand });
}

/** Undefined also for a context that cannot be read, which fails later with its reason. */
export function urlOf({ server, context }: ConnectionFlags): string | undefined {
  try {
    return server ?? (context ? loadContext(context, process.env).fields.url : undefined);
  } catch {
    return undefined;
  }
}

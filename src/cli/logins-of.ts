import type { Command } from "commander";
import { optionWords } from "../hints/suggested-commands.ts";
import { type GivenUser, type Logins, withOwnLabels } from "../jetstream/accounts/logins.ts";
import type { ConnectionSettings } from "../jetstream/connection/connection-settings.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import { resolveAccountSettings, resolveSystemSettings } from "../jetstream/connection/resolve-system-settings.ts";
import { isContent } from "../system/files/require-path.ts";
import { accountFlags, connectionFlags, givenConnectionFlags, systemFlags } from "./options/connection-options.ts";
import { checkSiteFlags, siteFlags, usesSite } from "./options/site-options.ts";
import { printMessage } from "./output/print-text.ts";
import { showNames, shownNames } from "./output/shown-names.ts";

/**
 * What flags, environment and contexts say about getting into accounts. It prints their warnings. Throws USAGE and
 * CONTEXT_INVALID.
 */
export function loginsOf(command: Command): Logins {
  checkSiteFlags(command);
  const ordinary = resolveConnectionSettings(connectionFlags(command));
  const system = resolveSystemSettings(systemFlags(command), ordinary);
  if (!system || !usesSite(command)) return { users: usersOf(command), system };
  // A context that happens to be selected may lead to another site than that of the system account.
  const { server, context } = givenConnectionFlags(command);
  const isTyped = Boolean(server || context);
  const base = isTyped
    ? ordinary
    : { ...system, inboxPrefix: ordinary.inboxPrefix ?? system.inboxPrefix, warnings: [] };
  const further = resolveAccountSettings(accountFlags(command), base);
  printConnectionWarnings([ordinary, ...further]);
  const { signingKeys, credentialsCommand } = siteFlags(command);
  const { credentials, token } = ordinary;
  // Without any other way in, the servers may have an account for users without credentials.
  const isOnlyWay = signingKeys === undefined && credentialsCommand === undefined && further.length === 0;
  const own =
    hasUser(ordinary) || isOnlyWay
      ? [system.contextName === undefined ? ordinary : { ...base, credentials, token }]
      : [];
  return {
    system,
    users: labelled([...own, ...further]),
    site: { base, signingKeys, credentialsCommand, onNames: (names) => showNames(shownNames().with(names)) },
  };
}

const hasUser = ({ credentials, token, servers }: ConnectionSettings): boolean =>
  credentials.kind !== "none" || token !== undefined || servers.some(({ userInfo }) => userInfo);

/** The ordinary user, and then those of further accounts. Prints and throws like {@link loginsOf}. */
export function usersOf(
  command: Command,
  ordinary = resolveConnectionSettings(connectionFlags(command)),
): readonly GivenUser[] {
  const all = [ordinary, ...resolveAccountSettings(accountFlags(command), ordinary)];
  printConnectionWarnings(all);
  return labelled(all);
}

/** The user of the system account, for `Logins.systemOnDemand`. Its context is not read until it is needed. */
export function systemLoginFromFlags(command: Command): Logins["systemOnDemand"] {
  const flags = systemFlags(command);
  if (!Object.values(flags).some(Boolean)) return undefined;
  return () => resolveSystemSettings(flags, resolveConnectionSettings(connectionFlags(command))) as ConnectionSettings;
}

/** For each further user of {@link usersOf}, the flags that connect a command as that user alone. */
export function wordsOfFurther(command: Command): readonly (readonly string[])[] {
  const { accountContext = [], accountCreds = [] } = accountFlags(command);
  const { server, context, tlscert, tlskey, tlsca, tlsfirst, jsDomain, jsApiPrefix } = connectionFlags(command);
  const shared = { server, context, tlscert, tlskey, tlsca, tlsfirst, jsDomain, jsApiPrefix };
  return [
    ...accountContext.map((name) => ({ context: name })),
    ...accountCreds.map((creds) => ({ ...shared, creds })),
  ].map(optionWords);
}

export function printConnectionWarnings(all: readonly ConnectionSettings[]): void {
  for (const warning of all.flatMap(({ warnings }) => warnings)) printMessage(`relight: ${warning}\n`);
}

const labelled = (all: readonly ConnectionSettings[]): readonly GivenUser[] =>
  withOwnLabels(all.map((settings, index) => ({ label: labelOf(settings, index === 0), settings: () => settings })));

function labelOf({ credentials, contextName }: ConnectionSettings, isOrdinary: boolean): string {
  if (contextName !== undefined) return `context "${contextName}"`;
  if (isOrdinary) return "the ordinary account";
  return credentials.kind === "creds" && !isContent(credentials.file.value)
    ? credentials.file.value
    : "a further account";
}

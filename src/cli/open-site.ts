import type { Command } from "commander";
import type { AccountNames } from "../jetstream/accounts/account-names.ts";
import { SiteAccess } from "../jetstream/accounts/site-access.ts";
import type { ConnectionSettings } from "../jetstream/connection/connection-settings.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import { resolveAccountSettings, resolveSystemSettings } from "../jetstream/connection/resolve-system-settings.ts";
import { accountFlags, connectionFlags, systemFlags } from "./options/connection-options.ts";
import { checkSiteFlags, siteFlags } from "./options/site-options.ts";
import { printMessage } from "./output/print-text.ts";
import { showNames, shownNames } from "./output/shown-names.ts";

/**
 * Connects to the system account of a command for which `usesSite` holds. Throws USAGE, CONTEXT_INVALID, and what
 * `SiteAccess.connect` throws.
 */
export async function openSite(command: Command, signal: AbortSignal, told?: readonly string[]): Promise<SiteAccess> {
  checkSiteFlags(command);
  const ordinary = resolveConnectionSettings(connectionFlags(command));
  const system = resolveSystemSettings(systemFlags(command), ordinary) as ConnectionSettings;
  // A context that happens to be selected may lead to another site than that of the system account.
  const isTyped = Boolean(connectionFlags(command).server || connectionFlags(command).context);
  const base = isTyped
    ? ordinary
    : { ...system, inboxPrefix: ordinary.inboxPrefix ?? system.inboxPrefix, warnings: [] };
  const further = resolveAccountSettings(accountFlags(command), base);
  for (const { warnings } of [ordinary, ...further]) {
    for (const warning of warnings) printMessage(`relight: ${warning}\n`);
  }
  const { signingKeys, credentialsCommand } = siteFlags(command);
  const { credentials, token, servers } = ordinary;
  const hasUser = credentials.kind !== "none" || token !== undefined || servers.some(({ userInfo }) => userInfo);
  // Without any other way in, the servers may have an account for users without credentials.
  const isOnlyWay = signingKeys === undefined && credentialsCommand === undefined && further.length === 0;
  const own =
    hasUser || isOnlyWay ? [system.contextName === undefined ? ordinary : { ...base, credentials, token }] : [];
  const onNames = (names: AccountNames): void => showNames(shownNames().with(names));
  return await SiteAccess.connect(
    { system, base, users: [...own, ...further], signingKeys, credentialsCommand, told, onNames },
    signal,
  );
}

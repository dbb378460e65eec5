import { shellCommand } from "../../hints/shell-command.ts";
import type { ConnectionSettings } from "../../jetstream/connection/connection-settings.ts";
import {
  type ConnectionFlags,
  resolveConnectionSettings,
} from "../../jetstream/connection/resolve-connection-settings.ts";
import { resolveSystemSettings } from "../../jetstream/connection/resolve-system-settings.ts";
import {
  type AccountSettings,
  accountEnvironment,
  checkConnection,
  parseAccountSettings,
  withoutUsers,
} from "./accounts.ts";
import type { ConfigurationText } from "./configuration-text.ts";
import type { accountKeys, siteKeys } from "./keys.ts";
import type { Values } from "./kinds.ts";

/** The user of the system account, and the ways into the other accounts. The names are those of the flags. */
export interface SiteSettings {
  readonly systemContext: string | undefined;
  readonly systemCreds: string | undefined;
  readonly allAccounts: boolean;
  readonly signingKeys: string | undefined;
  readonly credentialsCommand: string | undefined;
  /** The file's first connection, which has the servers. Undefined: only the system context names them. */
  readonly connection: ConnectionFlags | undefined;
}

export interface Connections {
  /** The users that the file names. With `all_accounts` there may be none. */
  readonly accounts: readonly AccountSettings[];
  /** Undefined without a user of the system account. */
  readonly site: SiteSettings | undefined;
}

type Given = Values<typeof accountKeys> & Values<typeof siteKeys>;

/** Notes what is wrong in `text`. */
export function connectionsOf(given: Given, text: ConfigurationText): Connections {
  const { system_context: systemContext, system_creds: systemCreds, all_accounts: allAccounts = false } = given;
  const signingKeys = given.signing_keys;
  // Like all paths in the file, "./get-creds" must not depend on where the agent or a pasted command runs.
  const credentialsCommand = given.credentials_command?.replace(
    /^\.\.?\/[\w./-]+(?=\s|$)/,
    (program) => shellCommand`${text.resolvePath(program)}`,
  );
  const hasSystem = systemContext !== undefined || systemCreds !== undefined;
  if (systemContext && systemCreds)
    text.wrong(["system_creds"], "`system_context` and `system_creds` are mutually exclusive");
  if (allAccounts && !hasSystem)
    text.wrong(["all_accounts"], "`all_accounts` requires `system_creds` or `system_context`");
  for (const key of allAccounts ? [] : (["signing_keys", "credentials_command"] as const)) {
    if (given[key] !== undefined) text.wrong([key], `\`${key}\` requires \`all_accounts: true\``);
  }
  if (systemContext !== undefined) checkConnection({ context: systemContext }, "system_context", text);
  const named = parseAccountSettings(given, text, { mayLack: allAccounts && systemContext !== undefined });
  const connection = named[0]?.connection;
  // Beside another way in, a server without credentials stands for no account.
  const hasOtherWay = signingKeys !== undefined || credentialsCommand !== undefined;
  return {
    accounts: hasOtherWay ? named.filter(hasUser) : named,
    site: hasSystem
      ? { systemContext, systemCreds, allAccounts, signingKeys, credentialsCommand, connection }
      : undefined,
  };
}

const hasUser = ({ connection: { context, creds, user, token, nkey, server = "" } }: AccountSettings): boolean =>
  Boolean(context || creds || user || token || nkey) || withoutUsers(server) !== server;

/** Reads contexts anew each time. `base` has the servers for the other accounts. Throws USAGE, CONTEXT_INVALID. */
export function resolveSite(site: SiteSettings): Readonly<Record<"system" | "base", ConnectionSettings>> {
  const environment = accountEnvironment();
  const flags = site.connection ?? { context: site.systemContext };
  const base = resolveConnectionSettings({ ...flags, connectionName: "relight-agent" }, environment);
  return { base, system: resolveSystemSettings(site, base, environment) as ConnectionSettings };
}

import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { chooseCredentials } from "./choose-credentials.ts";
import type { ConnectionSettings } from "./connection-settings.ts";
import type { Environment, Sourced } from "./file-reference.ts";
import { resolveConnectionSettings } from "./resolve-connection-settings.ts";

/** Flags for the user of the system account, in addition to the ordinary user. */
export interface SystemFlags {
  readonly systemCreds?: string | undefined;
  readonly systemNkey?: string | undefined;
  readonly systemUser?: string | undefined;
  readonly systemPassword?: string | undefined;
  readonly systemContext?: string | undefined;
}

/**
 * Resolves the settings of the connection to the system account; undefined if no flag asks for one. It uses the servers
 * and TLS settings of the ordinary connection, unless it has a context of its own. It ignores the environment, whose
 * credentials belong to the ordinary user.
 *
 * Throws USAGE and CONTEXT_INVALID.
 */
export function resolveSystemSettings(
  flags: SystemFlags,
  ordinary: ConnectionSettings,
  environment: Environment = process.env,
): ConnectionSettings | undefined {
  const { systemCreds, systemNkey, systemUser, systemPassword, systemContext } = flags;
  if (!systemCreds && !systemNkey && !systemUser && !systemPassword && !systemContext) return undefined;
  if (systemUser && !systemPassword) {
    throw new RelightError("USAGE", `${Flag.systemUser} requires ${Flag.systemPassword}`, {
      hint: `To keep the password out of the process list, use ${Flag.systemContext} instead.`,
    });
  }
  const typed = [systemCreds, systemNkey, systemUser].filter(Boolean).length;
  if (systemContext && typed === 0 && !systemPassword) return settingsOfContext(systemContext, ordinary, environment);
  if (systemContext) {
    throw new RelightError("USAGE", `${Flag.systemContext} cannot be combined with other system account credentials`, {
      hint: "Specify either the system context or the system credentials, not both.",
    });
  }
  const servers = ordinary.servers.map(({ userInfo: _, ...server }) => server);
  const given = (option: string, value: string | undefined): Sourced<string> | undefined =>
    value ? { value, origin: option } : undefined;
  const credentials = chooseCredentials(
    {
      user: given(Flag.systemUser, systemUser),
      password: given(Flag.systemPassword, systemPassword),
      creds: given(Flag.systemCreds, systemCreds),
      nkey: given(Flag.systemNkey, systemNkey),
    },
    servers,
    () => {},
  );
  const { serversOrigin, tls, timeoutMs, name } = ordinary;
  return { servers, serversOrigin, credentials, tls, timeoutMs, name, warnings: [] };
}

/**
 * Resolves the settings of a context alone. It ignores the environment, whose credentials belong to the ordinary user.
 */
function settingsOfContext(
  context: string,
  ordinary: ConnectionSettings,
  environment: Environment,
): ConnectionSettings {
  const nothingElse = Object.fromEntries(Object.entries(environment).filter(([key]) => !key.startsWith("NATS_")));
  const settings = resolveConnectionSettings({ context, connectionName: ordinary.name }, nothingElse);
  return { ...settings, timeoutMs: ordinary.timeoutMs };
}

/** Flags for the users of further accounts, in addition to the ordinary user. */
export interface FurtherAccountFlags {
  readonly accountContext?: readonly string[] | undefined;
  readonly accountCreds?: readonly string[] | undefined;
}

/**
 * Resolves the settings for connections to further accounts. A credentials file uses the servers and TLS settings of
 * the ordinary connection; a context has its own. Throws USAGE and CONTEXT_INVALID.
 */
export function resolveAccountSettings(
  { accountContext = [], accountCreds = [] }: FurtherAccountFlags,
  ordinary: ConnectionSettings,
  environment: Environment = process.env,
): readonly ConnectionSettings[] {
  const { token: _, contextName: __, ...rest } = ordinary;
  const servers = ordinary.servers.map(({ userInfo, ...server }) => server);
  return [
    ...accountContext.map((context) => settingsOfContext(context, ordinary, environment)),
    ...accountCreds.map((file): ConnectionSettings => {
      const credentials = { kind: "creds", file: { value: file, origin: Flag.accountCreds } } as const;
      return { ...rest, servers, credentials, warnings: [] };
    }),
  ];
}

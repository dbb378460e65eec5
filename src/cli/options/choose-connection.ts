import { resolve } from "node:path";
import { type AccountSettings, withoutUsers } from "../../agent/configuration/accounts.ts";
import type { Connections, SiteSettings } from "../../agent/configuration/site.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import type { FurtherAccountFlags, SystemFlags } from "../../jetstream/connection/resolve-system-settings.ts";
import { type AccountScope, isRestore, type SiteFlags } from "./site-options.ts";

/** What a command accepts, and what it was given. */
export interface ConnectionRequest {
  /** Undefined if the command has no `--all-accounts`. */
  readonly scope: AccountScope | undefined;
  readonly acceptsFurtherAccounts: boolean;
  readonly acceptsSystemAccount: boolean;
  readonly flags: ConnectionFlags;
  readonly variables: ConnectionFlags;
  readonly systemFlags: SystemFlags;
  readonly siteFlags: SiteFlags;
  /** Every stream argument includes its account, as in BANK/EVENTS. */
  readonly streamsNameAccount: boolean;
  /** Relative paths in flags and variables are resolved against it. */
  readonly directory: string;
}

export interface ConfiguredConnections extends Connections {
  /** The server URL of each context that could be read. */
  readonly contextUrls: ReadonlyMap<string, string>;
  /** The URL and TLS settings of the configured system context, which may be all that names the servers. */
  readonly systemServer?: ConnectionFlags | undefined;
}

export interface ConnectionChoice {
  /**
   * The users to connect as, without the settings that flags or variables override. The first is the primary one,
   * unless `selectsByStream` is set.
   */
  readonly accounts: readonly AccountSettings[];
  /** The command works in one account, which must be found from its stream arguments. */
  readonly selectsByStream: boolean;
  /** Other configured users. A restore uses them only to reach mirrors and sources. */
  readonly otherUsers: FurtherAccountFlags;
  readonly siteOptions: SystemFlags & SiteFlags & { readonly viaSystemAccount?: boolean | undefined };
  /** Suggested commands need the primary user's context or credentials file to reach the same account. */
  readonly suggestsUser: boolean;
  /** Flags that repeat the configuration. In a suggested command they would redirect a restore to that user's account. */
  readonly redundantFlags: readonly (keyof ConnectionFlags)[];
  /** What to tell the operator about the source of the connection. `accounts`: the labels of the accounts in use. */
  readonly label: "accounts" | "all accounts" | "credentials" | undefined;
  /** No flag or variable leads to other servers than the configuration does. */
  readonly isOwnServer: boolean;
  /** The command uses every configured account. */
  readonly usesAllAccounts: boolean;
}

const credentialKeys = ["user", "token", "creds", "nkey", "jwt"] as const;
/** These tell the configured accounts apart. */
const accountKeys = ["context", "creds"] as const;

/**
 * Decides how a command connects. The configuration takes the role of the selected context of the nats CLI: flags and
 * variables override its settings one by one, and another context overrides them all. Returns undefined if the
 * configuration does not apply. Pure.
 */
export function chooseConnection(
  request: ConnectionRequest,
  configured: ConfiguredConnections,
): ConnectionChoice | undefined {
  const overrides = new Overrides(effectiveOverrides(request, configured), request.directory, configured.contextUrls);
  if (overrides.values.context === false) return undefined;
  const { site } = configured;
  const siteChoice = site?.allAccounts ? chooseSite(request, overrides, configured.accounts, site) : undefined;
  return siteChoice ?? chooseUsers(request, overrides, configured);
}

/** Whether flags, variables and the selected context all lead to the configured servers. Pure. */
export function leadsToConfiguredServers(
  { flags, variables, systemFlags, directory }: ConnectionRequest,
  { accounts, site, contextUrls }: ConfiguredConnections,
  selectedContext: string | undefined,
): boolean {
  const values = { ...variables, ...flags };
  const context = values.context ?? (values.server ? undefined : selectedContext);
  const overrides = new Overrides({ ...values, context }, directory, contextUrls);
  const { systemContext } = systemFlags;
  const systemUrl = systemContext === site?.systemContext ? undefined : contextUrls.get(systemContext ?? "");
  const connections = [...accounts.map(({ connection }) => connection), site?.connection ?? {}];
  return connections.some((connection) => {
    if (overrides.differs("server", connection) || overrides.differs("context", connection)) return false;
    return systemUrl === undefined || systemUrl === overrides.urlOf(connection);
  });
}

/** `undo BANK/EVENTS` means BANK, even in a shell that has exported the context of another configured account. */
function effectiveOverrides(request: ConnectionRequest, configured: ConfiguredConnections): ConnectionFlags {
  const { scope, streamsNameAccount, flags, variables, directory } = request;
  const exported = new Overrides(variables, directory, configured.contextUrls);
  const isSuperseded =
    scope === "undo" && streamsNameAccount && exported.findAccount(configured.accounts) !== undefined;
  return { ...(isSuperseded ? withoutKeys(variables, accountKeys) : variables), ...flags };
}

/** Uses the system account to reach every account. Returns undefined if the command should use one named user instead. */
function chooseSite(
  request: ConnectionRequest,
  overrides: Overrides,
  accounts: readonly AccountSettings[],
  site: SiteSettings,
): ConnectionChoice | undefined {
  const { scope, flags } = request;
  const { connection: primary = {}, systemContext, systemCreds, signingKeys, credentialsCommand } = site;
  if (scope === undefined) return undefined;
  const hasSiteFlags = hasAny(request.siteFlags);
  const hasSystemFlags = hasAny(request.systemFlags);
  const hasOtherContext = overrides.differs("context", primary);
  const hasOtherUser = hasOtherContext || overrides.replacesUser(primary);
  if (hasOtherUser && !hasSiteFlags) return undefined;
  const isOwnServer = !hasOtherContext && !overrides.differs("server", primary);
  // The system context leads to the configured servers, whatever --server says.
  if (!isOwnServer && systemContext !== undefined && !hasSystemFlags) return undefined;

  const restores = isRestore(scope);
  const issuesUsers = signingKeys !== undefined || credentialsCommand !== undefined;
  const namesUser = credentialKeys.some((key) => flags[key]) || accountKeys.some((key) => overrides.values[key]);
  // Such a restore goes into the account of the named user, or onto servers that may have no system account.
  if (restores && !hasSiteFlags && !issuesUsers && (namesUser || !isOwnServer)) return undefined;

  const connection = hasOtherContext ? {} : overrides.fillIn(hasOtherUser ? withoutCredentials(primary) : primary);
  return {
    accounts: [{ label: "server", connection }],
    selectsByStream: false,
    otherUsers: userFlags(accounts.slice(1), isOwnServer),
    siteOptions: {
      ...(!hasSystemFlags && { systemContext, systemCreds }),
      signingKeys,
      credentialsCommand,
      // A restore of the whole site must be requested with the flag.
      allAccounts: scope === "all-accounts" || undefined,
      viaSystemAccount: restores || undefined,
    },
    suggestsUser: false,
    redundantFlags: [...credentialKeys, "context" as const].filter((key) => overrides.repeats(key, primary)),
    label: isOwnServer ? "all accounts" : "credentials",
    isOwnServer,
    usesAllAccounts: true,
  };
}

/** Uses the configured users, each of which stands for one account. */
function chooseUsers(
  request: ConnectionRequest,
  overrides: Overrides,
  { accounts, site, systemServer }: ConfiguredConnections,
): ConnectionChoice | undefined {
  // A configuration without a user still names the servers.
  const servers = site?.connection ?? (systemServer && { ...systemServer, context: false as const });
  const all = accounts.length === 0 && servers ? [{ label: "server", connection: servers }] : accounts;
  const named = overrides.findAccount(all);
  const primary = named ?? all[0];
  if (primary === undefined || overrides.differs("context", primary.connection)) return undefined;
  const isOwnServer = !overrides.differs("server", primary.connection);
  const isOwnUser = !overrides.replacesUser(primary.connection);
  const isUserChosen = named !== undefined || !isOwnUser;
  const candidates = (isUserChosen ? [primary] : all).map(({ label, connection }) => ({
    label,
    connection: overrides.fillIn(isOwnUser ? connection : withoutCredentials(connection)),
  }));
  const restoresOneAccount = isRestore(request.scope) && !hasAny(request.siteFlags);
  const usesSeveral = request.acceptsFurtherAccounts && !restoresOneAccount;
  const isOnlyCandidate = isUserChosen || (!isOwnServer && candidates.length === 1);
  const selectsByStream = !usesSeveral && !isOnlyCandidate;
  // Other contexts lead to the configured servers, whatever --server says.
  const reachable = candidates.filter(({ connection }, index) => index === 0 || isOwnServer || !connection.context);
  const usesConfiguredSystem = isOwnServer && request.acceptsSystemAccount && !hasAny(request.systemFlags);
  const usedCount = selectsByStream ? 1 : reachable.length;
  return {
    accounts: selectsByStream ? candidates : reachable,
    selectsByStream,
    otherUsers: restoresOneAccount && isOwnServer && all.length > 1 ? userFlags(all, isOwnServer) : {},
    siteOptions: usesConfiguredSystem ? { systemContext: site?.systemContext, systemCreds: site?.systemCreds } : {},
    suggestsUser: all.length > 1,
    redundantFlags: [],
    label: overrides.values.context ? undefined : labelOfUsers(isOwnServer, isOwnUser),
    isOwnServer,
    usesAllAccounts: isOwnUser && usedCount === all.length,
  };
}

function labelOfUsers(isOwnServer: boolean, isOwnUser: boolean): ConnectionChoice["label"] {
  if (isOwnServer) return "accounts";
  return isOwnUser ? "credentials" : undefined;
}

/** The values of `--account-context` and `--account-creds` for these accounts. Pure. */
export function userFlags(accounts: readonly AccountSettings[], withContexts = true): FurtherAccountFlags {
  const contexts = accounts.flatMap(({ connection }) => (withContexts && connection.context) || []);
  const files = accounts.flatMap(({ connection }) => connection.creds || []);
  return {
    accountContext: contexts.length > 0 ? contexts : undefined,
    accountCreds: files.length > 0 ? files : undefined,
  };
}

/** The settings from flags and variables, compared with configured connections. */
class Overrides {
  readonly values: ConnectionFlags;
  readonly #directory: string;
  readonly #contextUrls: ReadonlyMap<string, string>;

  constructor(values: ConnectionFlags, directory: string, contextUrls: ReadonlyMap<string, string>) {
    this.values = values;
    this.#directory = directory;
    this.#contextUrls = contextUrls;
  }

  urlOf({ server, context }: ConnectionFlags): string | undefined {
    return server ?? (context ? this.#contextUrls.get(context) : undefined);
  }

  /** True also for a variable that the configuration refers to, and for the URL of a configured context. */
  repeats(key: keyof ConnectionFlags, connection: ConnectionFlags): boolean {
    const value = this.values[key];
    const configured = key === "server" ? this.urlOf(connection) : connection[key];
    return typeof value === "string" && (value === configured || resolve(this.#directory, value) === configured);
  }

  differs(key: keyof ConnectionFlags, connection: ConnectionFlags): boolean {
    return Boolean(this.values[key]) && !this.repeats(key, connection);
  }

  replacesUser(connection: ConnectionFlags): boolean {
    const hasUserInUrl = this.differs("server", connection) && Boolean(this.values.server?.includes("@"));
    return hasUserInUrl || credentialKeys.some((key) => this.differs(key, connection));
  }

  findAccount(accounts: readonly AccountSettings[]): AccountSettings | undefined {
    return accounts.find(({ connection }) => accountKeys.some((key) => this.repeats(key, connection)));
  }

  /** The settings of `connection` that are not overridden. */
  fillIn(connection: ConnectionFlags): ConnectionFlags {
    return withoutKeys(connection, Object.keys(this.values));
  }
}

const hasAny = (flags: object): boolean => Object.values(flags).some(Boolean);

const withoutKeys = (connection: ConnectionFlags, keys: readonly string[]): ConnectionFlags =>
  Object.fromEntries(Object.entries(connection).filter(([key]) => !keys.includes(key)));

const withoutCredentials = (connection: ConnectionFlags): ConnectionFlags => ({
  ...withoutKeys(connection, ["user", "password", "token", "creds", "nkey"]),
  server: connection.server && withoutUsers(connection.server),
});

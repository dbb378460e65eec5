import type { NatsConnection } from "@nats-io/nats-core";
import type { Command } from "commander";
import type { ClusterSession } from "../cluster/apply/cluster-session.ts";
import { isRelightError, RelightError } from "../errors.ts";
import { optionWords } from "../hints/suggested-commands.ts";
import { connect, openSettingsSession } from "../jetstream/connection/connect.ts";
import type { ConnectionSettings } from "../jetstream/connection/connection-settings.ts";
import {
  type ConnectionFlags,
  resolveConnectionSettings,
} from "../jetstream/connection/resolve-connection-settings.ts";
import { resolveAccountSettings, resolveSystemSettings } from "../jetstream/connection/resolve-system-settings.ts";
import { orAnnouncedServers } from "../jetstream/connection/with-announced-servers.ts";
import type { Session } from "../jetstream/session.ts";
import { accountFlags, connectionFlags, systemFlags } from "./options/connection-options.ts";
import { checkSiteFlags, usesSite } from "./options/site-options.ts";
import { printMessage } from "./output/print-text.ts";
import { reportPending } from "./report-pending.ts";

/**
 * Connects as flags, environment and contexts say. Throws CONNECT_FAILED, AUTH_FAILED, CONTEXT_INVALID, USAGE,
 * CANCELLED.
 */
export async function openSession(flags: ConnectionFlags, signal: AbortSignal): Promise<Session> {
  const settings = resolveConnectionSettings(flags);
  for (const warning of settings.warnings) printMessage(`relight: ${warning}\n`);
  return openSettingsSession(settings, { signal });
}

/** Connections to the ordinary account and to further ones. */
export interface AccountSessions extends AsyncDisposable {
  readonly sessions: readonly Session[];
  /** For each session of a further account, the flags that connect a command to it alone. */
  readonly further: ReadonlyMap<Session, readonly string[]>;
  /** Those that could not be connected to, by the name of their context or credentials. */
  readonly unreachable: readonly { readonly account: string; readonly error: RelightError }[];
}

/**
 * Connects to every account that the flags name. If none can be reached, it throws the first account's error. Also
 * throws CONTEXT_INVALID, CREDENTIALS_INVALID, USAGE and CANCELLED.
 */
export async function openAccountSessions(command: Command, signal: AbortSignal): Promise<AccountSessions> {
  const ordinary = resolveConnectionSettings(connectionFlags(command));
  const all = [ordinary, ...resolveAccountSettings(accountFlags(command), ordinary)];
  await using opening = new AsyncDisposableStack();
  const sessions: Session[] = [];
  const unreachable: AccountSessions["unreachable"][number][] = [];
  const further = new Map<Session, readonly string[]>();
  const furtherWords = wordsOfFurther(command);
  for (const [index, settings] of all.entries()) {
    for (const warning of settings.warnings) printMessage(`relight: ${warning}\n`);
    try {
      const session = opening.use(await openSettingsSession(settings, { signal }));
      await reportPending(session.api);
      sessions.push(session);
      if (index > 0) further.set(session, furtherWords[index - 1] ?? []);
    } catch (error) {
      if (!isRelightError(error) || signal.aborted || /INVALID|USAGE/.test(error.code)) throw error;
      const account = settings === ordinary && !settings.contextName ? "the ordinary account" : nameOfAccount(settings);
      unreachable.push({ account, error });
    }
  }
  const [first] = unreachable;
  if (first && sessions.length === 0) throw first.error;
  const resources = opening.move();
  return { sessions, further, unreachable, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}

/**
 * Connects to a cluster as the flags say: on the ordinary account, on the system account and on further accounts. When
 * only the ordinary user is refused it goes on, as the system account alone shows much. `told` are servers that an
 * earlier connection was told of; they are tried when none of the given ones can be reached.
 *
 * Throws CONNECT_FAILED, AUTH_FAILED, CONTEXT_INVALID, CREDENTIALS_INVALID, USAGE, CANCELLED.
 */
export async function openClusterSession(
  command: Command,
  signal: AbortSignal,
  told: readonly string[] = [],
): Promise<ClusterSession> {
  if (usesSite(command)) return await openSiteSession(command, signal, told);
  const settings = resolveConnectionSettings(connectionFlags(command));
  const systemSettings = resolveSystemSettings(systemFlags(command), settings);
  const accountSettings = resolveAccountSettings(accountFlags(command), settings);
  for (const { warnings } of [settings, ...accountSettings]) {
    for (const warning of warnings) printMessage(`relight: ${warning}\n`);
  }
  const open = <Opened>(to: ConnectionSettings, how: (to: ConnectionSettings) => Promise<Opened>): Promise<Opened> =>
    orAnnouncedServers(to, () => told, how);
  const openAccount = (to: ConnectionSettings): Promise<Session> => openSettingsSession(to, { signal });

  await using opening = new AsyncDisposableStack();
  let system: NatsConnection | undefined;
  if (systemSettings) {
    system = await open(systemSettings, (to) => connect(to, { signal })).catch((error: unknown) => {
      const hint = "Check --system-creds, --system-nkey, --system-user and --system-password, or --system-context.";
      throw namingUser(error, "the system account's user", hint);
    });
    opening.defer(() => system?.close());
  }
  let session: Session | undefined;
  try {
    session = opening.use(await open(settings, openAccount));
  } catch (error) {
    if (!system || !isRelightError(error, "AUTH_FAILED")) throw error;
    printMessage(`relight: using the system account only, as the ordinary user is refused: ${error.message}\n`);
  }
  const others: Session[] = [];
  for (const further of accountSettings) {
    const opened = await open(further, openAccount).catch((error: unknown) => {
      throw namingUser(error, `the user of ${nameOfAccount(further)}`, "Check --account-context and --account-creds.");
    });
    others.push(opening.use(opened));
  }
  for (const { api } of [...(session ? [session] : []), ...others]) await reportPending(api);
  const resources = opening.move();
  return { session, account: session?.api, others, system, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}

/** Only commands that change the cluster, or read replicas through consumers, get users that may do more than read. */
async function openSiteSession(
  command: Command,
  signal: AbortSignal,
  told: readonly string[],
): Promise<ClusterSession> {
  const { openAllAccounts } = await import("../cluster/apply/all-accounts.ts");
  const { openSite } = await import("./open-site.ts");
  checkSiteFlags(command, { isWhole: true });
  const { auto, deep, dryRun } = command.opts<{ auto?: boolean; deep?: boolean; dryRun?: boolean }>();
  const publishes = Boolean(auto) || (["apply", "peer-remove"].includes(command.name()) && !dryRun);
  const purpose = publishes || deep ? "recovery" : "backup";
  await using opening = new AsyncDisposableStack();
  const access = await openSite(command, signal, told);
  const session = opening.use(await openAllAccounts(access, { purpose, publishes, signal }));
  for (const { api } of session.others) await reportPending(api);
  opening.move();
  return session;
}

/** With several users, a refusal has to say whose it is. Other errors stay as they are. */
function namingUser(error: unknown, user: string, hint: string): unknown {
  if (!isRelightError(error, "AUTH_FAILED")) return error;
  const { message, context } = error;
  return new RelightError("AUTH_FAILED", `${user} is ${message}`, { cause: error, context, hint });
}

/** By what the user named it. */
function nameOfAccount({ credentials, contextName }: ConnectionSettings): string {
  if (contextName !== undefined) return `context "${contextName}"`;
  return credentials.kind === "creds" ? credentials.file.value : "a further account";
}

/** In the order of `resolveAccountSettings`. */
function wordsOfFurther(command: Command): readonly (readonly string[])[] {
  const { accountContext = [], accountCreds = [] } = accountFlags(command);
  const { server, context, tlscert, tlskey, tlsca, tlsfirst, jsDomain, jsApiPrefix } = connectionFlags(command);
  const shared = { server, context, tlscert, tlskey, tlsca, tlsfirst, jsDomain, jsApiPrefix };
  return [
    ...accountContext.map((name) => ({ context: name })),
    ...accountCreds.map((creds) => ({ ...shared, creds })),
  ].map(optionWords);
}

import type { Command } from "commander";
import type { ClusterSession } from "../cluster/apply/cluster-session.ts";
import type { ErrorCode } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { landingOf } from "../jetstream/account-guard.ts";
import type { FailedAccount } from "../jetstream/accounts/in-each-account.ts";
import { logIn, namingUser } from "../jetstream/accounts/log-in.ts";
import type { Logins } from "../jetstream/accounts/logins.ts";
import { OpenAccounts } from "../jetstream/accounts/open-accounts.ts";
import { systemLoginOf, withSystemAccount } from "../jetstream/accounts/with-system-account.ts";
import {
  type ConnectionFlags,
  resolveConnectionSettings,
} from "../jetstream/connection/resolve-connection-settings.ts";
import type { Session } from "../jetstream/session.ts";
import { findDenial } from "../restore/swap/plan-permissions.ts";
import { ResourceStack } from "../system/resource-stack.ts";
import { loginsOf, printConnectionWarnings, systemLoginFromFlags, usersOf, wordsOfFurther } from "./logins-of.ts";
import { checkSiteFlags, usesSite } from "./options/site-options.ts";
import { printMessage } from "./output/print-text.ts";
import { suggestConnections, suggestRestoreUser } from "./output/suggest.ts";
import { reportPending } from "./report-pending.ts";

/**
 * Connects as flags, environment and contexts say. Throws CONNECT_FAILED, AUTH_FAILED, CONTEXT_INVALID, USAGE,
 * CANCELLED.
 */
export async function openSessionFromFlags(
  flags: ConnectionFlags,
  signal: AbortSignal,
  systemOnDemand?: Logins["systemOnDemand"],
): Promise<Session> {
  const settings = resolveConnectionSettings(flags);
  printConnectionWarnings([settings]);
  const login = systemLoginOf({ systemOnDemand });
  return withSystemAccount(await logIn({ signal }, { settings }), login);
}

/** Keeps a user who may restore no stream out of suggested restores. It uses what the server reported at the login. */
export function noteRestorePermission({ api: { connection, prefix } }: Session): void {
  const permissions = landingOf(connection)?.told?.permissions ?? {};
  const publishToSome = [prefix, "$JS.API"].map((api) => `${api}.STREAM.RESTORE.*`);
  if (findDenial(permissions, { publish: [], publishToSome }, prefix)) suggestRestoreUser();
}

/** A flag is wrong, so the command ends instead of going on with the other users. */
const slips: readonly ErrorCode[] = ["USAGE", "CONTEXT_INVALID", "CREDENTIALS_INVALID", "INTERNAL"];

/**
 * Opens every account that the flags lead to, for reading. If none of the given users connects, it throws the first
 * one's error. Also throws CONTEXT_INVALID, CREDENTIALS_INVALID, USAGE, CANCELLED, and what a survey throws.
 */
export async function openAccounts(
  command: Command,
  signal: AbortSignal,
  logins: Logins = usesSite(command) ? loginsOf(command) : { users: usersOf(command) },
): Promise<OpenAccounts> {
  await using opening = new ResourceStack();
  const accounts = opening.use(await OpenAccounts.open({ signal }, logins, { purpose: "backup" }));
  const { sessions, unreachable, site } = accounts;
  if (!site) {
    const slip = unreachable.find(({ error }) => slips.includes(error.code));
    const fatal = slip ?? (sessions.length === 0 ? unreachable[0] : undefined);
    if (fatal) throw fatal.error;
    const first = sessions.find(({ account }) => account === logins.users[0]?.label);
    if (first) noteRestorePermission(first.session);
    for (const { session } of sessions) await reportPending(session.api);
  }
  opening.move();
  return accounts;
}

/** Connections to the ordinary account and to further ones. */
export interface AccountSessions extends AsyncDisposable {
  readonly sessions: readonly Session[];
  /** Those that could not be connected to, by the name of their context or credentials. */
  readonly unreachable: readonly FailedAccount[];
}

/** A follower opens its accounts again whenever a connection has ended. */
const homesOf = new WeakMap<Command, Map<string, string>>();

/** {@link openAccounts} for a command that does not list accounts through the system account. */
export async function openAccountSessions(command: Command, signal: AbortSignal): Promise<AccountSessions> {
  const users = usersOf(command);
  const homes = homesOf.get(command) ?? new Map<string, string>();
  homesOf.set(command, homes);
  const systemOnDemand = systemLoginFromFlags(command);
  const accounts = await openAccounts(command, signal, { users, homes, systemOnDemand });
  const words = new Map(wordsOfFurther(command).map((flags, index) => [users[index + 1]?.label, flags]));
  if (words.size > 0) {
    const { accountName } = await import("../jetstream/accounts/account-name.ts");
    const named = accounts.sessions.map(
      async ({ account, session }) => [await accountName(session.api).catch(() => "*"), words.get(account)] as const,
    );
    suggestConnections(new Map(await Promise.all(named)));
  }
  return {
    sessions: accounts.sessions.map(({ session }) => session),
    unreachable: accounts.unreachable,
    [Symbol.asyncDispose]: () => accounts[Symbol.asyncDispose](),
  };
}

/**
 * Connects to a cluster as the flags say: on the ordinary account, on the system account and on further accounts. When
 * only the ordinary user is refused it goes on, as the system account alone shows much. `told`: see `Logins`.
 *
 * Throws CONNECT_FAILED, AUTH_FAILED, CONTEXT_INVALID, CREDENTIALS_INVALID, USAGE, CANCELLED.
 */
export async function openClusterSession(
  command: Command,
  signal: AbortSignal,
  told: readonly string[] = [],
): Promise<ClusterSession> {
  const { openCluster } = await import("../cluster/apply/open-cluster.ts");
  checkSiteFlags(command, { isWhole: true });
  const logins = { ...loginsOf(command), told };
  // Only commands that change the cluster, or read replicas through consumers, get users that may do more than read.
  const { auto, deep, dryRun } = command.opts<{ auto?: boolean; deep?: boolean; dryRun?: boolean }>();
  const publishes = Boolean(auto) || (["apply", "peer-remove"].includes(command.name()) && !dryRun);
  const purpose = publishes || deep ? "recovery" : "backup";
  await using opening = new ResourceStack();
  const cluster = opening.use(await openCluster({ signal }, logins, { purpose, publishes }));
  for (const { account, error } of cluster.unreachable) {
    if (account !== logins.users[0]?.label) {
      throw namingUser(error, `the user of ${account}`, `Check ${Flag.accountContext} and ${Flag.accountCreds}.`);
    }
    if (!cluster.system || error.code !== "AUTH_FAILED") throw error;
    printMessage(
      `relight: continuing with the system account only, because the regular user was rejected. Cause: ${error.message}\n`,
    );
  }
  for (const session of [cluster.session, ...cluster.others]) if (session) await reportPending(session.api);
  opening.move();
  return cluster;
}

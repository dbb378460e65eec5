import type { NatsConnection } from "@nats-io/nats-core";
import { isRelightError, RelightError } from "../../errors.ts";
import type { Context } from "../../system/context.ts";
import { connect, openSettingsSession } from "../connection/connect.ts";
import type { ConnectionSettings } from "../connection/connection-settings.ts";
import { orAnnouncedServers } from "../connection/with-announced-servers.ts";
import type { Session } from "../session.ts";
import { accountName } from "./account-name.ts";
import { splitIdentity } from "./site.ts";

export interface Login {
  readonly settings: ConnectionSettings;
  /** Servers to try when none of the given ones can be reached. */
  readonly told?: readonly string[] | undefined;
  /** The `accountIdentity` that the user is expected to land in. */
  readonly identity?: string | undefined;
}

/**
 * Opens a session of one user. Every way into an account ends here. The caller closes the session, which outlasts the
 * signal. Throws what `connect` throws, and NO_CREDENTIALS with `context.reached` if the user lands elsewhere.
 */
export async function logIn({ signal }: Context, { settings, told, identity }: Login): Promise<Session> {
  await using opening = new AsyncDisposableStack();
  const session = opening.use(
    await orAnnouncedServers(
      settings,
      () => told,
      (to) => openSettingsSession(to, { signal }),
    ),
  );
  if (identity !== undefined) await requireAccount(session, identity);
  opening.move();
  return session;
}

/** Streams must never be stored under the name of another account or domain, or be restored there. */
async function requireAccount({ api }: Session, identity: string): Promise<void> {
  const { account, domain } = splitIdentity(identity);
  const told = await accountName(api);
  // A server that does not name the account is taken at the user's word.
  const reached = told !== identity && splitIdentity(told).account === "" ? account + told : told;
  if (reached === identity) return;
  const message =
    splitIdentity(reached).account === account
      ? `its streams are ${domain === null ? "in no domain" : `in the domain ${domain}`}, which this server does not reach`
      : `its credentials belong to the account ${splitIdentity(reached).account}`;
  throw new RelightError("NO_CREDENTIALS", message, { context: { reached } });
}

/** Connects to the system account. The caller closes the connection. Throws what `connect` throws. */
export async function logInAsSystem(
  { signal }: Context,
  { settings, told }: Omit<Login, "identity">,
): Promise<NatsConnection> {
  return await orAnnouncedServers(
    settings,
    () => told,
    (to) => connect(to, { signal }),
  ).catch((error: unknown) => {
    const hint = "Check --system-creds, --system-nkey, --system-user and --system-password, or --system-context.";
    throw namingUser(error, "the system account's user", hint);
  });
}

/** With several users, a refusal has to say whose it is. Other errors stay as they are. */
export function namingUser(error: unknown, user: string, hint: string): unknown {
  if (!isRelightError(error, "AUTH_FAILED")) return error;
  const { message, context } = error;
  return new RelightError("AUTH_FAILED", `${user} is ${message}`, { cause: error, context, hint });
}

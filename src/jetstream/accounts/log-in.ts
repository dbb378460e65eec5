import type { NatsConnection } from "@nats-io/nats-core";
import { isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { Context } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { landingOf } from "../account-guard.ts";
import { connectGuarded, openSettingsSession } from "../connection/connect.ts";
import type { ConnectionSettings } from "../connection/connection-settings.ts";
import { orAnnouncedServers } from "../connection/with-announced-servers.ts";
import { mayHaveCallout, type Witness } from "../landing.ts";
import type { Session } from "../session.ts";
import { accountName } from "./account-name.ts";
import { accountIdentity, splitIdentity } from "./site.ts";
import { accountByJwt } from "./system-witness.ts";

export interface Login {
  readonly settings: ConnectionSettings;
  /** Servers to try when none of the given ones can be reached. */
  readonly told?: readonly string[] | undefined;
  /** The `accountIdentity` that the user is expected to land in. */
  readonly identity?: string | undefined;
  /** Default: only the user's JWT can bear witness to an `identity`. */
  readonly witness?: Witness | undefined;
}

/**
 * Opens a session of one user. Every way into an account ends here. The caller closes the session, which outlasts the
 * signal. Throws what `connect` throws, and NO_CREDENTIALS unless there is evidence that the user has landed in
 * `identity`. If it has landed elsewhere, `context.reached` says where.
 */
export async function logIn({ signal }: Context, login: Login): Promise<Session> {
  const { settings, told, identity, witness = identity === undefined ? undefined : byJwt } = login;
  await using opening = new ResourceStack();
  const session = opening.use(
    await orAnnouncedServers(
      settings,
      () => told,
      (to) => openSettingsSession(to, { signal, witness }),
    ),
  );
  if (identity !== undefined) await requireAccount(session, identity);
  opening.move();
  return session;
}

const byJwt: Witness = async (connection, jwt) => accountByJwt(connection, jwt);

/** Streams must never be stored under the name of another account or domain, or be restored there. */
async function requireAccount({ api }: Session, identity: string): Promise<void> {
  const named = await accountName(api);
  if (api.account === undefined && named === identity) return;
  const { account, domain } = splitIdentity(identity);
  const landed = landingOf(api.connection)?.account;
  if (landed === undefined) {
    throw new RelightError("NO_CREDENTIALS", "cannot verify which account the user is connected to", {
      context: { isUnproven: true },
      hint: `Grant the user publish permission on ${mayHaveCallout(api) ? "$SYS.REQ.USER.INFO" : "$SYS.REQ.ACCOUNT.PING.STATZ"}. Relight must confirm the user's account, because credentials can be mixed up and auth callout can assign another account.`,
    });
  }
  const reached = accountIdentity(landed, splitIdentity(named).domain);
  if (reached === identity) return;
  const context = { reached };
  if (landed === account) {
    const where = domain === null ? "outside any JetStream domain" : `in JetStream domain ${domain}`;
    throw new RelightError(
      "NO_CREDENTIALS",
      `the account's streams are ${where} and cannot be reached from this server`,
      { context },
    );
  }
  throw new RelightError("NO_CREDENTIALS", `the credentials belong to a different account (${landed})`, {
    context,
    hint: "Check the credentials. If the servers use auth callout, check which account it assigns to this user.",
  });
}

/** Connects to the system account. The caller closes the connection. Throws what `connect` throws. */
export async function logInAsSystem(
  { signal }: Context,
  { settings, told }: Pick<Login, "settings" | "told">,
): Promise<NatsConnection> {
  return await orAnnouncedServers(
    settings,
    () => told,
    async (to) => (await connectGuarded(to, { signal })).connection,
  ).catch((error: unknown) => {
    const hint = `Check ${Flag.systemCreds}, ${Flag.systemNkey}, ${Flag.systemUser} and ${Flag.systemPassword}, or ${Flag.systemContext}.`;
    throw namingUser(error, "system account user", hint);
  });
}

/** With several users, a refusal has to say whose it is. Other errors stay as they are. */
export function namingUser(error: unknown, user: string, hint: string): unknown {
  if (!isRelightError(error, "AUTH_FAILED")) return error;
  const { message, context } = error;
  return new RelightError("AUTH_FAILED", `${user}: ${message}`, { cause: error, context, hint });
}

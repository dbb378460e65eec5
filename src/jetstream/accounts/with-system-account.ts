import type { NatsConnection } from "@nats-io/nats-core";
import { announcedServers } from "../connection/announced-servers.ts";
import type { ConnectionSettings } from "../connection/connection-settings.ts";
import type { Session } from "../session.ts";
import { logInAsSystem } from "./log-in.ts";
import type { Logins } from "./logins.ts";

export interface SystemLogin {
  /** Called for each connection, because a context may have changed. */
  readonly settings: () => ConnectionSettings;
  /** A connection to reuse while it is open. The session may outlast it. */
  readonly shared?: (() => NatsConnection | undefined) | undefined;
}

/** Undefined without a user of the system account. Pure. */
export function systemLoginOf(
  { system, systemOnDemand }: Pick<Logins, "system" | "systemOnDemand">,
  shared?: NatsConnection,
): SystemLogin | undefined {
  const settings = system ? () => system : systemOnDemand;
  return settings && { settings, shared: () => shared };
}

/** Gives a session access to the system account. It does not connect until `borrowSystem` is called. */
export function withSystemAccount(session: Session, login: SystemLogin | undefined): Session {
  if (!login) return session;
  const borrowSystem: Session["borrowSystem"] = async (context) => {
    const shared = login.shared?.();
    if (shared && !shared.isClosed()) return { connection: shared, [Symbol.asyncDispose]: async () => {} };
    const told = announcedServers(session.api.connection);
    const connection = await logInAsSystem(context, { settings: login.settings(), told });
    return { connection, [Symbol.asyncDispose]: () => connection.close() };
  };
  return { ...session, borrowSystem };
}

import type { NatsConnection } from "@nats-io/nats-core";
import type { Context } from "../system/context.ts";
import { watchClustering } from "./clustering.ts";
import { JetStreamApi, type JetStreamApiOptions } from "./jetstream-api.ts";
import type { Wire } from "./wire/wire.ts";

/**
 * The connections for the operations on one account: the API on an ordinary connection, and dedicated ones for
 * snapshots and restores.
 */
export interface Session extends AsyncDisposable {
  readonly api: JetStreamApi;
  readonly apiOptions: JetStreamApiOptions;
  /** See `loginIds`. Undefined if the session was not opened from connection settings. */
  readonly logins?: readonly string[] | undefined;
  /** Opens a connection for one snapshot or restore that does not reconnect. The caller closes it. */
  dedicate(): Promise<Wire>;
  /** Set if a user of the system account is configured. The caller disposes of the result. Throws what `connect` throws. */
  readonly borrowSystem?: ((context: Context) => Promise<BorrowedConnection>) | undefined;
}

export interface BorrowedConnection extends AsyncDisposable {
  readonly connection: NatsConnection;
}

export interface SessionOptions extends JetStreamApiOptions {
  readonly connect: () => Promise<NatsConnection>;
  readonly dedicate: () => Promise<Wire>;
  readonly logins?: Session["logins"];
}

/** Connects. Throws the errors of `connect`: CONNECT_FAILED, AUTH_FAILED. */
export async function openSession(options: SessionOptions): Promise<Session> {
  const { connect, dedicate, logins, ...apiOptions } = options;
  const connection = await connect();
  const api = new JetStreamApi(connection, apiOptions);
  await watchClustering(api);
  return {
    api,
    apiOptions,
    dedicate,
    logins,
    [Symbol.asyncDispose]: () => connection.close(),
  };
}

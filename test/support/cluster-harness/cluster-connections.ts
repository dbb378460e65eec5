import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import type { Session } from "../../../src/jetstream/session.ts";
import { openTestSession } from "../open-test-session.ts";

/** The connections to observe a cluster: a session of the account with the streams, and one of the system account. */
export interface ClusterConnections extends AsyncDisposable {
  readonly session: Session;
  readonly system: NatsConnection;
}

/** Connects only to these nodes. */
export async function connectToCluster(urls: readonly string[]): Promise<ClusterConnections> {
  await using opening = new AsyncDisposableStack();
  const session = opening.use(await openTestSession(urls.join(","), "5s"));
  const system = await connect({ servers: [...urls], user: "sys", pass: "sys", ignoreClusterUpdates: true });
  opening.defer(() => system.close());
  const resources = opening.move();
  return { session, system, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}

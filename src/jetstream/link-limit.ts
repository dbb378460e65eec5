import type { StreamInfo } from "./api-types.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
import type { Wire } from "./wire/wire.ts";

/** What we assume of the servers on the way, which do not tell their `max_payload`. */
const defaultMaxPayload = 1024 * 1024;

/**
 * The size of the largest message that may come from a stream's leader, in bytes. A server closes a leaf connection, for
 * all of its users, if a message on it is larger than the server's `max_payload`. Routes and clients have no such limit.
 * A client cannot tell a gateway from a leaf connection, so every other cluster counts as limited.
 */
export function linkLimit({ connection }: JetStreamApi<Wire>, { cluster }: Pick<StreamInfo, "cluster">): number {
  const { cluster: ours, server_name: server, max_payload: maxPayload = defaultMaxPayload } = connection.info ?? {};
  // Only a server without routes and leaf connections leaves the cluster out.
  const isOurs = !cluster || (cluster.name ? cluster.name === ours : cluster.leader === server);
  return isOurs ? Number.POSITIVE_INFINITY : Math.min(maxPayload, defaultMaxPayload);
}

import type { NatsConnection } from "@nats-io/nats-core";
import { knownClustering } from "./clustering.ts";

/** A server process of the JetStream that has an account's streams. */
export interface StreamServer {
  /** Changes at each restart. */
  readonly id: string;
  readonly name: string;
  readonly isClustered: boolean;
}

/** The domain in an API prefix or subject, such as "edge" in "$JS.edge.API.INFO". Pure. */
export const parseApiDomain = (subject: string): string | undefined => /^\$JS\.([^.]+)\.API(?:\.|$)/.exec(subject)?.[1];

/** The connected server, unless the streams are elsewhere: in another domain, or behind an imported API. */
export function findStreamServer({
  connection,
  prefix,
}: {
  readonly connection: NatsConnection;
  readonly prefix: string;
}): StreamServer | undefined {
  if (prefix === "$JS.API") return serverOfDomain(connection, Reflect.get(connection.info ?? {}, "domain"));
  const domain = parseApiDomain(prefix);
  return domain === undefined ? undefined : serverOfDomain(connection, domain);
}

/** The connected server, if it runs the JetStream of this domain. */
export function serverOfDomain(
  connection: Pick<NatsConnection, "info"> | undefined,
  domain: string | undefined,
): StreamServer | undefined {
  const info = connection?.info;
  if (!connection || !info?.jetstream || Reflect.get(info, "domain") !== domain) return undefined;
  // Without a verdict: a standalone leaf node reports its own name as its cluster.
  const isClustered = knownClustering(connection) ?? info.cluster !== info.server_name;
  return { id: info.server_id, name: info.server_name, isClustered };
}

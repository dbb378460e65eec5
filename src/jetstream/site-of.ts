import type { JetStreamApi } from "./jetstream-api.ts";

/**
 * Names by which the servers of a connection can be recognised later: the cluster's, or else the server's. A server
 * without a name makes one up at each start, so its address is added.
 */
export function siteOf({ connection: { info } }: Pick<JetStreamApi, "connection">): readonly string[] {
  if (info === undefined) return [];
  if (info.cluster) return [info.cluster];
  return info.server_name === info.server_id ? [info.server_id, `${info.host}:${info.port}`] : [info.server_name];
}

/** Whether two results of {@link siteOf} have no name in common. An unknown site may be any. */
export const isOtherSite = (one: readonly string[] = [], other: readonly string[] = []): boolean =>
  one.length > 0 && other.length > 0 && !one.some((name) => other.includes(name));

import { jsonIn } from "../formats/json/server-json.ts";
import type { JetStreamApi } from "./jetstream-api.ts";

/** Enough for a round trip between continents on a busy link. A cluster that does not exist costs all of it. */
const timeoutMs = 3_000;

interface Statistics {
  readonly server?: { readonly cluster?: string; readonly domain?: string };
}

/**
 * Whether a server of the named cluster answers in the connected server's domain. An ordinary user cannot list clusters,
 * but every server answers a request for the statistics of the user's own account. Never throws.
 */
export async function clusterResponds({ connection, info }: JetStreamApi, cluster: string): Promise<boolean> {
  const domain = (info as Statistics["server"])?.domain;
  const request = JSON.stringify({ cluster, exact_match: true, include_unused: true });
  try {
    const replies = await connection.requestMany("$SYS.REQ.ACCOUNT.PING.STATZ", request, { maxWait: timeoutMs });
    for await (const reply of replies) {
      const server = jsonIn<Statistics | null>(reply.string())?.server;
      // Older servers match any cluster whose name contains the requested one.
      if (server?.cluster === cluster && server.domain === domain) return true;
    }
  } catch {
    // Without the permission to ask, the cluster is not known to be available.
  }
  return false;
}

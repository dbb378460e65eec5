import { claimsOf } from "../../jetstream/accounts/account-jwt.ts";
import { type Site, splitIdentity } from "../../jetstream/accounts/site.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";

/** One JetStream of a drill. */
export interface DrillDomain {
  readonly domain: string | null;
  readonly servers: 1 | 3 | 5;
  /** The accounts with streams in it. */
  readonly accounts: readonly string[];
}

/** The fewest servers that can stand in for a site. */
export interface SiteLayout {
  readonly hub: DrillDomain;
  /** Each is connected to the hub. */
  readonly leaves: readonly DrillDomain[];
}

type Stream = Pick<StreamRecord, "account" | "config">;

/** Pure. */
export function siteLayout(site: Site, streams: readonly Stream[]): SiteLayout {
  const replicas = drillReplicas(site);
  const byDomain = Map.groupBy(streams, ({ account }) => splitIdentity(account).domain);
  const accepting = site.servers.find(({ settings }) => (settings.leaf as { port?: number } | undefined)?.port);
  // Streams in no domain are reached only through their own servers.
  const hub = byDomain.has(null) ? null : ((accepting ?? site.servers[0])?.domain ?? null);
  const describe = (domain: string | null): DrillDomain => {
    const own = byDomain.get(domain) ?? [];
    const maxReplicas = own.reduce((count, stream) => Math.max(count, replicas(stream)), 1);
    const accounts = [...new Set(own.map(({ account }) => splitIdentity(account).account))];
    return { domain, servers: clusterSizeFor(maxReplicas), accounts };
  };
  return { hub: describe(hub), leaves: [...byDomain.keys()].filter((domain) => domain !== hub).map(describe) };
}

function clusterSizeFor(replicas: number): DrillDomain["servers"] {
  if (replicas > 3) return 5;
  return replicas > 1 ? 3 : 1;
}

/** A stream gets one replica in a drill, unless the limits of its account depend on the number of replicas. Pure. */
export function drillReplicas({ accounts }: Pick<Site, "accounts">): (stream: Stream) => number {
  const hasTiers = (jwt: string | null): boolean =>
    Object.keys((claimsOf(jwt ?? "").nats?.limits as { tiered_limits?: object })?.tiered_limits ?? {}).length > 0;
  const tiered = new Set(accounts.filter(({ jwt }) => hasTiers(jwt)).map(({ id }) => id));
  return ({ account, config }) => (tiered.has(splitIdentity(account).account) ? config.num_replicas || 1 : 1);
}

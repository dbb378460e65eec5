// Maintains a site's list of stays, oldest first. A stay is a period in which the site ran on one set of server
// processes. A restart or a failover begins a new stay, while another node of the same cluster joins the current one.

import { compareNames, type SeenServer, shareAddress, sharePlace, shareProcess } from "../../jetstream/seen-server.ts";
import { currentServers, isUnseen, type KnownSite, type Stay, serversOf } from "../../repository/known-site.ts";
import { isRelated, type Kinship } from "./site-lineage.ts";

type Servers = readonly SeenServer[];

/** Bounds the size of a site's note: stays, servers per stay, addresses per server, and former servers. */
const limits = { stays: 8, servers: 16, addresses: 8, left: 32 };

/** Extends the last stay with the connected servers, or appends a new stay. Pure. */
export function withStay(stays: readonly Stay[], current: Stay, kinship: Kinship | undefined): readonly Stay[] {
  const last = stays.at(-1);
  // The client is connected to another cluster, but sees the streams in the cluster that had them (`isInPlace`).
  const isBehindGateway = kinship?.isInPlace && compareNames(last?.servers ?? [], current.servers) === "different";
  const isSameStay = last && (shareProcess(last.servers, current.servers) || kinship?.isSameCluster || isBehindGateway);
  // A guessed stay was derived from snapshots of an older release. The first servers that match them replace it.
  if (last?.isGuessed && (isSameStay || (kinship && isRelated(kinship)))) {
    return [...stays.slice(0, -1), { ...current, since: last.since }];
  }
  if (last && isSameStay)
    return [...stays.slice(0, -1), { ...last, servers: joinServers(last.servers, current.servers) }];
  const withoutPlaceholders = stays.filter((stay) => !isUnseen({ stays: [stay] }));
  return trimStays([...withoutPlaceholders, current]);
}

/** Whether a site's last stay is a new one, at another address and with no sign of the same cluster. Pure. */
export function hasOtherServers(before: KnownSite, after: KnownSite): boolean {
  const former = currentServers(before);
  const present = currentServers(after);
  const isUnknown = former.every(({ addresses }) => addresses.length === 0);
  const isNearby = shareProcess(former, present) || sharePlace(former, present);
  return !isUnknown && !isNearby && former[0]?.domain === present[0]?.domain;
}

/** Merges restarts before it drops the oldest stay, so that frequent restarts do not evict an old host. */
function trimStays(stays: readonly Stay[]): readonly Stay[] {
  if (stays.length <= limits.stays) return stays;
  const restartIndex = stays.findIndex(({ servers }, index) => {
    const next = stays[index + 1]?.servers ?? [];
    return shareAddress(servers, next) && compareNames(servers, next) !== "different";
  });
  const before = stays[restartIndex];
  const after = stays[restartIndex + 1];
  return before && after ? stays.toSpliced(restartIndex, 2, { ...after, since: before.since }) : stays.slice(1);
}

function joinServers(recorded: Servers, live: Servers): Servers {
  const joined = new Map(recorded.map((server) => [server.id, server]));
  for (const server of live) {
    // Keep the recorded peers. They change often, and each change would rewrite the site's note.
    const existing = joined.get(server.id) ?? server;
    const addresses = [...new Set([...existing.addresses, ...server.addresses])];
    joined.set(server.id, { ...existing, addresses: addresses.slice(-limits.addresses) });
  }
  return [...joined.values()].slice(-limits.servers);
}

/**
 * Moves a site to the servers of `current`, and records its other servers in `left`. `targetStays` are the earlier
 * stays of the new servers. The cluster peers and leaf nodes in those stays become part of the site too. Pure.
 */
export function leavingOthers(site: KnownSite, current: Stay, targetStays: readonly Stay[]): KnownSite {
  const isMember = (server: SeenServer): boolean => {
    const isInOtherDomain = current.servers.every(({ domain }) => domain !== server.domain);
    const isInSameCluster = server.cluster !== undefined && compareNames([server], current.servers) === "same";
    return isInOtherDomain || isInSameCluster;
  };
  const last = targetStays.at(-1)?.servers.filter(({ id }) => id !== "") ?? [];
  const members = [...serversOf({ stays: targetStays }).toReversed().filter(isMember), ...last];
  const servers = joinServers(members, current.servers);
  const left = [...(site.left ?? []), ...serversOf(site).toReversed()].filter(
    (server) => !shareProcess([server], servers),
  );
  return { ...site, stays: [{ ...current, servers }], left: left.slice(-limits.left) };
}

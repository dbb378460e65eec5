import { compareNames, type SeenServer, shareAddress, sharePlace, shareProcess } from "../../jetstream/seen-server.ts";
import { currentServers, isUnseen, type KnownSite, type Stay, serversOf } from "../../repository/known-site.ts";
import { isRelated, type Kinship } from "./site-lineage.ts";

type Servers = readonly SeenServer[];

/** A site remembers this many stays, this many servers and addresses of each, and this many servers that it has left. */
const most = { stays: 8, servers: 16, addresses: 8, left: 32 };

/** The stays of a site that is found on these servers now. Pure. */
export function withStay(stays: readonly Stay[], now: Stay, kinship: Kinship | undefined): readonly Stay[] {
  const last = stays.at(-1);
  const isBehindGateway = kinship?.isInPlace && compareNames(last?.servers ?? [], now.servers) === "different";
  const goesOn = last && (shareProcess(last.servers, now.servers) || kinship?.isSameCluster || isBehindGateway);
  // The first servers that continue old snapshots have made them.
  if (last?.isGuessed && (goesOn || (kinship && isRelated(kinship)))) {
    return [...stays.slice(0, -1), { ...now, since: last.since }];
  }
  if (last && goesOn) return [...stays.slice(0, -1), { ...last, servers: joinServers(last.servers, now.servers) }];
  return fewer([...stays.filter((stay) => !isUnseen({ stays: [stay] })), now]);
}

/** Whether a site's last stay is a new one, at another address and with no sign of the same cluster. Pure. */
export function hasOtherServers(before: KnownSite, now: KnownSite): boolean {
  const former = currentServers(before);
  const present = currentServers(now);
  const isUnknown = former.every(({ addresses }) => addresses.length === 0);
  const isNearby = shareProcess(former, present) || sharePlace(former, present);
  return !isUnknown && !isNearby && former[0]?.domain === present[0]?.domain;
}

/** Restarts are forgotten first, so that a site remembers an old host however often the new one is restarted. */
function fewer(stays: readonly Stay[]): readonly Stay[] {
  if (stays.length <= most.stays) return stays;
  const at = stays.findIndex(({ servers }, index) => {
    const next = stays[index + 1]?.servers ?? [];
    return shareAddress(servers, next) && compareNames(servers, next) !== "different";
  });
  const before = stays[at];
  const after = stays[at + 1];
  return before && after ? stays.toSpliced(at, 2, { ...after, since: before.since }) : stays.slice(1);
}

function joinServers(known: Servers, live: Servers): Servers {
  const joined = new Map(known.map((server) => [server.id, server]));
  for (const server of live) {
    // Its peers come and go, and that is not worth a note.
    const first = joined.get(server.id) ?? server;
    const addresses = [...new Set([...first.addresses, ...server.addresses])];
    joined.set(server.id, { ...first, addresses: addresses.slice(-most.addresses) });
  }
  return [...joined.values()].slice(-most.servers);
}

/**
 * A site that is on the servers of `now`, and has left all others. `own`: its stays that those servers may have had.
 * The other members of their cluster and their leaf nodes stay with the site. Pure.
 */
export function leavingOthers(site: KnownSite, now: Stay, own: readonly Stay[]): KnownSite {
  const isMember = (server: SeenServer): boolean =>
    now.servers.every(({ domain }) => domain !== server.domain) ||
    (server.cluster !== undefined && compareNames([server], now.servers) === "same");
  const last = own.at(-1)?.servers.filter(({ id }) => id !== "") ?? [];
  const members = [...serversOf({ stays: own }).toReversed().filter(isMember), ...last];
  const servers = joinServers(members, now.servers);
  const left = [...(site.left ?? []), ...serversOf(site).toReversed()].filter((one) => !shareProcess([one], servers));
  return { ...site, stays: [{ ...now, servers }], left: left.slice(-most.left) };
}

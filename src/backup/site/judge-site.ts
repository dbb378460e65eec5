import {
  areRivals,
  compareNames,
  type SeenServer,
  shareAddress,
  sharePeer,
  shareProcess,
} from "../../jetstream/seen-server.ts";
import { isUnseen, type KnownSite, type Stay, serversOf } from "../../repository/known-site.ts";
import type { Kinship } from "./stream-kinship.ts";

/** Whether servers are a site. */
export interface Verdict {
  readonly isSite: boolean;
  /** Undefined if the servers' ids were enough. */
  readonly kinship?: Kinship | undefined;
  /** Stays that were taken for this site's, and are another one's. Unless `isSite`, they are those of the servers. */
  readonly mistaken: readonly Stay[];
}

/** Compares the live streams with the site's last backups up to a time. */
export type LookAtData = (until?: Date) => Promise<Kinship>;

type Servers = readonly SeenServer[];

/** Whether the site was last found on one of these very processes. Pure. */
export const isStillThere = ({ stays }: KnownSite, live: Servers): boolean =>
  shareProcess(stays.at(-1)?.servers ?? [], live);

/**
 * Judges servers that may be this site by their names, their address or their data. In doubt they are the site, because
 * a false new site would hide a loss. A wrong guess comes out when the histories take turns. Throws what `look` throws.
 */
export async function judgeSite(site: KnownSite, live: Servers, look: LookAtData): Promise<Verdict> {
  const { stays } = site;
  if (isStillThere(site, live)) return { isSite: true, mistaken: [] };
  const kinship = await look();
  const isOther = kinship.kind === "foreign" || kinship.kind === "fork";
  const known = stays.findLastIndex(({ servers }) => shareProcess(servers, live));
  const own = known >= 0 ? known : returnedTo(stays, live, kinship);
  const [stay, next] = [stays[own], stays[own + 1]];
  if (stay === undefined || next === undefined) return { isSite: !isOther, kinship, mistaken: [] };

  const later = stays.slice(own + 1);
  const others = serversOf({ stays: later });
  const isProven = known >= 0 && areRivals(live, others);
  if (known >= 0 && !isProven && !mayBeTwoClusters(live, others, kinship))
    return { isSite: true, kinship, mistaken: [] };
  const then = isProven ? undefined : await look(new Date(next.since));
  const wasHere = then === undefined || ("isSameCopy" in then && then.isSameCopy);
  const areGuests = haveOlderClaim(later, stays.slice(0, own), live) || (isProven && isCopyOf(later, stay, kinship));
  if (areGuests && (wasHere || isOther || stay.isRestored)) {
    const mistaken = stays.filter((one) => one === stay || shareProcess(one.servers, live));
    return { isSite: false, kinship, mistaken };
  }
  return wasHere ? { isSite: true, kinship, mistaken: later } : { isSite: !isOther, kinship, mistaken: [] };
}

/** The live server has run all the while. The others may be of its own cluster, and have seen a loss that is undone now. */
function mayBeTwoClusters(live: Servers, others: Servers, kinship: Kinship): boolean {
  if (sharePeer(live, others)) return false;
  if (kinship.kind === "earlier") return kinship.overlaps || !shareAddress(live, others);
  return "isSameCopy" in kinship ? !kinship.isSameCopy : kinship.kind !== "nothing";
}

/**
 * The earlier stay that restarted servers go on from, or -1. Their data alone does not tell: a volume that comes back
 * after a loss has an earlier history too, and what was written meanwhile is then lost.
 */
function returnedTo(stays: readonly Stay[], live: Servers, kinship: Kinship): number {
  const lastWith = (test: (servers: Servers) => boolean): number => stays.findLastIndex(({ servers }) => test(servers));
  const { kind } = kinship;
  if (kind === "continues" || kind === "nothing") return -1;
  const byName = lastWith((servers) => compareNames(servers, live) === "same");
  if (byName >= 0 && compareNames(stays.at(-1)?.servers ?? [], live) === "different") return byName;
  if (kind === "lost") return -1;
  const byAddress = lastWith((servers) => shareAddress(servers, live));
  if (kind !== "earlier") return byAddress;
  const branch = stays.findLastIndex(({ since }) => since <= kinship.branchAt);
  const hasReturned = byAddress < 0 ? stays[branch]?.isGuessed : byAddress <= branch;
  return kinship.overlaps || hasReturned ? branch : -1;
}

/** Whether the later servers were the site even before the live ones came. */
const haveOlderClaim = (later: readonly Stay[], earlier: readonly Stay[], live: Servers): boolean => {
  const [after, before] = [serversOf({ stays: later }), serversOf({ stays: earlier })];
  if (shareProcess(before, live)) return false;
  const byName = compareNames(after, before) === "same" && compareNames(live, before) === "different";
  return byName || shareProcess(after, before);
};

/** Whether a restore has made the live servers a copy of the later ones, which have only been restarted. */
const isCopyOf = (later: readonly Stay[], own: Stay, { kind }: Kinship): boolean =>
  own.isRestored === true && !later.some(({ isRestored }) => isRestored) && kind !== "foreign" && kind !== "earlier";

/** A site remembers this many stays, and this many servers and addresses of each. */
const most = { stays: 8, servers: 16, addresses: 8 };

/** The stays of a site that is found on these servers now. Pure. */
export function withStay(stays: readonly Stay[], now: Stay, kinship: Kinship | undefined): readonly Stay[] {
  const last = stays.at(-1);
  const isShared = kinship !== undefined && "isSameCopy" in kinship;
  // Each connection to a cluster may meet another server. One with the very streams of the last backup is no news.
  const isMember =
    isShared &&
    kinship.isSameCopy &&
    now.servers.every(({ cluster }) => cluster) &&
    last?.servers.some(({ id }) => kinship.serverIds?.includes(id));
  const goesOn = last && (shareProcess(last.servers, now.servers) || isMember);
  const joined = last && goesOn && !last.isGuessed && { ...last, servers: joinServers(last.servers, now.servers) };
  if (joined) return [...stays.slice(0, -1), joined];
  // The first site that continues old snapshots has made them.
  if (last?.isGuessed && (goesOn || isShared)) return [...stays.slice(0, -1), { ...now, since: last.since }];
  return [...stays.filter((stay) => !isUnseen({ stays: [stay] })), now].slice(-most.stays);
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

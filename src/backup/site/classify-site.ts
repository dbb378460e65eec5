// Decides whether the connected servers are one particular site, that is, one NATS installation in the repository.
//
// No single attribute proves that: server ids change at each restart, and names and addresses get reused. So the rules
// combine them with the kinship, which is the result of comparing the live streams with the site's backups. A stay is a
// period in which the site ran on one set of server processes.
//
// By `kinship.kind`, the live streams have the last backed-up messages ("continues"), have since deleted them ("lost"),
// or end before them ("behind"). Those three are related. "fork" (same start, then other messages) and "foreign" are
// contrary, and "nothing" is inconclusive. `sharedUntil` is the time of the newest common message. `isInPlace` means
// that a stream is still in the cluster that had it at the backup.

import { compareNames, type SeenServer, shareAddress, sharePlace, shareProcess } from "../../jetstream/seen-server.ts";
import { isStillThere, type KnownSite, type Question, serversOf } from "../../repository/known-site.ts";
import { findEarlierStay } from "./earlier-stay.ts";
import { isContrary, isRelated, type Kinship } from "./site-lineage.ts";

type Servers = readonly SeenServer[];

/**
 * How the connected servers relate to a site. If they used to be the site, `displacedAt` is when others took over, and
 * `hasRunAllAlong` means that they have not restarted since.
 */
export interface Verdict extends Pick<Question, "displacedAt" | "hasRunAllAlong"> {
  /**
   * - `site`: they are the site.
   * - `claim`: they may be the site, but so may other servers. The operator has to decide.
   * - `left`: the operator has moved the site away from them.
   * - `other`: they are unrelated.
   */
  readonly kind: "site" | "claim" | "left" | "other";
  /** Undefined if the servers' ids were enough. */
  readonly kinship?: Kinship | undefined;
}

/** Queries about one site that cost requests, and so run only when needed. Times are RFC 3339. */
export interface BackupQueries {
  /** Compares the live streams with the site's last backups, or with the last ones before a time. */
  kinship(before?: string): Promise<Kinship>;
  hasSnapshots(from: string, until?: string): Promise<boolean>;
}

/** What the caller knows about the servers, beyond what they and the backups show. */
export interface Testimony {
  /** The operator has specified this site's name for the servers. */
  readonly isNamed?: boolean | undefined;
  /** A restore has filled the servers with the site's backups. */
  readonly isRestored?: boolean | undefined;
}

/**
 * The first rule that applies decides. Servers that the site has left, or that return after a failover, are checked
 * before resemblance, because they resemble the site too. See docs/design/sites.md. Throws what `backups` throws.
 */
export async function classifySite(
  site: KnownSite,
  connected: Servers,
  backups: BackupQueries,
  testimony: Testimony = {},
): Promise<Verdict> {
  if (isStillThere(site, connected)) return { kind: "site" };
  const kinship = await backups.kinship();
  if (hasLeft(site, connected, kinship)) return { kind: "left", kinship };
  const verdictOnReturn = await classifyReturningServers(site, connected, backups, kinship);
  if (verdictOnReturn) return { ...verdictOnReturn, kinship };
  return { kind: classifyByResemblance(site, connected, kinship, testimony), kinship };
}

function classifyByResemblance(
  site: KnownSite,
  connected: Servers,
  kinship: Kinship,
  { isNamed: isNamedByOperator, isRestored }: Testimony,
): Verdict["kind"] {
  const siteServers = serversOf(site);
  if (shareProcess(siteServers, connected) || kinship.isSameCluster) return "site";

  // Streams that contradict the backups are never accepted without the operator.
  const serverNames = kinship.isInPlace ? "same" : compareNames(siteServers, connected);
  if (isContrary(kinship)) {
    const isClone = kinship.kind === "fork" && serverNames !== "different";
    return isNamedByOperator || isClone || shareAddress(siteServers, connected) ? "claim" : "other";
  }

  // `sharePlace` is wider than `shareAddress`: it also accepts a common peer that both clusters announce.
  const isAtAddress = sharePlace(siteServers, connected) || (lackAddresses(siteServers) && serverNames === "same");
  // After a move, the site's name is no longer enough, because the old servers' cron jobs use it too.
  const looksLikeSite = isNamedByOperator || isRelated(kinship);
  if (looksLikeSite && !isRestored && mayBeFormerServers(site, connected, kinship, isAtAddress)) return "claim";
  if (isAtAddress || hasAnonymousServers(site) || kinship.kind === "continues") return "site";

  return classifyAtNewAddress(serverNames, kinship, { isNamed: isNamedByOperator, isRestored });
}

/** Neither the address nor the last backed-up messages identify the servers, which leaves only names. */
function classifyAtNewAddress(
  serverNames: ReturnType<typeof compareNames>,
  kinship: Kinship,
  { isNamed: isNamedByOperator, isRestored }: Testimony,
): Verdict["kind"] {
  const serverNamesFit = serverNames === "same" || (serverNames === "unknown" && isRelated(kinship));
  if (!isNamedByOperator && !serverNamesFit) return "other";
  // Outdated data at another address may be on an old host.
  if (kinship.kind === "behind" && !isRestored) return "claim";
  // Another installation may use the same server names.
  if (kinship.kind === "nothing" && !isNamedByOperator) return "claim";
  return "site";
}

/** Snapshots of earlier releases record no server addresses. */
const lackAddresses = (servers: Servers): boolean => servers.every(({ addresses }) => addresses.length === 0);

/** Snapshots of the first release record no server names either, so any servers may be those of the site. */
function hasAnonymousServers(site: KnownSite): boolean {
  const servers = serversOf(site);
  const isInferredFromSnapshots = site.stays.some(({ isGuessed }) => isGuessed);
  return isInferredFromSnapshots && lackAddresses(servers) && servers.every(({ name }) => name === undefined);
}

/** Whether the site was moved away from these servers. They keep its old data, and may keep running. Pure. */
function hasLeft(site: KnownSite, connected: Servers, kinship: Kinship): boolean {
  const currentServers = serversOf(site);
  const formerServers = site.left ?? [];
  const currentNameMatch = compareNames(currentServers, connected);
  const formerNameMatch = compareNames(formerServers, connected);

  const seesSiteThroughGateway = kinship.isSameCluster && kinship.isInPlace && currentNameMatch === "different";
  if (seesSiteThroughGateway) return false;
  if (kinship.isLeftCluster || shareProcess(formerServers, connected)) return true;
  if (formerNameMatch === "same" && currentNameMatch !== "same") return true;

  // The new servers may have taken over the old address. Only they have messages from after the move.
  if ((kinship.sharedUntil ?? 0) > moveTimeMs(site)) return false;
  const isCurrentMember =
    sharePlace(currentServers, connected) || (kinship.isSameCluster && currentNameMatch === "same");
  return sharePlace(formerServers, connected) && formerNameMatch !== "different" && !isCurrentMember;
}

/** Whether these may be the servers from before a move, restarted under another address or name. Pure. */
function mayBeFormerServers(site: KnownSite, connected: Servers, kinship: Kinship, isAtSiteAddress: boolean): boolean {
  const formerServers = site.left ?? [];
  if (formerServers.length === 0) return false;
  const isAtFormerAddress = shareAddress(formerServers, connected);
  const resemblesFormerServers = isAtFormerAddress || compareNames(formerServers, connected) !== "different";
  if (!resemblesFormerServers) return false;

  // The site's current address clears them, unless the former servers had it too and the data is outdated.
  const isOutdatedAtFormerAddress = isAtFormerAddress && kinship.kind === "behind";
  if (isAtSiteAddress && !isOutdatedAtFormerAddress) return false;
  // So does a message from after the move.
  return (kinship.sharedUntil ?? 0) <= moveTimeMs(site);
}

/** A move resets the list of stays, so the first stay begins with it. */
const moveTimeMs = ({ stays }: KnownSite): number => Date.parse(stays[0]?.since ?? "");

/** Classifies servers that were the site until others took over. Returns undefined for any other servers. */
async function classifyReturningServers(
  site: KnownSite,
  connected: Servers,
  backups: BackupQueries,
  kinship: Kinship,
): Promise<Verdict | undefined> {
  // A hub and its leaf nodes are one site, so only servers of the same domain can displace each other.
  const stays = site.stays.filter(({ servers }) => servers.some(({ domain }) => domain === connected[0]?.domain));
  const index = await findEarlierStay({
    stays,
    live: connected,
    kinship,
    kinshipBefore: (time) => backups.kinship(time),
  });
  if (index === undefined) return undefined;
  const stay = stays[index];
  const nextStay = stays[index + 1];
  if (stay === undefined || nextStay === undefined) return undefined;

  const predecessors = serversOf({ stays: stays.slice(0, index) });
  const successors = serversOf({ stays: stays.slice(index + 1) });
  // A stand-in that was never backed up, as in a rehearsal, has never really been the site.
  const wasStandIn = stay.isRestored || shareProcess(predecessors, successors);
  if (wasStandIn && !(await backups.hasSnapshots(stay.since, nextStay.since))) return { kind: "claim" };

  const wereSuccessorsBackedUp = await backups.hasSnapshots(nextStay.since);
  if (!wereSuccessorsBackedUp) return { kind: "site" };

  // A rebuilt host has the old name, but no history of its own that a move could go back to.
  const isSameProcess = shareProcess(stay.servers, connected);
  const mayBeRebuilt = kinship.kind === "nothing" && !isSameProcess;
  if (mayBeRebuilt && !isRelated(await backups.kinship(nextStay.since))) return { kind: "claim" };
  return { kind: "claim", displacedAt: nextStay.since, hasRunAllAlong: isSameProcess || undefined };
}

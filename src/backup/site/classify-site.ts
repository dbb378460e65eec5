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

/** How the connected servers relate to a site. */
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
export interface Evidence {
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
 * before resemblance, because they resemble the site too. See docs/design/sites.md. Throws what `evidence` throws.
 */
export async function classifySite(
  site: KnownSite,
  live: Servers,
  evidence: Evidence,
  testimony: Testimony = {},
): Promise<Verdict> {
  if (isStillThere(site, live)) return { kind: "site" };
  const kinship = await evidence.kinship();
  if (hasLeft(site, live, kinship)) return { kind: "left", kinship };
  const verdictOnReturn = await classifyReturningServers(site, live, evidence, kinship);
  if (verdictOnReturn) return { ...verdictOnReturn, kinship };
  return { kind: classifyByResemblance(site, live, kinship, testimony), kinship };
}

function classifyByResemblance(
  site: KnownSite,
  live: Servers,
  kinship: Kinship,
  { isNamed, isRestored }: Testimony,
): Verdict["kind"] {
  const recorded = serversOf(site);
  if (shareProcess(recorded, live) || kinship.isSameCluster) return "site";

  const nameMatch = kinship.isInPlace ? "same" : compareNames(recorded, live);
  if (isContrary(kinship)) {
    const isClone = kinship.kind === "fork" && nameMatch !== "different";
    return isNamed || isClone || shareAddress(recorded, live) ? "claim" : "other";
  }

  // Snapshots of earlier releases record no address, and those of the first release no name either.
  const hasNoAddress = recorded.every(({ addresses }) => addresses.length === 0);
  const hasNoName = recorded.every(({ name }) => name === undefined);
  const isAnonymous = hasNoAddress && hasNoName && site.stays.some(({ isGuessed }) => isGuessed);
  // `sharePlace` is wider than `shareAddress`: it also accepts a common peer that both clusters announce.
  const isAtAddress = sharePlace(recorded, live) || (hasNoAddress && nameMatch === "same");

  // After a move, the site's name is no longer enough, because the old servers' cron jobs use it too.
  const looksLikeSite = isNamed || isRelated(kinship);
  if (looksLikeSite && !isRestored && mayBeFormerServers(site, live, kinship, isAtAddress)) return "claim";
  if (isAtAddress || isAnonymous || kinship.kind === "continues") return "site";

  const hasMatchingName = isNamed || nameMatch === "same" || (nameMatch === "unknown" && isRelated(kinship));
  if (!hasMatchingName) return "other";
  // Outdated data at another address may be on an old host.
  if (kinship.kind === "behind" && !isRestored) return "claim";
  // Another installation may use the same server names.
  if (kinship.kind === "nothing" && !isNamed) return "claim";
  return "site";
}

/** Whether the site was moved away from these servers. They keep its old data, and may keep running. Pure. */
function hasLeft(site: KnownSite, live: Servers, kinship: Kinship): boolean {
  const currentServers = serversOf(site);
  const formerServers = site.left ?? [];
  const currentNameMatch = compareNames(currentServers, live);
  const formerNameMatch = compareNames(formerServers, live);

  const seesSiteThroughGateway = kinship.isSameCluster && kinship.isInPlace && currentNameMatch === "different";
  if (seesSiteThroughGateway) return false;
  if (kinship.isLeftCluster || shareProcess(formerServers, live)) return true;
  if (formerNameMatch === "same" && currentNameMatch !== "same") return true;

  // The new servers may have taken over the old address. Only they have messages from after the move.
  if ((kinship.sharedUntil ?? 0) > moveTimeMs(site)) return false;
  const isCurrentMember = sharePlace(currentServers, live) || (kinship.isSameCluster && currentNameMatch === "same");
  return sharePlace(formerServers, live) && formerNameMatch !== "different" && !isCurrentMember;
}

/** Whether these may be the servers from before a move, restarted under another address or name. Pure. */
function mayBeFormerServers(site: KnownSite, live: Servers, kinship: Kinship, isAtSiteAddress: boolean): boolean {
  const formerServers = site.left ?? [];
  if (formerServers.length === 0) return false;
  const isAtFormerAddress = shareAddress(formerServers, live);
  if (!isAtFormerAddress && compareNames(formerServers, live) === "different") return false;
  const isOutdatedAtFormerAddress = isAtFormerAddress && kinship.kind === "behind";
  if (isAtSiteAddress && !isOutdatedAtFormerAddress) return false;
  return (kinship.sharedUntil ?? 0) <= moveTimeMs(site);
}

/** A move resets the list of stays, so the first stay begins with it. */
const moveTimeMs = ({ stays }: KnownSite): number => Date.parse(stays[0]?.since ?? "");

/** Classifies servers that were the site until others took over. Returns undefined for any other servers. */
async function classifyReturningServers(
  site: KnownSite,
  live: Servers,
  evidence: Evidence,
  kinship: Kinship,
): Promise<Verdict | undefined> {
  // A hub and its leaf nodes are one site, so only servers of the same domain can displace each other.
  const stays = site.stays.filter(({ servers }) => servers.some(({ domain }) => domain === live[0]?.domain));
  const index = await findEarlierStay({ stays, live, kinship, kinshipBefore: (time) => evidence.kinship(time) });
  if (index === undefined) return undefined;
  const stay = stays[index];
  const nextStay = stays[index + 1];
  if (stay === undefined || nextStay === undefined) return undefined;

  const predecessors = serversOf({ stays: stays.slice(0, index) });
  const successors = serversOf({ stays: stays.slice(index + 1) });
  // A stand-in that was never backed up, as in a rehearsal, has never really been the site.
  const wasStandIn = stay.isRestored || shareProcess(predecessors, successors);
  if (wasStandIn && !(await evidence.hasSnapshots(stay.since, nextStay.since))) return { kind: "claim" };

  const wereSuccessorsBackedUp = await evidence.hasSnapshots(nextStay.since);
  if (!wereSuccessorsBackedUp) return { kind: "site" };

  // A rebuilt host has the old name, but no history of its own that a move could go back to.
  const isSameProcess = shareProcess(stay.servers, live);
  const mayBeRebuilt = kinship.kind === "nothing" && !isSameProcess;
  if (mayBeRebuilt && !isRelated(await evidence.kinship(nextStay.since))) return { kind: "claim" };
  return { kind: "claim", displacedAt: nextStay.since, hasRunAllAlong: isSameProcess || undefined };
}

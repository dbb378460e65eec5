// Assigns the connected servers to a site, from the best match and the site name that the operator has specified.
//
// Two sets of servers must never share a backup history. Servers that may or may not be an existing site therefore get
// a site of their own and a claim to the other one, which the operator resolves. A vacant site is a placeholder without
// backups, which a restore or a starting agent has created. A site's `stays` are the periods that it spent on one set
// of server processes. A match's `kinship` is the result of comparing the live messages with the site's backups.

import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { compareNames, type SeenServer, serversText, shareAddress } from "../../jetstream/seen-server.ts";
import { currentServers, isStillThere, type KnownSite, serversOf } from "../../repository/known-site.ts";
import { newestEntries } from "../../repository/log/latest-followed.ts";
import type { Repository } from "../../repository/repository.ts";
import { isInService, unclearSite } from "../../repository/sites/pick-sites.ts";
import { hasBackups } from "../../repository/sites/site-list.ts";
import { findSiteClaim } from "../../repository/sites/site-questions.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { nameList } from "../../text/text.ts";
import { newestTime } from "../../time/newest-time.ts";
import { hasSameNames, isKnownSite, type Match, type SiteMatcher, sharesMessages } from "./match-site.ts";
import { restoresFrom } from "./take-servers.ts";

export interface Placement {
  /** The existing site that gets the backups. If undefined, a new site is created. */
  readonly assigned?: Match | undefined;
  /** The name to give to that site. */
  readonly name?: string | undefined;
  /** Another site that the servers claim to be. */
  readonly claim?: Match | undefined;
  /** Another site that they resemble, although they have a name of their own. */
  readonly lookalike?: KnownSite | undefined;
  /** The vacant site of the servers, which `assigned` replaces. */
  readonly replaced?: KnownSite | undefined;
}

export interface Search {
  readonly repository: Repository;
  readonly sites: readonly KnownSite[];
  readonly servers: readonly SeenServer[];
  readonly matcher: SiteMatcher;
  /** The site name that the operator has specified. */
  readonly name: string | undefined;
  /** The number of the site that wins a tie. */
  readonly preferred: number | undefined;
  readonly purpose: "backup" | "agent" | "restore";
}

/** Decides where servers belong, and writes nothing. Throws SITE_MISMATCH, SITE_UNCLEAR and the store's errors. */
export async function placeServers(search: Search): Promise<Placement> {
  const { sites, matcher, name, preferred } = search;
  const requestedSite = sites.find((site) => site.name === name && site.ended !== "removed" && isKnownSite(site));
  if (requestedSite) return await placeInRequestedSite(search, requestedSite);

  const bestMatches = await matcher.best(sites, preferred);
  if (bestMatches.length > 1) return placeAfterTie(search, bestMatches);
  const [match] = bestMatches;
  if (name !== undefined) return await placeUnderNewName(search, name, match);
  return match ? await placeInMatchingSite(search, match) : { claim: findMoveWithoutEffect(search) };
}

/**
 * Finds a site whose address and names still lead to servers that it has left. As a new site without a question, they
 * would give that address a healthy status, and hide the site's open losses.
 */
function findMoveWithoutEffect({ sites, servers, matcher }: Search): Match | undefined {
  const site = matcher.refuted.find((refuted) => {
    const current = currentServers(refuted);
    const looksAlike = shareAddress(current, servers) && compareNames(current, servers) !== "different";
    return looksAlike && isInService(refuted, sites);
  });
  return site && { site, kind: "claim" };
}

function placeAfterTie({ name, purpose }: Search, tied: readonly Match[]): Placement {
  // A new name says that the servers are none of those sites. An agent backs them up separately, and asks.
  if (name !== undefined || purpose === "agent") return { name };
  const sites = tied.map(({ site }) => site);
  throw unclearSite(`these servers match more than one site: ${nameList(sites.map((site) => site.name))}`, sites);
}

/** The operator has specified no site, and exactly one matches. */
async function placeInMatchingSite(search: Search, match: Match): Promise<Placement> {
  const isUncertain = match.kind === "claim" || (await mayBeRestartedCopy(search, match, search.sites));
  if (isUncertain) return { claim: match };
  const mayTakeOverOrigin =
    search.purpose !== "restore" &&
    search.sites.length > 1 &&
    !match.site.question &&
    (await isVacant(search, match.site));
  return mayTakeOverOrigin ? await placeRestoredServers(search, match) : { assigned: match };
}

/**
 * Whether the servers may really be one of `possibleCopies` that was restored from the matching site. For example,
 * staging is restored from prod, and restarts with new server names and addresses. It then matches prod by its
 * messages. A shared message or a backup of the copy from after the restore rules that out.
 */
async function mayBeRestartedCopy(
  { repository, servers }: Search,
  { site, kinship }: Match,
  possibleCopies: readonly KnownSite[],
): Promise<boolean> {
  if (!kinship || kinship.isSameCluster) return false;
  if (shareAddress(serversOf(site), servers) || hasSameNames(site, servers)) return false;
  const copies = possibleCopies.filter(
    (candidate) => !candidate.ended && candidate.restoredFrom?.includes(site.number),
  );
  for (const copy of copies) {
    const restoredAt = (await restoresFrom(repository, site, copy)).at(-1)?.at;
    const hasOnlyRestoredMessages = restoredAt && (kinship.sharedUntil ?? 0) <= Date.parse(restoredAt);
    if (hasOnlyRestoredMessages && !(await hasBackupSince(repository.ofSite(copy), restoredAt))) return true;
  }
  return false;
}

const hasBackupSince = async (repository: Repository, time: string): Promise<boolean> =>
  [...(await newestEntries(repository)).values()].some(({ takenAt }) => takenAt > time);

/** Whether the site is only a placeholder: the operator has not named it, and it has no backups. */
const isVacant = async ({ repository }: Search, site: KnownSite): Promise<boolean> =>
  !site.isNamed && !(await hasBackups(repository, site));

/** At their first backup, restored servers take over the site of origin if they have its server names. */
async function placeRestoredServers(search: Search, vacant: Match): Promise<Placement> {
  const { sites, servers, matcher } = search;
  const withSameServerNames = sites.filter(
    (site) => site !== vacant.site && isInService(site, sites) && hasSameNames(site, servers),
  );
  // A restore from a directory does not tell whose backups those were.
  const origins = withSameServerNames.filter(({ number }) => vacant.site.restoredFrom?.includes(number) ?? true);
  const [origin, otherOrigin] = await Array.fromAsync(origins, (site) => matcher.judge(site, { isRestored: true }));
  if (!origin || otherOrigin || origin.kinship?.kind === "no-backups") return { assigned: vacant };
  return await decideTakeover(search, origin, vacant);
}

/** The operator has specified an existing site. Throws SITE_MISMATCH if the servers cannot be that site. */
async function placeInRequestedSite(search: Search, requested: KnownSite): Promise<Placement> {
  const { sites, servers, purpose } = search;
  const rival = await findRival(search, requested);
  if (!rival) return await assignRequestedSite(search, await matchRequestedSite(search, requested));

  const hasOpenClaim = findSiteClaim(sites, rival.site)?.other?.id === requested.id;
  if (hasOpenClaim) {
    if (purpose !== "restore") return { assigned: rival };
    throw mismatchError(
      requested,
      servers,
      `the servers belong to site ${rival.site.name} until the site conflict is resolved`,
    );
  }

  const isRivalVacant = await isVacant(search, rival.site);
  // If the requested site was restored from the rival's backups, having the rival's messages proves nothing.
  const mayBeCopyOfRival = await mayBeRestartedCopy(search, rival, [requested]);
  if (isRivalVacant)
    return await assignRequestedSite(search, await matchRequestedSite(search, requested, rival), rival);
  if (!mayBeCopyOfRival && outweighsRequest(rival, requested, servers))
    throw belongsToRivalError(requested, servers, rival);
  return await placeDespiteRival(search, requested, rival);
}

/** The one site that the servers match best, unless that is the requested site. */
async function findRival({ sites, matcher, preferred }: Search, requested: KnownSite): Promise<Match | undefined> {
  const [best, tied] = await matcher.best(sites, preferred ?? requested.number);
  if (tied || best?.kind !== "site") return undefined;
  return best.site.number === requested.number ? undefined : best;
}

/** Whether the servers have the rival's process ids, its messages, or server names that only the rival has. */
function outweighsRequest(rival: Match, requested: KnownSite, servers: readonly SeenServer[]): boolean {
  // A match has no kinship only if the process ids were enough.
  const isSameProcess = rival.kinship === undefined;
  if (isSameProcess || sharesMessages(rival)) return true;
  return hasSameNames(rival.site, servers) && !hasSameNames(requested, servers);
}

async function placeDespiteRival(search: Search, requested: KnownSite, rival: Match): Promise<Placement> {
  const { servers } = search;
  const match = await matchRequestedSite(search, requested);
  // A rebuilt host may still pass the name from its old cron job, although it is at the rival's address.
  const isAtRivalAddress = !shareAddress(serversOf(requested), servers) && shareAddress(serversOf(rival.site), servers);
  if (isAtRivalAddress && !sharesMessages(match)) throw belongsToRivalError(requested, servers, rival);
  return await assignRequestedSite(search, match);
}

/** Compares the servers with the site, counting the operator's request in its favor. Throws if the site has moved. */
async function matchRequestedSite({ matcher, servers }: Search, requested: KnownSite, vacant?: Match): Promise<Match> {
  const isRestored = vacant?.site.restoredFrom?.includes(requested.number);
  const match = await matcher.judge(requested, { isNamed: true, isRestored });
  if (requested.ended || match.kind === "left")
    throw mismatchError(requested, servers, "the site has moved to other servers");
  return match;
}

/** If the result is only a claim, a backup continues in a separate site, but a restore is refused. */
async function assignRequestedSite(search: Search, match: Match, vacant?: Match): Promise<Placement> {
  const placement = await decideTakeover(search, match, vacant);
  if (!placement.claim) return { ...placement, name: match.site.name };
  if (search.purpose === "restore")
    throw mismatchError(match.site, search.servers, "two sets of servers claim to be this site");
  return placement;
}

/** Prevents a split brain: restored servers take over a site only if its old servers have not been backed up since. */
async function decideTakeover({ repository }: Search, match: Match, vacant: Match | undefined): Promise<Placement> {
  if (match.kind === "left" || match.kind === "other") return { assigned: vacant };
  if (match.kind === "claim") return { assigned: vacant, claim: match };
  if (vacant === undefined) return { assigned: match };
  const haveRunBoth = await haveRunSideBySide(repository, match.site, vacant.site);
  return haveRunBoth ? { assigned: vacant, claim: match } : { assigned: match, replaced: vacant.site };
}

/**
 * Whether the site has a backup from after the first restore onto the new servers began, and which was not restored
 * there. The start counts rather than the end, because a restore takes time and may be resumed.
 */
async function haveRunSideBySide(repository: Repository, site: KnownSite, restoredSite: KnownSite): Promise<boolean> {
  const restoreStartTime = restoredSite.stays[0]?.since;
  if (!restoreStartTime) return false;
  const restores = await restoresFrom(repository, site, restoredSite);
  const restoredBackupTimes = new Map(restores.map((restore) => [keyOf(restore), restore.backups]));
  const lastBackups = await newestEntries(repository.ofSite(site));
  return [...lastBackups.values()].some((backup) => {
    const cutoffTime = newestTime([restoreStartTime, ...(restoredBackupTimes.get(keyOf(backup)) ?? [])]);
    return backup.takenAt > cutoffTime;
  });
}

/** A site takes the first name that somebody gives it. After that, only `site rename` changes its name. */
async function placeUnderNewName(search: Search, name: string, match: Match | undefined): Promise<Placement> {
  const { repository, servers } = search;
  if (match?.kind !== "site") return { name, lookalike: match?.site };
  const { site } = match;
  const isEmpty = !(await hasBackups(repository, site));
  if (!site.isNamed && isEmpty) return { assigned: match, name };
  if (await mayBeRehearsal(repository, site)) return { name, lookalike: site };

  // Only the same processes, or an evident restart of them, are that site. Other servers become a new one.
  const isRunning = isStillThere(site, servers);
  if (!isRunning && !looksRestarted(match, servers)) return { name, lookalike: site };
  if (!site.isNamed) return { assigned: match, name };
  if (isRunning) throw alreadyNamedError(site, servers, name);
  // A copy of its disks behind the same address looks just like a restart.
  return { name, claim: match };
}

/** Whether only a restore, and no backup since, links the site to its latest servers. They may hold a test copy. */
async function mayBeRehearsal(repository: Repository, site: KnownSite): Promise<boolean> {
  const stay = site.stays.at(-1);
  const lastBackupTime = (await repository.ofSite(site).snapshots({ newest: true })).at(-1)?.time.toISOString() ?? "";
  return stay?.isRestored === true && lastBackupTime < stay.since;
}

function looksRestarted(match: Match, servers: readonly SeenServer[]): boolean {
  const { site } = match;
  // A guessed stay comes from the snapshots of an earlier release, which record no address.
  const isAtAddress = site.stays.at(-1)?.isGuessed || shareAddress(serversOf(site), servers);
  const hasOtherServerNames = compareNames(serversOf(site), servers) === "different";
  return sharesMessages(match) && isAtAddress && !hasOtherServerNames;
}

const belongsToRivalError = (requested: KnownSite, servers: readonly SeenServer[], { site }: Match): RelightError =>
  mismatchError(requested, servers, `the servers belong to site ${site.name}`, site);

const mismatchError = (
  site: KnownSite,
  servers: readonly SeenServer[],
  why: string,
  actualSite?: KnownSite,
): RelightError =>
  new RelightError("SITE_MISMATCH", `${serversText(servers)} does not match site ${site.name}: ${why}`, {
    context: { site: site.name },
    hint: hintWith`${actualSite ? `Check the server URL, or pass ${Flag.site} ${actualSite.name}. To rename a site, use \`relight site rename\`` : "Check the server URL and the site name"}. If site ${site.name} has moved to these servers, record the move: ${suggested`relight site move ${site.name}`}`,
  });

const alreadyNamedError = (site: KnownSite, servers: readonly SeenServer[], name: string): RelightError =>
  new RelightError("SITE_MISMATCH", `${serversText(servers)} belongs to site ${site.name}, not ${name}`, {
    context: { site: name, found: site.name },
    hint: hintWith`Check the server URL and the site name. To rename the site: ${suggested`relight site rename ${site.name} ${name}`}`,
  });

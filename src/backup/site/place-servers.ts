// Assigns the connected servers to a site, from the best match and the site name that the operator has specified.
//
// Two sets of servers must never share a backup history. Servers that may or may not be an existing site therefore get
// a site of their own and a claim to the other one, which the operator resolves. A vacant site is a placeholder without
// backups, which a restore or a starting agent has created.

import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { compareNames, type SeenServer, serversText, shareAddress } from "../../jetstream/seen-server.ts";
import { isStillThere, type KnownSite, serversOf } from "../../repository/known-site.ts";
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
  const named = sites.find((site) => site.name === name && site.ended !== "removed" && isKnownSite(site));
  if (named) return await placeInNamedSite(search, named);
  const [match, ...tied] = await matcher.best(sites, preferred);
  // A new name says that the servers are none of those sites. An agent backs them up separately, and asks.
  if (tied.length > 0 && (name !== undefined || search.purpose === "agent")) return { name };
  if (match && tied.length > 0) {
    const all = [match, ...tied].map(({ site }) => site);
    throw unclearSite(`these servers match more than one site: ${nameList(all.map((site) => site.name))}`, all);
  }
  if (name !== undefined) return await placeUnderNewName(search, name, match);
  if (!match) return {};
  if (match.kind === "claim" || (await mayBeRestartedCopy(search, match))) return { claim: match };
  if (search.purpose === "restore") return { assigned: match };
  return (await isVacant(search, match.site)) ? await placeRestoredServers(search, match) : { assigned: match };
}

/**
 * A restart can change the name and address of restored servers. They then look like the site that the restore was from.
 * A message or a backup from after the restore rules that out.
 */
async function mayBeRestartedCopy({ repository, sites, servers }: Search, { site, kinship }: Match): Promise<boolean> {
  if (!kinship || kinship.isSameCluster) return false;
  if (shareAddress(serversOf(site), servers) || hasSameNames(site, servers)) return false;
  const copies = sites.filter((candidate) => !candidate.ended && candidate.restoredFrom?.includes(site.number));
  for (const copy of copies) {
    const restoredAt = (await restoresFrom(repository, site, copy)).at(-1)?.at;
    const hasOnlyRestoredMessages = restoredAt && (kinship.sharedUntil ?? 0) <= Date.parse(restoredAt);
    if (hasOnlyRestoredMessages && !(await hasBackupSince(repository.ofSite(copy), restoredAt))) return true;
  }
  return false;
}

const hasBackupSince = async (repository: Repository, time: string): Promise<boolean> =>
  [...(await newestEntries(repository)).values()].some(({ takenAt }) => takenAt > time);

/** Whether the site is only a placeholder: unnamed, undisputed and without backups. */
const isVacant = async ({ repository }: Search, site: KnownSite): Promise<boolean> =>
  !site.isNamed && !site.question && !(await hasBackups(repository, site));

/** At their first backup, restored servers take over the site of origin if they have its server names. */
async function placeRestoredServers(search: Search, vacant: Match): Promise<Placement> {
  const { sites, servers, matcher } = search;
  const sameNamed = sites.filter(
    (site) => site !== vacant.site && isInService(site, sites) && compareNames(serversOf(site), servers) === "same",
  );
  // A restore from a directory does not tell whose backups those were.
  const origins = sameNamed.filter(({ number }) => vacant.site.restoredFrom?.includes(number) ?? true);
  const [origin, otherOrigin] = await Array.fromAsync(origins, (site) => matcher.judge(site, { isRestored: true }));
  if (!origin || otherOrigin || origin.kinship?.kind === "no-backups") return { assigned: vacant };
  return await decideTakeover(search, origin, vacant);
}

/** The operator has named an existing site. Throws SITE_MISMATCH if the servers cannot be that site. */
async function placeInNamedSite(search: Search, named: KnownSite): Promise<Placement> {
  const { sites, servers, matcher } = search;
  const isRestore = search.purpose === "restore";
  const other = await findBetterMatch(search, named);
  const alreadyClaimsNamed = other && findSiteClaim(sites, other.site)?.other?.id === named.id;
  if (alreadyClaimsNamed) {
    if (!isRestore) return { assigned: other };
    throw mismatch(named, servers, `the servers belong to site ${other.site.name} until the site conflict is resolved`);
  }

  // The other site is either a placeholder that the named site may replace, or a real rival.
  const isPlaceholder = other && !other.site.isNamed && !(await hasBackups(search.repository, other.site));
  const vacant = isPlaceholder ? other : undefined;
  const rival = isPlaceholder ? undefined : other;
  const belongsTo = ({ site }: Match): RelightError =>
    mismatch(named, servers, `the servers belong to site ${site.name}`, site);
  // If the named site was restored from the rival's backups, having the rival's messages proves nothing.
  const wasRestoredFromOther = other && (await mayBeRestartedCopy({ ...search, sites: [named] }, other));
  if (rival && !wasRestoredFromOther && outweighsName(rival, named, servers)) throw belongsTo(rival);

  const isRestored = vacant?.site.restoredFrom?.includes(named.number);
  const match = await matcher.judge(named, { isNamed: true, isRestored });
  if (named.ended || match.kind === "left") throw mismatch(named, servers, "the site has moved to other servers");
  // A rebuilt host may still pass the name from its old cron job, although it is at the rival's address.
  const isAtRivalAddress =
    rival && !shareAddress(serversOf(named), servers) && shareAddress(serversOf(rival.site), servers);
  if (isAtRivalAddress && !sharesMessages(match)) throw belongsTo(rival);

  const placement = await decideTakeover(search, match, vacant);
  if (!placement.claim) return { ...placement, name: named.name };
  if (isRestore) throw mismatch(named, servers, "two sets of servers claim to be this site");
  return placement;
}

/** The one site that the servers match best, unless that is the named site. */
async function findBetterMatch({ sites, matcher, preferred }: Search, named: KnownSite): Promise<Match | undefined> {
  const [best, tied] = await matcher.best(sites, preferred ?? named.number);
  if (tied || best?.kind !== "site") return undefined;
  return best.site.number === named.number ? undefined : best;
}

/** Whether the servers have the rival's process ids, its messages, or server names that only the rival has. */
function outweighsName(rival: Match, named: KnownSite, servers: readonly SeenServer[]): boolean {
  // A match has no kinship (the comparison of messages) only if the process ids were enough.
  const isSameProcess = rival.kinship === undefined;
  if (isSameProcess || sharesMessages(rival)) return true;
  return hasSameNames(rival.site, servers) && !hasSameNames(named, servers);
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
  const since = restoredSite.stays[0]?.since;
  if (!since) return false;
  const restored = new Map(
    (await restoresFrom(repository, site, restoredSite)).map((restore) => [keyOf(restore), restore.backups]),
  );
  const entries = await newestEntries(repository.ofSite(site));
  return [...entries.values()].some(
    (entry) => entry.takenAt > newestTime([since, ...(restored.get(keyOf(entry)) ?? [])]),
  );
}

/** A site takes the first name that somebody gives it. After that, only `site rename` changes its name. */
async function placeUnderNewName(search: Search, name: string, match: Match | undefined): Promise<Placement> {
  const { repository, servers } = search;
  if (match?.kind !== "site") return { name, lookalike: match?.site };
  const { site } = match;
  const isEmpty = !(await hasBackups(repository, site));
  if (!site.isNamed && isEmpty) return { assigned: match, name };
  const stay = site.stays.at(-1);
  const lastBackup = (await repository.ofSite(site).snapshots({ newest: true })).at(-1)?.time.toISOString() ?? "";
  // A rehearsal at the site's own address counts as the site from its restore on.
  if (stay?.isRestored && lastBackup < stay.since) return { name, lookalike: site };
  // Only the same processes, or an evident restart of them, are that site. Other servers become a new one.
  const isRunning = isStillThere(site, servers);
  // A guessed stay comes from the snapshots of an earlier release, which record no address.
  const isAtAddress = stay?.isGuessed || shareAddress(serversOf(site), servers);
  const hasOtherNames = compareNames(serversOf(site), servers) === "different";
  const isRestarted = sharesMessages(match) && isAtAddress && !hasOtherNames;
  if (!isRunning && !isRestarted) return { name, lookalike: site };
  if (!site.isNamed) return { assigned: match, name };
  if (isRunning) throw otherName(site, servers, name);
  // A copy of its disks behind the same address looks just like a restart.
  return { name, claim: match };
}

const mismatch = (site: KnownSite, live: readonly SeenServer[], why: string, actualSite?: KnownSite): RelightError =>
  new RelightError("SITE_MISMATCH", `${serversText(live)} does not match site ${site.name}: ${why}`, {
    context: { site: site.name },
    hint: hintWith`${actualSite ? `Check the server URL, or pass ${Flag.site} ${actualSite.name}. To rename a site, use \`relight site rename\`` : "Check the server URL and the site name"}. If site ${site.name} has moved to these servers, record the move: ${suggested`relight site move ${site.name}`}`,
  });

const otherName = (site: KnownSite, live: readonly SeenServer[], name: string): RelightError =>
  new RelightError("SITE_MISMATCH", `${serversText(live)} belongs to site ${site.name}, not ${name}`, {
    context: { site: name, found: site.name },
    hint: hintWith`Check the server URL and the site name. To rename the site: ${suggested`relight site rename ${site.name} ${name}`}`,
  });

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
import { hasSameNames, isKnownSite, type Match, type SiteMatcher } from "./match-site.ts";
import { isRelated } from "./site-lineage.ts";
import { restoresFrom } from "./take-servers.ts";

/** Where some servers belong. Without `own`, they get a new site. */
export interface Placement {
  readonly own?: Match | undefined;
  /** The name that a person gives to their site. */
  readonly name?: string | undefined;
  /** Another site that they claim to be. */
  readonly claim?: Match | undefined;
  /** Another site that they resemble, although they have a name of their own. */
  readonly lookalike?: KnownSite | undefined;
  /** The site without backups that a restore has made for them, and that `own` replaces. */
  readonly replaced?: KnownSite | undefined;
}

export interface Search {
  readonly repository: Repository;
  readonly sites: readonly KnownSite[];
  readonly servers: readonly SeenServer[];
  readonly matcher: SiteMatcher;
  /** What a person calls the servers. */
  readonly name: string | undefined;
  /** The number of the site that counts if nothing tells several apart. */
  readonly preferred: number | undefined;
  readonly purpose: "backup" | "agent" | "restore";
}

/** Decides where servers belong, and writes nothing. Throws SITE_MISMATCH, SITE_UNCLEAR and the store's errors. */
export async function placeServers(search: Search): Promise<Placement> {
  const { sites, matcher, name, preferred } = search;
  const named = sites.find((site) => site.name === name && site.ended !== "removed" && isKnownSite(site));
  if (named) return await asNamed(search, named);
  const [match, ...tied] = await matcher.best(sites, preferred);
  // A new name says that the servers are none of those sites. An agent stores its backups apart, and asks.
  if (tied.length > 0 && (name !== undefined || search.purpose === "agent")) return { name };
  if (match && tied.length > 0) {
    const all = [match, ...tied].map(({ site }) => site);
    throw unclearSite(`these servers match more than one site: ${nameList(all.map((site) => site.name))}`, all);
  }
  if (name !== undefined) return await withNewName(search, name, match);
  if (!match) return {};
  if (match.kind === "claim" || (await mayBeRestartedCopy(search, match))) return { claim: match };
  if (search.purpose === "restore") return { own: match };
  return (await isVacant(search, match.site)) ? await firstBackup(search, match) : { own: match };
}

/**
 * A restart can change the name and address of restored servers. They then look like the site that the restore was from.
 * A message or a backup from after the restore rules that out.
 */
async function mayBeRestartedCopy({ repository, sites, servers }: Search, { site, kinship }: Match): Promise<boolean> {
  if (!kinship || kinship.isSameCluster || shareAddress(serversOf(site), servers) || hasSameNames(site, servers))
    return false;
  const copies = sites.filter((one) => !one.ended && one.restoredFrom?.includes(site.number));
  for (const other of copies) {
    const filledAt = (await restoresFrom(repository, site, other)).at(-1)?.at;
    const isExplained = filledAt && (kinship.sharedUntil ?? 0) <= Date.parse(filledAt);
    if (isExplained && !(await hasBackupSince(repository.ofSite(other), filledAt))) return true;
  }
  return false;
}

const hasBackupSince = async (repository: Repository, time: string): Promise<boolean> =>
  [...(await newestEntries(repository)).values()].some(({ takenAt }) => takenAt > time);

/** A restore or an agent's start has made it, and nothing is stored in it yet. */
const isVacant = async ({ repository }: Search, site: KnownSite): Promise<boolean> =>
  !site.isNamed && !site.question && !(await hasBackups(repository, site));

/** Servers that a restore has filled may be the site again that it was from, if they have that site's names. */
async function firstBackup(search: Search, vacant: Match): Promise<Placement> {
  const { sites, servers, matcher } = search;
  const alike = sites.filter(
    (site) => site !== vacant.site && isInService(site, sites) && compareNames(serversOf(site), servers) === "same",
  );
  // A restore from a directory does not tell whose backups those were.
  const origins = alike.filter(({ number }) => vacant.site.restoredFrom?.includes(number) ?? true);
  const [origin, second] = await Array.fromAsync(origins, (site) => matcher.judge(site, { isRestored: true }));
  return origin && !second && origin.kinship?.kind !== "no-backups"
    ? await succeeding(search, origin, vacant)
    : { own: vacant };
}

async function asNamed(search: Search, named: KnownSite): Promise<Placement> {
  const { sites, servers, matcher, preferred = named.number } = search;
  const [best, tied] = await matcher.best(sites, preferred);
  const other = !tied && best?.kind === "site" && best.site.number !== named.number ? best : undefined;
  if (other && findSiteClaim(sites, other.site)?.other?.id === named.id) {
    if (search.purpose === "restore")
      throw mismatch(
        named,
        servers,
        `the servers belong to site ${other.site.name} until the site conflict is resolved`,
      );
    return { own: other };
  }
  const vacant = other && !other.site.isNamed && !(await hasBackups(search.repository, other.site)) ? other : undefined;
  const isRefreshed = other && (await mayBeRestartedCopy({ ...search, sites: [named] }, other));
  if (other && !vacant && !isRefreshed && isSurely(other, named, servers)) {
    throw mismatch(named, servers, `the servers belong to site ${other.site.name}`, other.site);
  }
  const isRestored = vacant?.site.restoredFrom?.includes(named.number);
  const match = await matcher.judge(named, { isNamed: true, isRestored });
  if (named.ended || match.kind === "left") throw mismatch(named, servers, "the site has moved to other servers");
  // A host that was built again has the name in its old cron job, and is still at the other site's address.
  const isElsewhere =
    other && !vacant && !shareAddress(serversOf(named), servers) && shareAddress(serversOf(other.site), servers);
  if (isElsewhere && !(match.kinship && isRelated(match.kinship)))
    throw mismatch(named, servers, `the servers belong to site ${other.site.name}`, other.site);
  const placement = await succeeding(search, match, vacant);
  if (placement.claim && search.purpose === "restore")
    throw mismatch(named, servers, "two sets of servers claim to be this site");
  return placement.claim ? placement : { ...placement, name: named.name };
}

/** Whether more speaks for the servers' being the matched site than what they have in common with `named` too. */
function isSurely({ site, kinship }: Match, named: KnownSite, servers: readonly SeenServer[]): boolean {
  if (kinship === undefined || isRelated(kinship)) return true;
  const ofSite = serversOf(site);
  const ofNamed = serversOf(named);
  return compareNames(ofSite, servers) === "same" && compareNames(ofNamed, servers) !== "same";
}

/** Servers take a site over only if its old ones have made no backup since these were filled. */
async function succeeding({ repository }: Search, match: Match, vacant: Match | undefined): Promise<Placement> {
  if (match.kind === "left" || match.kind === "other") return { own: vacant };
  if (match.kind === "claim") return { own: vacant, claim: match };
  if (vacant === undefined) return { own: match };
  const haveRunBoth = await haveRunSideBySide(repository, match.site, vacant.site);
  return haveRunBoth ? { own: vacant, claim: match } : { own: match, replaced: vacant.site };
}

/**
 * Whether the site has a backup that no restore has brought, from after a restore first met the filled servers. The end
 * of a restore would be too late: it takes time, and may be continued.
 */
async function haveRunSideBySide(repository: Repository, site: KnownSite, filled: KnownSite): Promise<boolean> {
  const since = filled.stays[0]?.since;
  if (!since) return false;
  const restored = new Map((await restoresFrom(repository, site, filled)).map((one) => [keyOf(one), one.backups]));
  const entries = await newestEntries(repository.ofSite(site));
  return [...entries.values()].some(
    (entry) => entry.takenAt > newestTime([since, ...(restored.get(keyOf(entry)) ?? [])]),
  );
}

/** A site takes the first name that somebody gives it. After that, only `site rename` changes its name. */
async function withNewName(search: Search, name: string, match: Match | undefined): Promise<Placement> {
  const { repository, servers } = search;
  if (match?.kind !== "site") return { name, lookalike: match?.site };
  const { site, kinship } = match;
  const isEmpty = !(await hasBackups(repository, site));
  if (!site.isNamed && isEmpty) return { own: match, name };
  const stay = site.stays.at(-1);
  const lastBackup = (await repository.ofSite(site).snapshots({ newest: true })).at(-1)?.time.toISOString() ?? "";
  // A rehearsal at the site's own address counts as the site from its restore on.
  if (stay?.isRestored && lastBackup < stay.since) return { name, lookalike: site };
  const isRunning = isStillThere(site, servers);
  const isAtAddress = stay?.isGuessed || shareAddress(serversOf(site), servers);
  const isRestarted =
    kinship !== undefined &&
    isRelated(kinship) &&
    isAtAddress &&
    compareNames(serversOf(site), servers) !== "different";
  if (!isRunning && !isRestarted) return { name, lookalike: site };
  if (!site.isNamed) return { own: match, name };
  if (isRunning) throw otherName(site, servers, name);
  // A copy of its disks behind the same address looks just like a restart.
  return { name, claim: match };
}

const mismatch = (site: KnownSite, live: readonly SeenServer[], why: string, found?: KnownSite): RelightError =>
  new RelightError("SITE_MISMATCH", `${serversText(live)} does not match site ${site.name}: ${why}`, {
    context: { site: site.name },
    hint: hintWith`${found ? `Check the server URL, or pass ${Flag.site} ${found.name}. To rename a site, use \`relight site rename\`` : "Check the server URL and the site name"}. If site ${site.name} has moved to these servers, record the move: ${suggested`relight site move ${site.name}`}`,
  });

const otherName = (site: KnownSite, live: readonly SeenServer[], name: string): RelightError =>
  new RelightError("SITE_MISMATCH", `${serversText(live)} belongs to site ${site.name}, not ${name}`, {
    context: { site: name, found: site.name },
    hint: hintWith`Check the server URL and the site name. To rename the site: ${suggested`relight site rename ${site.name} ${name}`}`,
  });

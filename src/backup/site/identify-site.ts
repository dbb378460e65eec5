import { isRelightError, RelightError } from "../../errors.ts";
import { type SeenServer, shareAddress } from "../../jetstream/seen-server.ts";
import {
  currentServers,
  isStillThere,
  isUnseen,
  type KnownSite,
  type Question,
  type Stay,
  serversOf,
} from "../../repository/known-site.ts";
import { ifWritable } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { dropIdleSites } from "../../repository/sites/drop-idle-sites.ts";
import { newSite, noteGuessedSites, withSites, writeSite } from "../../repository/sites/site-list.ts";
import { type Context, currentDate, unlessCancelled } from "../../system/context.ts";
import { newSiteOf } from "./first-backup.ts";
import { LiveSite, type SiteServers } from "./live-site.ts";
import { SiteMatcher } from "./match-site.ts";
import { type Placement, placeServers, type Search } from "./place-servers.ts";
import { isRelated } from "./site-lineage.ts";
import { hasOtherServers, withStay } from "./stays.ts";
import { takeServers } from "./take-servers.ts";

export interface SiteRequest {
  /** What a person calls the servers. */
  readonly name?: string | undefined;
  /** The number of the site that counts if nothing tells several apart. */
  readonly preferred?: number | undefined;
  /**
   * Default: a backup. A restore makes no claim to a site. Nobody reads an agent's log, so an agent leaves a question
   * where a backup prints a notice or fails for its name.
   */
  readonly purpose?: Search["purpose"] | undefined;
  /** The number of the site whose backups the restore takes. */
  readonly restoredFrom?: number | undefined;
  /** Nothing is stored. */
  readonly dryRun?: boolean | undefined;
}

export interface FoundSite {
  readonly site: KnownSite;
  readonly servers: readonly SeenServer[];
  /** All sites as they are now, also those that have ended. */
  readonly sites: readonly KnownSite[];
  /** The sites that the servers had other streams than, or that have left them. */
  readonly refuted: readonly KnownSite[];
  /** The site as it was stored before. Undefined if it is new. */
  readonly before: KnownSite | undefined;
}

/**
 * Finds out which site some servers are, or makes a new one, and notes the servers in the repository. It changes only
 * the notes of sites. Servers that were seen last time cost no request to them. See docs/design/sites.md.
 *
 * Throws SITE_MISMATCH if they cannot be the named site, SITE_UNCLEAR, what listing their streams throws, and the
 * store's errors.
 */
export async function identifySite(
  context: Context,
  repository: Repository,
  source: SiteServers,
  request: SiteRequest = {},
): Promise<FoundSite> {
  await using live = new LiveSite(context, source);
  const { servers } = live;
  if (servers.length === 0) throw new RelightError("CONNECTION_LOST", "lost the connection to the NATS server");
  const { name, preferred, purpose = "backup" } = request;
  const found = withSites(repository, async (sites) => {
    const matcher = new SiteMatcher(context, repository, live);
    const search = { repository, sites, servers, matcher, name, preferred, purpose };
    try {
      return await settle(search, await placeServers(search), request);
    } catch (error) {
      if (purpose !== "agent" || !isRelightError(error, "SITE_MISMATCH")) throw error;
      return await settle(search, await placeServers({ ...search, name: undefined }), request, name);
    }
  });
  return await unlessCancelled(context, found);
}

/** Adds the servers to their site, and stores that if it is news. `wrongName`: what an agent's file calls them. */
async function settle(
  search: Search,
  placement: Placement,
  request: SiteRequest,
  wrongName?: string,
): Promise<FoundSite> {
  const { repository, sites, servers, matcher } = search;
  const isRestore = search.purpose === "restore";
  const { own, name, replaced } = placement;
  const { restoredFrom, dryRun = false } = request;
  // Only the streams could have told, but a restore must not wait for servers that are not well yet.
  const failure = isRestore ? undefined : matcher.failure;
  if (failure && (!own || placement.claim)) throw failure;
  const before = own?.site;
  const base = before ?? (await blankSite(search, name));
  const since = isStillThere(base, servers) ? "" : await timeOfStay(repository, base, dryRun);
  const isRestored = replaced !== undefined || (isRestore && !(own?.kinship && isRelated(own.kinship)));
  const stay: Stay = { since, servers, isRestored: isRestored || undefined };
  const isCopy = restoredFrom !== undefined && restoredFrom !== base.number;
  let site: KnownSite = {
    ...base,
    name: name ?? base.name,
    isNamed: name === undefined ? base.isNamed : true,
    isDormant: isRestore ? base.isDormant : undefined,
    stays: withStay(base.stays, stay, own?.kinship),
    restoredFrom: isCopy ? [...new Set([...(base.restoredFrom ?? []), restoredFrom])] : base.restoredFrom,
  };
  if (before && hasOtherServers(before, site)) site = { ...site, movedAt: since };
  const found = (): FoundSite => {
    const rest = sites.filter(({ number }) => number !== site.number && number !== replaced?.number);
    const all = [...rest, site].sort((a, b) => a.number - b.number);
    return { site, servers, sites: all, refuted: matcher.refuted, before };
  };
  // A restore onto new servers claims nothing. One that meets the site's earlier servers has found two claims.
  if (!isRestore || placement.claim?.displacedAt)
    site = { ...site, question: await questionOf(repository, found(), placement, request, wrongName) };
  const isNews = JSON.stringify(site) !== JSON.stringify(before) || site.version === 0;
  if (!isNews || dryRun || failure) return found();
  const store = async (): Promise<void> => {
    await noteGuessedSites(repository, sites, site);
    if (replaced) await takeServers(repository, site, replaced);
    site = await writeSite(repository, site);
    await dropUnseen(search, site);
    if (before === undefined) await dropIdleSites(repository, sites);
  };
  // A site that has its place is backed up even if it cannot be noted.
  await (before === undefined && site.number > 1 ? store() : ifWritable(store()));
  return found();
}

/** What a person has to say about the servers. A claim outweighs the other questions, and only a person ends it. */
async function questionOf(
  repository: Repository,
  found: FoundSite,
  { claim, name, lookalike }: Placement,
  { purpose, preferred }: SiteRequest,
  wrongName: string | undefined,
): Promise<Question | undefined> {
  const { site, sites, servers, before } = found;
  const since = currentDate().toISOString();
  if (claim) {
    const { displacedAt, hasRunAllAlong } = claim;
    return { kind: "claim", since, site: claim.site.id, displacedAt, hasRunAllAlong };
  }
  const { question } = site;
  // To give servers a name of their own says that they are a site of their own.
  const isAnswered = name !== undefined && name !== before?.name && !question?.displacedAt;
  if (question?.kind === "claim" && !isAnswered) return question;
  if (wrongName !== undefined)
    return question?.name === wrongName ? question : { kind: "name", since, name: wrongName };
  const open = isAnswered || (question?.kind === "name" && purpose === "agent") ? undefined : question;
  if (open || purpose !== "agent") return open;
  if (lookalike) return { kind: "new", since, site: lookalike.id };
  if (name !== undefined) return undefined;
  // The agent has protected another site so far, or its address has led to one.
  const isNewAddress = before !== undefined && !shareAddress(serversOf(before), servers);
  const former = sites
    .filter((one) => one.id !== site.id && !one.ended && !isUnseen(one))
    .find((one) => one.number === preferred || (isNewAddress && shareAddress(currentServers(one), servers)));
  if (former) return { kind: "new", since, site: former.id };
  const news = site.isConfirmed ? undefined : await newSiteOf(repository, found);
  return news && { kind: "new", since, site: sites.find((one) => one.name === news.formerSite && !one.ended)?.id };
}

/** A site for new servers. An agent that began while they were down may have made it already. */
async function blankSite({ repository, sites, servers }: Search, name: string | undefined): Promise<KnownSite> {
  const [first] = servers;
  const unseen = sites.filter((site) => isUnseen(site) && !site.ended && (!site.isNamed || site.name === name));
  const waiting = unseen.find((site) => site.name === name || shareAddress(serversOf(site), servers));
  const { number, version, id } = waiting ?? (sites.length === 1 ? unseen[0] : undefined) ?? {};
  const others = sites.filter((site) => site.number !== number);
  const fresh = await newSite(repository, others, name ?? first?.cluster ?? first?.name, number);
  return { ...fresh, version: version ?? fresh.version, id: id ?? fresh.id };
}

/** Ends the site that an agent has made for these servers while they were down. */
async function dropUnseen({ repository, sites, servers }: Search, site: KnownSite): Promise<void> {
  for (const other of sites.filter((one) => isUnseen(one) && !one.ended && one.number !== site.number)) {
    const isMeant = other.isNamed ? other.name === site.name : shareAddress(serversOf(other), servers);
    if (isMeant) await writeSite(repository, { ...other, ended: "removed" });
  }
}

/** By the store's clock, and after every snapshot of the site, as a run's time is. Throws the store's errors. */
export async function timeOfStay(repository: Repository, site: KnownSite, dryRun = false): Promise<string> {
  let now = currentDate();
  if (dryRun) return now.toISOString();
  const own = repository.ofSite(site);
  await ifWritable(own.store.now().then((time) => (now = time)));
  const last = (await own.snapshots({ newest: true })).at(-1)?.time.getTime() ?? 0;
  return new Date(Math.max(now.getTime(), last + 1)).toISOString();
}

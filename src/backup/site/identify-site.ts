// The entry point of site detection. A site is one NATS installation, and has its own backup history in a repository.
//
// `placeServers` chooses the site. This file then updates that site's note: its stays (the server processes that it has
// run on), and any question that the operator has to answer. The main question is a claim: servers that may or may not
// be an existing site are backed up separately until the operator decides.
//
// In a `Placement`, `assigned` is the existing site that gets the backups, if there is one. `replaced` is a site that
// the servers had until they were restored from the assigned one, and `lookalike` is a site that they only resemble.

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
import { SiteMatcher, sharesMessages } from "./match-site.ts";
import { type Placement, placeServers, type Search } from "./place-servers.ts";
import { hasOtherServers, withStay } from "./stays.ts";
import { refuseStrayAccounts } from "./stray-accounts.ts";
import { takeServers } from "./take-servers.ts";

export interface SiteRequest {
  /** The site name that the operator has specified. */
  readonly name?: string | undefined;
  /** The number of the site that wins a tie. */
  readonly preferred?: number | undefined;
  /**
   * Default: a backup. A restore never claims a site. An agent runs unattended, so it records a question where a backup
   * would print a notice or fail because of a wrong site name.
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
  /** The sites that were ruled out: their backups contradict the live streams, or they have moved away. */
  readonly refuted: readonly KnownSite[];
  /** The site as it was stored before. Undefined if it is new. */
  readonly before: KnownSite | undefined;
}

/**
 * Finds out which site some servers are, or makes a new one, and notes the servers in the repository. It changes only
 * the notes of sites. Servers that were seen last time cost no request to them. See docs/design/sites.md.
 *
 * Throws SITE_MISMATCH if they cannot be the named site, SITE_UNCLEAR, CONNECTION_LOST, what listing their streams
 * throws, and the store's errors.
 */
export async function identifySite(
  context: Context,
  repository: Repository,
  source: SiteServers,
  request: SiteRequest = {},
): Promise<FoundSite> {
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    await using live = new LiveSite(context, source);
    if (live.servers.length === 0) break;
    const identified = await identifyServers(context, repository, { source, live }, request);
    if (identified) return identified;
  }
  throw new RelightError("CONNECTION_LOST", "lost the connection to the NATS server");
}

const maxAttempts = 3;

/**
 * Returns undefined if a client has reconnected meanwhile. The verdict would then pair the id of a stopped process with
 * the streams of its successor. A claim by that process names no running server, and a move to it leaves the real ones.
 */
async function identifyServers(
  context: Context,
  repository: Repository,
  { source, live }: { readonly source: SiteServers; readonly live: LiveSite },
  request: SiteRequest,
): Promise<FoundSite | undefined> {
  const { servers } = live;
  const { name, preferred, purpose = "backup" } = request;
  const identification = withSites(repository, async (sites) => {
    const matcher = new SiteMatcher(context, repository, live);
    const search = { repository, sites, servers, matcher, name, preferred, purpose };
    let wrongName: string | undefined;
    const placement = await placeServers(search).catch((error: unknown) => {
      if (purpose !== "agent" || !isRelightError(error, "SITE_MISMATCH")) throw error;
      // An agent must keep backing up, so it retries without the configured name and records that name as a question.
      wrongName = name;
      return placeServers({ ...search, name: undefined });
    });
    if (live.isOutdated) return undefined;
    // This comes before the note, which would make every connected server a part of the site.
    if (Array.isArray(source) && placement.assigned && purpose !== "restore") {
      const { site } = placement.assigned;
      await refuseStrayAccounts(context, repository, source, { site, isNamed: name === site.name });
    }
    return await applyPlacement(search, placement, request, wrongName);
  });
  return await unlessCancelled(context, identification);
}

/** Adds the servers to their site, and saves it if it has changed. `wrongName`: an agent's rejected site name. */
async function applyPlacement(
  search: Search,
  placement: Placement,
  request: SiteRequest,
  wrongName?: string,
): Promise<FoundSite> {
  const { repository, matcher } = search;
  const { assigned, claim } = placement;
  const isRestore = search.purpose === "restore";
  // A new site or a claim needs the streams as evidence. But a restore must not wait for unhealthy servers.
  const listFailure = isRestore ? undefined : matcher.failure;
  if (listFailure && (!assigned || claim)) throw listFailure;

  let site = await siteWithServers(search, placement, request);
  // A restore onto new servers claims nothing, but one onto the site's displaced servers has found a conflict.
  if (!isRestore || claim?.displacedAt) {
    const identified = buildResult(search, placement, site);
    site = { ...site, question: await decideQuestion(repository, identified, placement, request, wrongName) };
  }

  const hasNoNote = site.version === 0;
  const hasChanged = hasNoNote || JSON.stringify(site) !== JSON.stringify(assigned?.site);
  if (hasChanged && !request.dryRun && !listFailure) site = await saveSite(search, placement, site);
  return buildResult(search, placement, site);
}

function buildResult(
  { sites, servers, matcher }: Search,
  { assigned, replaced }: Placement,
  site: KnownSite,
): FoundSite {
  const others = sites.filter(({ number }) => number !== site.number && number !== replaced?.number);
  const allSites = [...others, site].sort((a, b) => a.number - b.number);
  return { site, servers, sites: allSites, refuted: matcher.refuted, before: assigned?.site };
}

/** Returns the site as it was written, or unchanged if its note is optional and the repository is not writable. */
async function saveSite(search: Search, { assigned, replaced }: Placement, site: KnownSite): Promise<KnownSite> {
  const { repository, sites } = search;
  const isNewSite = assigned === undefined;
  let savedSite = site;
  const writeNotes = async (): Promise<void> => {
    // Sites of earlier releases are known only from their snapshots. Write their notes first.
    await noteGuessedSites(repository, sites, site);
    if (replaced) await takeServers(repository, site, replaced);
    savedSite = await writeSite(repository, site);
    await removePlaceholders(search, savedSite);
    if (isNewSite) await dropIdleSites(repository, sites);
  };
  // An additional site exists only through its note. Any other can be backed up even if the note cannot be written.
  const isNoteRequired = isNewSite && site.number > 1;
  await (isNoteRequired ? writeNotes() : ifWritable(writeNotes()));
  return savedSite;
}

/** The assigned site or a new one, with the connected servers as its latest stay. */
async function siteWithServers(
  search: Search,
  { assigned, name, replaced }: Placement,
  { restoredFrom, dryRun }: SiteRequest,
): Promise<KnownSite> {
  const { repository, servers } = search;
  const isRestore = search.purpose === "restore";
  const base = assigned?.site ?? (await blankSite(search, name));
  // The same processes only extend the last stay, which keeps its start time. That saves the requests for a new one.
  const since = isStillThere(base, servers) ? "" : await timeOfStay(repository, base, dryRun);
  const hasSiteData = assigned !== undefined && sharesMessages(assigned);
  const isRestored = replaced !== undefined || (isRestore && !hasSiteData);
  const stay: Stay = { since, servers, isRestored: isRestored || undefined };
  const isCopy = restoredFrom !== undefined && restoredFrom !== base.number;
  const site: KnownSite = {
    ...base,
    name: name ?? base.name,
    isNamed: name === undefined ? base.isNamed : true,
    // A site is dormant from the dismissal of its claim until its next backup.
    isDormant: isRestore ? base.isDormant : undefined,
    stays: withStay(base.stays, stay, assigned?.kinship),
    restoredFrom: isCopy ? [...new Set([...(base.restoredFrom ?? []), restoredFrom])] : base.restoredFrom,
  };
  return assigned && hasOtherServers(assigned.site, site) ? { ...site, movedAt: since } : site;
}

/** The site's open question for the operator. In order of priority: a claim, a wrong name, an unexpected new site. */
async function decideQuestion(
  repository: Repository,
  identified: FoundSite,
  placement: Placement,
  { purpose, preferred }: SiteRequest,
  wrongName: string | undefined,
): Promise<Question | undefined> {
  const { claim, name } = placement;
  const since = currentDate().toISOString();
  if (claim) {
    const { displacedAt, hasRunAllAlong } = claim;
    return { kind: "claim", since, site: claim.site.id, displacedAt, hasRunAllAlong };
  }

  const openQuestion = findOpenQuestion(identified, name);
  if (openQuestion?.kind === "claim") return openQuestion;

  if (wrongName !== undefined) {
    // Reusing the stored question keeps the time at which it was first asked.
    const storedQuestion = identified.site.question;
    return storedQuestion?.name === wrongName ? storedQuestion : { kind: "name", since, name: wrongName };
  }
  if (purpose !== "agent") return openQuestion;

  // The agent's site name was not rejected this time, which settles a question about it.
  if (openQuestion && openQuestion.kind !== "name") return openQuestion;
  return await askAboutNewSite(repository, identified, placement, { preferred, since });
}

/** The stored question, unless the operator has confirmed a separate site by giving the servers a new name. */
function findOpenQuestion({ site, before: storedSite }: FoundSite, name: string | undefined): Question | undefined {
  // A name is not enough if the servers were the other site until its current servers displaced them.
  if (site.question?.displacedAt) return site.question;
  const isRenamed = name !== undefined && name !== storedSite?.name;
  return isRenamed ? undefined : site.question;
}

/** An agent has no terminal for a notice, so it records a question if it unexpectedly backs up a different site. */
async function askAboutNewSite(
  repository: Repository,
  identified: FoundSite,
  { name, lookalike }: Placement,
  { preferred, since }: { readonly preferred: number | undefined; readonly since: string },
): Promise<Question | undefined> {
  if (lookalike) return { kind: "new", since, site: lookalike.id };
  if (name !== undefined) return undefined;
  const previousSite = findPreviousSite(identified, preferred);
  if (previousSite) return { kind: "new", since, site: previousSite.id };

  const addedSite = identified.site.isConfirmed ? undefined : await newSiteOf(repository, identified);
  if (!addedSite) return undefined;
  const formerSite = identified.sites.find((site) => site.name === addedSite.formerSite && !site.ended);
  return { kind: "new", since, site: formerSite?.id };
}

/** Another site that the agent has backed up so far, or that its server address used to lead to. */
function findPreviousSite(
  { site, sites, servers, before }: FoundSite,
  preferred: number | undefined,
): KnownSite | undefined {
  const isNewAddress = before !== undefined && !shareAddress(serversOf(before), servers);
  return sites
    .filter((other) => other.id !== site.id && !other.ended && !isUnseen(other))
    .find((other) => other.number === preferred || (isNewAddress && shareAddress(currentServers(other), servers)));
}

/** An agent creates a placeholder site if its servers are down when it starts. Only their addresses are known. */
const isPlaceholder = (site: KnownSite): boolean => isUnseen(site) && !site.ended;

/** Builds the site for new servers. It reuses their placeholder, if they have one. */
async function blankSite({ repository, sites, servers }: Search, name: string | undefined): Promise<KnownSite> {
  const placeholders = sites.filter((site) => isPlaceholder(site) && (!site.isNamed || site.name === name));
  const placeholder =
    sites.length === 1
      ? placeholders[0]
      : placeholders.find((site) => site.name === name || shareAddress(serversOf(site), servers));
  const others = sites.filter((site) => site.number !== placeholder?.number);
  const defaultName = servers[0]?.cluster ?? servers[0]?.name;
  const created = await newSite(repository, others, name ?? defaultName, placeholder?.number);
  return { ...created, version: placeholder?.version ?? created.version, id: placeholder?.id ?? created.id };
}

/** Removes the placeholders that an agent has created for these servers while they were down. */
async function removePlaceholders({ repository, sites, servers }: Search, site: KnownSite): Promise<void> {
  for (const other of sites.filter(isPlaceholder)) {
    if (other.number === site.number) continue;
    const isForTheseServers = other.isNamed ? other.name === site.name : shareAddress(serversOf(other), servers);
    if (isForTheseServers) await writeSite(repository, { ...other, ended: "removed" });
  }
}

/** The start of a new stay: the store's time, but after every snapshot of the site. Throws the store's errors. */
export async function timeOfStay(repository: Repository, site: KnownSite, dryRun = false): Promise<string> {
  let now = currentDate();
  if (dryRun) return now.toISOString();
  const siteRepository = repository.ofSite(site);
  await ifWritable(siteRepository.store.now().then((time) => (now = time)));
  const lastSnapshotMs = (await siteRepository.snapshots({ newest: true })).at(-1)?.time.getTime() ?? 0;
  return new Date(Math.max(now.getTime(), lastSnapshotMs + 1)).toISOString();
}

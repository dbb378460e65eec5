import type { AccountSource } from "../../backup/repository/accounts-of-run.ts";
import { mayHaveMoved } from "../../backup/site/first-backup.ts";
import { type FoundSite, identifySite, type SiteRequest } from "../../backup/site/identify-site.ts";
import { ignoring, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { serversText } from "../../jetstream/seen-server.ts";
import type { KnownSite } from "../../repository/known-site.ts";
import { withFollowed } from "../../repository/log/latest-followed.ts";
import type { Repository } from "../../repository/repository.ts";
import { pickSites, type SiteChoice, unclearSite } from "../../repository/sites/pick-sites.ts";
import { readSites } from "../../repository/sites/site-list.ts";
import {
  findSiteClaim,
  type OpenQuestion,
  openQuestions,
  questionHint,
  undecided,
} from "../../repository/sites/site-questions.ts";
import { readLastBackups } from "../../repository/snapshots/last-backups.ts";
import { latestEntries, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { isSnapshotId } from "../../repository/snapshots/times.ts";
import type { Context } from "../../system/context.ts";
import { nameList, shortNameList, timeText } from "../../text/text.ts";
import { newestTime } from "../../time/newest-time.ts";
import type { IfExists } from "../plan/restore-plan.ts";

// A site is one NATS installation, and a repository can hold several. A restore has a source site, whose backups it
// reads, and a target site, which is the connected servers. A claim is an unresolved conflict: other servers look like
// a known site, and are backed up separately until the operator decides. In a claim, `asker` is the site of those
// servers (the claimant), and `other` is the claimed site. See docs/design/sites.md.

export interface SitesRequest extends Omit<SiteChoice, "addresses"> {
  /** Set if the source site has already been chosen. */
  readonly from?: Pick<KnownSite, "number"> | undefined;
  /** The target site's name, from `--to-site`. */
  readonly toSite?: string | undefined;
  readonly dryRun?: boolean | undefined;
}

/** A site that was not chosen, although its backups are newer. Times are RFC 3339. */
export interface NewerSite {
  readonly site: string;
  readonly lastBackup: string;
  /** The last backup of the chosen site. Empty if it has none. */
  readonly chosenBackup: string;
}

/** The source and target sites of a restore. */
export interface Route {
  readonly from: string;
  readonly to: string;
  /** "cluster east at 10.0.0.1:4222". */
  readonly servers: string;
  readonly isAcross: boolean;
  /** The repository has no other site, so the output need not mention sites. */
  readonly isOnlySite: boolean;
  /** The previous site of the target servers. A restore that began before the move has that name in its record. */
  readonly formerly: string | undefined;
  /** The sites that were skipped only because the servers have backups of their own. */
  readonly others: readonly string[];
  /** Newest first. Empty if a name or an id has chosen the site. */
  readonly newerSites: readonly NewerSite[];
  /** The target servers may have permanently replaced the source site. */
  readonly mayBeMove: boolean;
  /** The operator has named both sites, which allows changes to live streams across sites. */
  readonly areNamed: boolean;
  /** A newer snapshot of the source site's servers, from when they still belonged to another site. */
  readonly newer: { readonly site: string; readonly id: string } | undefined;
  /** The open claims that involve the source site. */
  readonly questions: readonly OpenQuestion[];
  /** A claim that makes the origin of the backups, or the identity of the target, uncertain. */
  readonly doubt: OpenQuestion | undefined;
}

export interface ChosenSites {
  /** A view of the source site. Its `target` is a view of the target site. */
  readonly repository: Repository;
  /** Undefined if the repository is empty. */
  readonly route: Route | undefined;
}

/**
 * Chooses the source site: the named one, the only one, or else the servers' own. It also records the target servers,
 * so that their first backup is not mistaken for a backup of the source site.
 *
 * Throws SITE_UNCLEAR, SITE_NOT_FOUND, SITE_UNDECIDED, and what `identifySite` throws.
 */
export async function chooseSites(
  context: Context,
  repository: Repository,
  servers: AccountSource,
  { toSite, dryRun, from: preselected, ...choice }: SitesRequest,
): Promise<ChosenSites> {
  const storedSites = await readSites(repository);
  const preselectedSite = storedSites.find(({ number }) => number === preselected?.number);
  const candidates = preselectedSite ? [preselectedSite] : await pickSites(repository, choice, storedSites);
  const eligibleSites = await keepEligible(repository, candidates, storedSites);
  const firstCandidate = (eligibleSites[0] ?? candidates[0]) as KnownSite;
  // `stays` lists the servers that a site has been seen on.
  const isRepositoryEmpty = firstCandidate.version === 0 && firstCandidate.stays.length === 0;
  if (isRepositoryEmpty) return { repository: repository.ofSite(firstCandidate), route: undefined };

  const targetName = currentSiteName(storedSites, toSite);
  const identify: Identify = (request) =>
    identifySite(context, repository, servers, { ...request, name: targetName, purpose: "restore" });
  const hasChoice = eligibleSites.length > 1;
  const chosen = hasChoice ? chooseAmongSeveral(eligibleSites, await identify({ dryRun: true })) : firstCandidate;
  const identified = await recordTarget(identify, chosen, dryRun || Boolean(repository.store.asOf));
  const { site: target, sites: updatedSites } = identified;

  const hasSnapshotId = choice.snapshot !== undefined && isSnapshotId(choice.snapshot);
  if (!hasSnapshotId) await requireUnambiguousHistory(repository, updatedSites, chosen);

  const isAcross = target.number !== chosen.number;
  // Within one site, `target` is its up-to-date record. Keep the view of set-aside snapshots that an ID has chosen.
  const source = isAcross ? chosen : { ...target, setAside: chosen.setAside };
  const route: Route = {
    from: source.name,
    to: target.name,
    servers: serversText(identified.servers),
    isAcross,
    isOnlySite: !isAcross && storedSites.length <= 1,
    formerly: updatedSites.findLast(({ successor }) => successor === target.id)?.name,
    others: eligibleSites.filter(({ number }) => number !== source.number).map(({ name }) => name),
    mayBeMove: isAcross && !target.isNamed && (await mayHaveMoved(repository, source, identified)),
    areNamed: targetName !== undefined && choice.site !== undefined,
    newer: hasSnapshotId ? undefined : await findNewerSnapshotBeforeMove(repository, updatedSites, source),
    newerSites: hasSnapshotId ? [] : await sitesNewerThan(repository, source, candidates),
    ...findClaims(updatedSites, source, target),
  };
  return { repository: repository.ofSite(source, target), route };
}

function findClaims(
  sites: readonly KnownSite[],
  source: KnownSite,
  target: KnownSite,
): Pick<Route, "questions" | "doubt"> {
  const claims = openQuestions(sites, source).filter(({ kind }) => kind === "claim");
  if (target.number !== source.number) return { questions: claims, doubt: findSiteClaim(sites, target) };
  // `displacedAt`: the claimant's servers were once backed up as the claimed site, so it has backups of both.
  const mixedHistoryClaim = claims.find(({ other: claimed, displacedAt }) => claimed?.id === target.id && displacedAt);
  return { questions: claims, doubt: mixedHistoryClaim };
}

type Identify = (request: SiteRequest) => Promise<FoundSite>;

/** Drops the sites that have ended. If there is a choice, it also drops claimants and sites without streams. */
async function keepEligible(
  repository: Repository,
  candidates: readonly KnownSite[],
  allSites: readonly KnownSite[],
): Promise<readonly KnownSite[]> {
  const active = candidates.filter((site) => !site.ended);
  if (candidates.length === 1) return active;
  const undisputed = active.filter((site) => !findSiteClaim(allSites, site));
  return await withStreams(repository, undisputed);
}

/** A suggested command may name a site whose servers another site has since taken over. */
function currentSiteName(sites: readonly KnownSite[], name: string | undefined): string | undefined {
  const namesakes = sites.filter((site) => site.name === name);
  if (namesakes.some((site) => !site.ended)) return name;
  const successorId = namesakes.at(-1)?.successor;
  return sites.find(({ id }) => id === successorId)?.name ?? name;
}

/** Recording the target is best effort, because a restore must work with read-only access to the repository. */
async function recordTarget(identify: Identify, source: KnownSite, dryRun: boolean): Promise<FoundSite> {
  const request = { preferred: source.number, restoredFrom: source.number, dryRun };
  const recorded = await identify(request).catch(ignoring("STORE_DENIED", "FILE_SYSTEM"));
  return recorded ?? (await identify({ ...request, dryRun: true }));
}

/** Throws if the site's previous servers kept running while others were backed up under its name. */
async function requireUnambiguousHistory(
  repository: Repository,
  sites: readonly KnownSite[],
  source: KnownSite,
): Promise<void> {
  const rivalClaim = openQuestions(sites, source).find(
    ({ other: claimed, hasRunAllAlong }) => claimed?.id === source.id && hasRunAllAlong,
  );
  if (rivalClaim) throw await ambiguousLatestError(repository, rivalClaim, source);
}

/** After a disaster, the servers' own site may be an old drill on the same host, so the operator gets a warning. */
async function sitesNewerThan(
  repository: Repository,
  chosen: KnownSite,
  candidates: readonly KnownSite[],
): Promise<readonly NewerSite[]> {
  const others = candidates.filter(({ number, ended }) => number !== chosen.number && !ended);
  if (others.length === 0) return [];
  // Damage in another site must not stop this restore.
  const timeOf = async (site: KnownSite): Promise<string> =>
    (await lastBackupTime(repository.ofSite(site)).catch(unlessUnreadable)) ?? "";
  const chosenBackup = await timeOf(chosen);
  const all = await Array.fromAsync(others, async (site) => ({
    site: site.name,
    lastBackup: await timeOf(site),
    chosenBackup,
  }));
  return all
    .filter(({ lastBackup }) => lastBackup > chosenBackup)
    .sort((a, b) => (a.lastBackup < b.lastBackup ? 1 : -1));
}

/** The age of what `latest` restores. A safety snapshot or a backup of empty servers does not make that newer. */
async function lastBackupTime(repository: Repository): Promise<string> {
  const entries = await withFollowed(repository, (await readLastBackups(repository)).entries);
  return newestTime([...entries.values()].map(({ takenAt }) => takenAt));
}

const newestSnapshot = async (repository: Repository, site: KnownSite) =>
  (await repository.ofSite(site).snapshots({ newest: true })).at(-1);

async function findNewerSnapshotBeforeMove(
  repository: Repository,
  sites: readonly KnownSite[],
  site: KnownSite,
): Promise<Route["newer"]> {
  for (const former of sites.filter(({ successor, ended }) => successor === site.id && ended === "moved-in")) {
    const formerSnapshot = await newestSnapshot(repository, former);
    const currentSnapshot = await newestSnapshot(repository, site);
    if (formerSnapshot && (!currentSnapshot || currentSnapshot.time < formerSnapshot.time))
      return { site: former.name, id: formerSnapshot.id };
  }
  return undefined;
}

/** Chooses the servers' own site, the site that they claim to be, or the only one in use. Throws SITE_UNCLEAR. */
function chooseAmongSeveral(candidates: readonly KnownSite[], { site, servers }: FoundSite): KnownSite {
  // A drill's host may receive production in a real disaster, so its own backups are not a safe default.
  if (site.isDormant)
    throw unclearSite(`${serversText(servers)} belongs to site ${site.name}, which is no longer in use`, candidates);
  const claimedId = site.question?.kind === "claim" ? site.question.site : undefined;
  const matchingSite = candidates.find(({ id, number }) => number === site.number || id === claimedId);
  if (matchingSite) return matchingSite;
  const [firstInUse, secondInUse] = candidates.filter(({ isDormant }) => !isDormant);
  if (firstInUse && !secondInUse) return firstInUse;
  const names = nameList(candidates.map(({ name }) => name));
  throw unclearSite(`${serversText(servers)} does not match any site in the repository (${names})`, candidates);
}

/** Two sets of servers were backed up as this site while both were running, so `latest` is ambiguous. */
async function ambiguousLatestError(
  repository: Repository,
  claim: OpenQuestion,
  site: KnownSite,
): Promise<RelightError> {
  const siteLatest = (await newestSnapshot(repository, site))?.id ?? "none";
  const claimantLatest = (await newestSnapshot(repository, claim.asker))?.id ?? "none";
  const { message, context } = undecided(claim, "restoring `latest` or a point in time");
  const hint = hintWith`Specify a snapshot ID. The latest snapshots are ${siteLatest} (site ${site.name}) and ${claimantLatest} (site ${claim.asker.name}). ${questionHint(claim)}`;
  return new RelightError("SITE_UNDECIDED", message, { context, hint });
}

/** An agent may have backed up new servers while they were still empty. Those have nothing to restore. */
async function withStreams(repository: Repository, sites: readonly KnownSite[]): Promise<readonly KnownSite[]> {
  if (sites.length < 2) return sites;
  const entries = await Array.fromAsync(sites, (site) => latestEntries(repository.ofSite(site)));
  return sites.filter((_, at) => entries[at]?.size);
}

/** Whether existing streams must not be changed, because the backups may belong to other servers. Pure. */
export function isGuarded(route: Route | undefined): route is Route {
  if (route === undefined) return false;
  return route.isAcross ? !route.areNamed : route.doubt !== undefined;
}

/** Throws the error of {@link acrossSites} if a restore on a guarded route would change existing streams. */
export async function refuseAcrossSites(
  route: Route | undefined,
  ifExists: IfExists,
  existing: () => Promise<readonly string[]>,
): Promise<void> {
  const changesStreams = ifExists === "merge" || ifExists === "replace";
  if (!isGuarded(route) || !changesStreams) return;
  const names = await existing();
  if (names.length > 0)
    throw acrossSites(route, `${ifExists === "merge" ? "merging into" : "replacing"} ${shortNameList(names)}`);
}

/** `what`: "an undo", "a merge into ORDERS". */
export function acrossSites({ from, to, servers, mayBeMove, doubt }: Route, what: string): RelightError {
  if (doubt) return undecided(doubt, what);
  const move = hintWith` If these servers have permanently replaced site ${from}, first run: ${suggested`relight site move ${from}`}`;
  const message = `${what} is not allowed: the backups are from site ${from}, but ${servers} belongs to a different site`;
  return new RelightError("SITE_MISMATCH", message, {
    context: { site: from, found: to },
    hint: hintWith`Check the server URL. To restore across sites anyway, pass ${Flag.site} ${from} ${Flag.toSite} ${to}.${mayBeMove ? move : ""}`,
  });
}

/** A sentence without its full stop. Pure. */
export function newerSiteText(from: string, { site, lastBackup, chosenBackup }: NewerSite): string {
  const lastBackupText = chosenBackup ? `last backup ${timeText(chosenBackup)}` : "no backups";
  return `using site ${from} (${lastBackupText}), because no site was specified. Site ${site} has a newer backup from ${timeText(lastBackup)}`;
}

/** Pure. */
export const newerText = (from: string, { site, id }: NonNullable<Route["newer"]>): string =>
  `${from} has not been backed up since it moved. Before the move, its current servers were backed up more recently as site ${site}. To restore that backup, specify snapshot ${id}`;

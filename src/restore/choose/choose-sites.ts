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

export interface SitesRequest extends Omit<SiteChoice, "addresses"> {
  /** Set if the backups' site is settled. */
  readonly from?: Pick<KnownSite, "number"> | undefined;
  /** What a person calls the servers. */
  readonly toSite?: string | undefined;
  readonly dryRun?: boolean | undefined;
}

/** A site that a restore has passed over, although its backups are newer. Times are RFC 3339. */
export interface NewerSite {
  readonly site: string;
  readonly lastBackup: string;
  /** That of the site which the restore has chosen. Empty if it has none. */
  readonly chosenBackup: string;
}

/** Where the data of a restore is from, and where it goes. */
export interface Route {
  readonly from: string;
  readonly to: string;
  /** "cluster east at 10.0.0.1:4222". */
  readonly servers: string;
  readonly isAcross: boolean;
  /** The repository knows no other site, so nobody needs to hear of sites. */
  readonly isOnlySite: boolean;
  /** The site that the servers were before they became `to`. A restore that began then keeps that name in its record. */
  readonly formerly: string | undefined;
  /** The sites that were skipped only because the servers have backups of their own. */
  readonly others: readonly string[];
  /** Newest first. Empty if a name or an id has chosen the site. */
  readonly newerSites: readonly NewerSite[];
  /** Nothing speaks against the servers' having replaced the backups' site. */
  readonly mayBeMove: boolean;
  /** A person has named both, so the restore may change streams of the other site. */
  readonly areNamed: boolean;
  /** A snapshot that the site's servers made as another site before it moved to them, if it is newer than the site's. */
  readonly newer: { readonly site: string; readonly id: string } | undefined;
  /** The open claims to the backups' site. */
  readonly questions: readonly OpenQuestion[];
  /** Set if one of them leaves open whose messages the site's backups have, or which site the servers are. */
  readonly doubt: OpenQuestion | undefined;
}

export interface ChosenSites {
  /** It shows the backups' site. Its `target` shows that of the servers. */
  readonly repository: Repository;
  /** Undefined if the repository is empty. */
  readonly route: Route | undefined;
}

/**
 * Chooses whose backups a restore takes: the named site's, the only one's, or those of the servers' own site. It notes
 * the servers, so that their first backup is not taken for one of that site. Throws SITE_UNCLEAR, SITE_NOT_FOUND,
 * SITE_UNDECIDED, and what `identifySite` throws.
 */
export async function chooseSites(
  context: Context,
  repository: Repository,
  servers: AccountSource,
  { toSite, dryRun, from: settled, ...choice }: SitesRequest,
): Promise<ChosenSites> {
  const known = await readSites(repository);
  const same = known.find(({ number }) => number === settled?.number);
  const open = same ? [same] : await pickSites(repository, choice, known);
  const going = await withStreams(
    repository,
    open.filter((site) => !site.ended && (open.length === 1 || !findSiteClaim(known, site))),
  );
  let [from] = (going.length > 0 ? going : open) as [KnownSite];
  if (from.version === 0 && from.stays.length === 0) return { repository: repository.ofSite(from), route: undefined };
  // A command may have been suggested before another site moved onto its servers.
  const successor = known.some((one) => one.name === toSite && !one.ended)
    ? undefined
    : known.findLast((one) => one.name === toSite)?.successor;
  const name = known.find(({ id }) => id === successor)?.name ?? toSite;
  const identify = (request: SiteRequest): Promise<FoundSite> =>
    identifySite(context, repository, servers, { ...request, name, purpose: "restore" });
  if (going.length > 1) from = ownOrOnly(going, await identify({ dryRun: true }));
  const request = { preferred: from.number, restoredFrom: from.number, dryRun: dryRun || !!repository.store.asOf };
  // A restore needs no more than to read the repository.
  const found =
    (await identify(request).catch(ignoring("STORE_DENIED", "FILE_SYSTEM"))) ??
    (await identify({ ...request, dryRun: true }));
  const { site: to, sites } = found;
  const isById = choice.snapshot !== undefined && isSnapshotId(choice.snapshot);
  const rival = openQuestions(sites, from).find(({ other, hasRunAllAlong }) => other?.id === from.id && hasRunAllAlong);
  if (rival && !isById) throw await unclearLatest(repository, rival, from);
  const isAcross = to.number !== from.number;
  if (!isAcross) from = { ...to, setAside: from.setAside };
  const others = going.filter(({ number }) => number !== from.number).map((site) => site.name);
  const mayBeMove = isAcross && !to.isNamed && (await mayHaveMoved(repository, from, found));
  const areNamed = name !== undefined && choice.site !== undefined;
  const questions = openQuestions(sites, from).filter(({ kind }) => kind === "claim");
  // A claimant's own backups are of its own servers only.
  const doubt = isAcross
    ? findSiteClaim(sites, to)
    : questions.find(({ other, displacedAt }) => other?.id === to.id && displacedAt);
  const newer = isById ? undefined : await newerOfPredecessor(repository, sites, from);
  const newerSites = isById ? [] : await sitesNewerThan(repository, from, open);
  const formerly = sites.findLast(({ successor }) => successor === to.id)?.name;
  const route = {
    from: from.name,
    to: to.name,
    servers: serversText(found.servers),
    isAcross,
    isOnlySite: !isAcross && known.length <= 1,
    formerly,
    others,
    newerSites,
  };
  return { repository: repository.ofSite(from, to), route: { ...route, mayBeMove, areNamed, newer, questions, doubt } };
}

/** After a disaster, the servers' own site may be an old rehearsal on the same host. Only a person can tell. */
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

async function newerOfPredecessor(
  repository: Repository,
  sites: readonly KnownSite[],
  site: KnownSite,
): Promise<Route["newer"]> {
  const newestOf = async (one: KnownSite) => (await repository.ofSite(one).snapshots({ newest: true })).at(-1);
  for (const former of sites.filter(({ successor, ended }) => successor === site.id && ended === "moved-in")) {
    const theirs = await newestOf(former);
    const own = await newestOf(site);
    if (theirs && (!own || own.time < theirs.time)) return { site: former.name, id: theirs.id };
  }
  return undefined;
}

/** Throws SITE_UNCLEAR. */
function ownOrOnly(going: readonly KnownSite[], { site, servers }: FoundSite): KnownSite {
  // A rehearsal's host is where production goes in a real disaster.
  if (site.isDormant)
    throw unclearSite(`${serversText(servers)} belongs to site ${site.name}, which is no longer in use`, going);
  const [only, second] = going.filter(({ isDormant }) => !isDormant);
  const claimed = site.question?.kind === "claim" ? site.question.site : undefined;
  const chosen =
    going.find(({ id, number }) => number === site.number || id === claimed) ?? (second ? undefined : only);
  if (chosen) return chosen;
  const names = nameList(going.map(({ name }) => name));
  throw unclearSite(`${serversText(servers)} does not match any site in the repository (${names})`, going);
}

/** Both sets of servers have run side by side, and each has had the site's `latest`. */
async function unclearLatest(repository: Repository, claim: OpenQuestion, site: KnownSite): Promise<RelightError> {
  const [first, second] = await Array.fromAsync(
    [site, claim.asker],
    async (one) => (await repository.ofSite(one).snapshots({ newest: true })).at(-1)?.id ?? "none",
  );
  const { message, context } = undecided(claim, "restoring `latest` or a point in time");
  const hint = hintWith`Specify a snapshot ID. The latest snapshots are ${first ?? ""} (site ${site.name}) and ${second ?? ""} (site ${claim.asker.name}). ${questionHint(claim)}`;
  return new RelightError("SITE_UNDECIDED", message, { context, hint });
}

/** An agent may have backed up new servers while they were still empty. Those have nothing to restore. */
async function withStreams(repository: Repository, sites: readonly KnownSite[]): Promise<readonly KnownSite[]> {
  if (sites.length < 2) return sites;
  const entries = await Array.fromAsync(sites, (site) => latestEntries(repository.ofSite(site)));
  return sites.filter((_, at) => entries[at]?.size);
}

/** Whether a restore must leave the streams alone that the servers have. Pure. */
export const isGuarded = (route: Route | undefined): route is Route =>
  route !== undefined && (route.isAcross ? !route.areNamed : route.doubt !== undefined);

/** Throws what {@link acrossSites} returns if a restore would change live streams with another site's backups, and nobody has said so. */
export async function refuseAcrossSites(
  route: Route | undefined,
  ifExists: IfExists,
  existing: () => Promise<readonly string[]>,
): Promise<void> {
  if (!isGuarded(route) || (ifExists !== "merge" && ifExists !== "replace")) return;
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
  const own = chosenBackup ? `last backup ${timeText(chosenBackup)}` : "no backups";
  return `using site ${from} (${own}), because no site was specified. Site ${site} has a newer backup from ${timeText(lastBackup)}`;
}

/** Pure. */
export const newerText = (from: string, { site, id }: NonNullable<Route["newer"]>): string =>
  `${from} has not been backed up since it moved. Before the move, its current servers were backed up more recently as site ${site}. To restore that backup, specify snapshot ${id}`;

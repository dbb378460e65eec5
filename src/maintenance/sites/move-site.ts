import type { AccountSource } from "../../backup/repository/accounts-of-run.ts";
import { mayHaveMoved } from "../../backup/site/first-backup.ts";
import { timeOfStay } from "../../backup/site/identify-site.ts";
import { LiveSite } from "../../backup/site/live-site.ts";
import { SiteMatcher } from "../../backup/site/match-site.ts";
import { leavingOthers } from "../../backup/site/stays.ts";
import { restoresFrom, takeServers } from "../../backup/site/take-servers.ts";
import { ignoring, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { type SeenServer, serversText } from "../../jetstream/seen-server.ts";
import { currentServers, isStillThere, type KnownSite, type Stay, serversOf } from "../../repository/known-site.ts";
import { withFollowed } from "../../repository/log/latest-followed.ts";
import { listLog } from "../../repository/log/log-names.ts";
import { readSetAsideBackups, type SetAsideBackup } from "../../repository/losses/set-aside-backups.ts";
import type { Repository } from "../../repository/repository.ts";
import { siteNamed } from "../../repository/sites/pick-sites.ts";
import { hasBackups, noteGuessedSites, readSites, withSites, writeSite } from "../../repository/sites/site-list.ts";
import { findSiteClaim } from "../../repository/sites/site-questions.ts";
import { keyOf, lastRuns, latestEntries, mergeEntries } from "../../repository/snapshots/latest-entries.ts";
import { wasMissing } from "../../repository/snapshots/snapshot.ts";
import type { SetAside } from "../../repository/store/set-aside.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { nameList, shortNameList } from "../../text/text.ts";
import { dismissClaims } from "./keep-site.ts";
import { noteSiteChange } from "./note-site-change.ts";

export interface MoveRequest {
  readonly name: string;
  /** The new servers, or the name of the site in which they have been backed up. */
  readonly to: AccountSource | string;
  readonly dryRun: boolean;
  /** Asked if something speaks against the move. It throws to refuse. */
  readonly agree: (doubt: string) => Promise<void>;
}

export interface MovedSite {
  /** "cluster east at 10.0.0.1:4222". */
  readonly servers: string;
  /** The sites with backups that these servers were taken for. */
  readonly replaced: readonly string[];
  /** How many snapshots other servers have made as this site since they displaced these. They are set aside. */
  readonly setAside: number;
  /** The id of the newest snapshot of these servers that an earlier move has set aside. This move does not undo that. */
  readonly stillAside: string | undefined;
  /** The streams with messages that only the continuous backup has. The move makes those unrestorable. */
  readonly unrestorable: readonly string[];
  /** The set-aside backups that may have messages which the site lacks. Empty in a dry run. */
  readonly unmerged: readonly SetAsideBackup[];
}

interface MovePlan {
  readonly site: KnownSite;
  readonly servers: readonly SeenServer[];
  /** The other sites that the servers are known as. */
  readonly holders: readonly KnownSite[];
  /** The stays of `site` that may have been those of these servers. */
  readonly own: readonly Stay[];
  /** From this time on, the site's snapshots are set aside. */
  readonly asideFrom: string | undefined;
  readonly isRefuted: boolean;
}

/**
 * Says that a site lives on these servers from now on, and on no others. It deletes nothing, and a killed call is
 * finished by the next one. Throws SITE_NOT_FOUND, USAGE, and the store's errors.
 */
export async function moveSite(context: Context, repository: Repository, request: MoveRequest): Promise<MovedSite> {
  const { name, to, dryRun, agree } = request;
  await using live = typeof to === "string" ? undefined : new LiveSite(context, to);
  const planOf = (sites: readonly KnownSite[]): Promise<MovePlan> =>
    planMove(context, repository, sites, siteNamed(sites, name), live ?? siteNamed(sites, String(to)));
  const plan = await planOf(await readSites(repository));
  const { site, holders, asideFrom = "~" } = plan;
  const has = await Array.fromAsync(holders, (one) => hasBackups(repository, one));
  const moved = {
    servers: serversText(plan.servers),
    replaced: holders.filter((_, at) => has[at]).map((one) => one.name),
    setAside: (await repository.ofSite(site).snapshots()).filter(({ time }) => time.toISOString() >= asideFrom).length,
    stillAside: await newestSetAside(repository.ofSite(site), plan.servers),
    unrestorable: plan.asideFrom ? await findFollowedOnly(repository.ofSite(site), plan.asideFrom) : [],
  };
  if (dryRun) return { ...moved, unmerged: [] };
  const doubts = [await doubtOf(repository, plan), unrestorableText(moved.unrestorable)].filter(Boolean);
  if (doubts.length > 0) await agree(doubts.join("\n"));
  await withSites(repository, async (sites) => move(context, repository, sites, await planOf(sites)));
  await noteSiteChange(repository, [site], `Moved site ${name} to ${moved.servers}`);
  return { ...moved, unmerged: await readSetAsideBackups(repository, siteNamed(await readSites(repository), name)) };
}

async function planMove(
  context: Context,
  repository: Repository,
  sites: readonly KnownSite[],
  site: KnownSite,
  to: LiveSite | KnownSite,
): Promise<MovePlan> {
  const servers = to instanceof LiveSite ? to.servers : currentServers(to);
  if (servers.length === 0 || (!(to instanceof LiveSite) && to.ended)) {
    throw new RelightError("USAGE", "the destination site has no known servers", {
      hint: `Omit ${Flag.toOtherSite} and connect to the new servers directly.`,
    });
  }
  const matcher = to instanceof LiveSite ? new SiteMatcher(context, repository, to) : undefined;
  const matches = (await matcher?.best(sites, site.number)) ?? [];
  const best = matches.length === 1 ? matches[0] : undefined;
  const holders = sites.filter(
    (one) => one !== site && !one.ended && (isStillThere(one, servers) || (best?.kind === "site" && best.site === one)),
  );
  const isThere = isStillThere(site, servers);
  const match = isThere ? undefined : await matcher?.judge(site);
  const claim = holders.map((one) => findSiteClaim(sites, one)).find((one) => one?.other === site);
  const displacedAt = isThere ? undefined : (claim?.displacedAt ?? match?.displacedAt);
  // Only the answer to a claim sets anything aside, because the claim has said so and named the time.
  const asideFrom = isThere ? undefined : claim?.displacedAt;
  const isFailback = asideFrom !== undefined && (await wasBroughtBack(repository, site, holders, asideFrom));
  const isRecognised = isThere || (best?.kind === "site" && best.site === site && best.kinship?.kind !== "nothing");
  return {
    site,
    servers: [
      ...holders.filter((one) => isStillThere(one, servers)).flatMap(currentServers),
      ...(to instanceof LiveSite ? await findRunningPeers(site, to) : []),
      ...servers,
    ],
    holders,
    own: site.stays.filter(({ since }) => (displacedAt ? since < displacedAt : isRecognised)),
    asideFrom: isFailback ? undefined : asideFrom,
    isRefuted: matcher?.refuted.includes(site) === true,
  };
}

/**
 * The site's known processes that run in the connected cluster, such as the node that a restore has just used. If the
 * move recorded one as left, every later backup that connects to it would be refused.
 */
async function findRunningPeers(site: KnownSite, live: LiveSite): Promise<readonly SeenServer[]> {
  const isPeer = ({ id, cluster }: SeenServer): boolean =>
    cluster !== undefined && live.servers.some((server) => server.cluster === cluster && server.id !== id);
  const peers = serversOf(site).filter(isPeer);
  if (peers.length === 0) return [];
  // No id is awaited, because the first awaited response would end the wait for the others.
  const running = await live.runningServers([]);
  return peers.filter(({ id }) => running.includes(id));
}

/** The streams with messages from after `since` that only the follower's log has. No id selects those. */
async function findFollowedOnly(repository: Repository, since: string): Promise<readonly string[]> {
  const backups = await latestEntries(repository);
  return [...(await withFollowed(repository, backups))].flatMap(([key, { takenAt, lastSequence }]) =>
    takenAt >= since && lastSequence > (backups.get(key)?.lastSequence ?? 0) ? key : [],
  );
}

/** Undefined without streams. Pure. */
function unrestorableText(streams: readonly string[]): string | undefined {
  if (streams.length === 0) return undefined;
  return `The continuous backup of ${shortNameList(streams)} has messages that are in no snapshot, and cannot be restored after the move. To keep them, first back up the old servers, or merge \`latest\` into the new ones.`;
}

async function newestSetAside(repository: Repository, servers: readonly SeenServer[]): Promise<string | undefined> {
  for (const name of (await repository.setAsideSnapshots()).toReversed()) {
    const snapshot = await repository.withSetAside.readSnapshot(name).catch(ignoring("REPOSITORY_DAMAGED"));
    const signs = [...(snapshot?.serverIds ?? []), ...(snapshot?.site ?? [])];
    const isOwn = ({ id, name, cluster }: SeenServer): boolean =>
      signs.some((one) => [id, name, cluster].includes(one));
    if (servers.some(isOwn)) return name.id;
  }
  return undefined;
}

/** Whether restores have brought the holders all that the site's streams have got since then. That makes it their history. */
async function wasBroughtBack(repository: Repository, site: KnownSite, holders: readonly KnownSite[], since: string) {
  const restores = (await Array.fromAsync(holders, (one) => restoresFrom(repository, site, one))).flat();
  const own = repository.ofSite(site);
  const restored = Map.groupBy(
    restores.filter(({ copyOf }) => copyOf === undefined),
    keyOf,
  );
  if (restored.size === 0) return false;
  const before = mergeEntries(await lastRuns(own, { until: new Date(Date.parse(since) - 1) }));
  for (const [key, entry] of mergeEntries(await lastRuns(own))) {
    const { lastSequence, record } = entry;
    if (wasMissing(entry) || before.get(key)?.lastSequence === lastSequence) continue;
    const changedAt = (await own.readRecord(record).catch(ignoring("REPOSITORY_DAMAGED", "OBJECT_MISSING")))?.takenAt;
    const backups = restored.get(key)?.flatMap((one) => one.backups);
    if (!changedAt || !backups?.some((takenAt) => takenAt >= changedAt)) return false;
  }
  return true;
}

async function doubtOf(repository: Repository, { site, holders, isRefuted }: MovePlan): Promise<string | undefined> {
  // Whoever answers a claim has read what speaks against it.
  if (holders.some(({ question }) => question?.kind === "claim" && question.site === site.id)) return undefined;
  const named = holders.filter(({ isNamed }) => isNamed).map(({ name }) => name);
  if (named.length > 0)
    return `These servers belong to site ${nameList(named)}. That site will keep its snapshots but receive no new backups.`;
  if (isRefuted)
    return `These may be the wrong servers for site ${site.name}. They had different streams when the site was backed up, or the site has already moved off them.`;
  const [holder] = holders;
  if (holder === undefined || (await mayHaveMoved(repository, site, { site: holder, refuted: [] }))) return undefined;
  return `Site ${site.name} was still being backed up from its old servers while the new servers were running.`;
}

async function move(context: Context, repository: Repository, sites: readonly KnownSite[], plan: MovePlan) {
  const { servers, holders, own, asideFrom } = plan;
  const since = await timeOfStay(repository, plan.site);
  const span = asideFrom && (await spanSince(context, repository.ofSite(plan.site), asideFrom));
  const site: KnownSite = {
    ...leavingOthers(plan.site, { since, servers }, own),
    setAside: span ? [...(plan.site.setAside ?? []), span] : plan.site.setAside,
    movedAt: since,
    ended: undefined,
    successor: undefined,
    takeover: undefined,
    isDormant: undefined,
    question: undefined,
  };
  await noteGuessedSites(repository, sites, site);
  await writeSite(repository, site);
  for (const holder of holders) await takeServers(repository, site, holder);
  await dismissClaims(repository, await readSites(repository), site);
}

/** Some stores tell whole seconds, and the next backup must be dated after the span. */
const clockStepMs = 1_100;

async function spanSince(context: Context, repository: Repository, from: string): Promise<SetAside> {
  await clockOf(context).sleep(clockStepMs, context.signal);
  context.signal?.throwIfAborted();
  const until = (await repository.store.now()).toISOString();
  const logs = Map.groupBy((await listLog(repository.store)).objects, ({ writer }) => writer);
  const writers = [...logs].flatMap(([writer, [first]]) => (first && first.from >= Date.parse(from) ? writer : []));
  return { from, until, writers };
}

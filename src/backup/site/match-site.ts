// Finds the site that best matches the connected servers. `classify-site.ts` evaluates each site on its own, and this
// file ranks the results. A match has these fields:
// - `kind`: the servers are the site ("site"), may be it ("claim"), or are hosts that it has moved away from ("left").
// - `kinship`: how the live streams relate to the site's backups. For example, they have the last backed-up messages
//   ("continues"), or have since deleted them ("lost").
// - `displacedAt`: set if the servers were the site until others took over.

import { isRelightError, type RelightError } from "../../errors.ts";
import {
  compareNames,
  type SeenServer,
  shareAddress,
  sharePeer,
  sharePlace,
  shareProcess,
} from "../../jetstream/seen-server.ts";
import { isStillThere, isUnseen, type KnownSite, serversOf } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { hasBackups } from "../../repository/sites/site-list.ts";
import type { Context } from "../../system/context.ts";
import { classifySite, type Testimony, type Verdict } from "./classify-site.ts";
import type { LiveSite } from "./live-site.ts";
import { hadLastMessages, isContrary, isRelated, type Kinship, siteLineage } from "./site-lineage.ts";

/** A site, and how the connected servers relate to it. */
export interface Match extends Verdict {
  readonly site: KnownSite;
}

/** False for the first site of an empty repository, and for one whose servers nobody has reached yet. Pure. */
export const isKnownSite = (site: KnownSite): boolean => (site.stays.length > 0 || site.version > 0) && !isUnseen(site);

/** Sorts after every RFC 3339 time. */
const endOfTime = "~";

/** Compares some servers with the sites of a repository. It writes nothing. Its methods throw the store's errors. */
export class SiteMatcher {
  readonly #context: Context;
  readonly #repository: Repository;
  readonly #live: LiveSite;
  readonly #kinships = new Map<string, Promise<Kinship>>();
  /** Set if the streams could not be listed. Their messages then count as unknown. */
  failure: RelightError | undefined;
  /** The sites that were ruled out: their backups contradict the live streams, or they have moved away. */
  readonly refuted: KnownSite[] = [];

  constructor(context: Context, repository: Repository, live: LiveSite) {
    this.#context = context;
    this.#repository = repository;
    this.#live = live;
  }

  async judge(site: KnownSite, testimony?: Testimony): Promise<Match> {
    const siteRepository = this.#repository.ofSite(site);
    const hasSnapshots = async (from: string, until = endOfTime): Promise<boolean> =>
      (await siteRepository.snapshots()).some(({ time }) => from <= time.toISOString() && time.toISOString() < until);
    const evidence = { hasSnapshots, kinship: (before?: string) => this.#kinship(siteRepository, before) };
    const verdict = await classifySite(site, this.#live.servers, evidence, testimony);
    if (verdict.kind === "left" || (verdict.kinship && isContrary(verdict.kinship))) this.refuted.push(site);
    return { ...verdict, site };
  }

  /**
   * Returns the site that the servers are or claim to be, or none for a new site. Several results are a tie that the
   * site number `preferred` could not break.
   */
  async best(sites: readonly KnownSite[], preferred?: number): Promise<readonly Match[]> {
    const { servers } = this.#live;
    const activeSites = sites.filter((site) => isKnownSite(site) && !site.ended);
    const runningSite = findRunningSite(activeSites, servers);
    if (runningSite) return [{ site: runningSite, kind: "site" }];

    const matches = await Array.fromAsync(activeSites, (site) => this.judge(site));
    const plausible = plausibleMatches(matches, servers);
    const closest = closestMatches(plausible, servers);
    const rivals = closest.some(isConclusive) ? [] : rivalsByMessages(plausible, closest, servers);
    return await this.#breakTie([...closest, ...rivals], preferred);
  }

  /** The preferred site wins if it shares messages with the servers, or if no other site's data fits better. */
  async #breakTie(candidates: readonly Match[], preferred: number | undefined): Promise<readonly Match[]> {
    const bestByData = withHighestScore(candidates, dataScore);
    const preferredMatch = candidates.find(({ site }) => site.number === preferred);
    if (preferredMatch && (sharesMessages(preferredMatch) || bestByData.includes(preferredMatch)))
      return [preferredMatch];
    return bestByData.length < 2 ? bestByData : await this.#preferSitesInUse(bestByData);
  }

  /** Only a tie between sites in use needs the operator's decision. */
  async #preferSitesInUse(tied: readonly Match[]): Promise<readonly Match[]> {
    const inUse: Match[] = [];
    for (const match of tied) {
      const { site } = match;
      // Skip a site whose own claim to another one was dismissed (dormant) or is still open.
      if (site.isDormant || site.question?.kind === "claim") continue;
      if (await hasBackups(this.#repository, site)) inUse.push(match);
    }
    return inUse.length > 0 ? inUse : tied.slice(0, 1);
  }

  /** Cached, because each comparison sends requests to the servers and the store. */
  #kinship(siteRepository: Repository, before: string | undefined): Promise<Kinship> {
    const key = `${siteRepository.site?.number} ${before}`;
    const kinship = this.#kinships.get(key) ?? this.#compareWithBackups(siteRepository, before);
    this.#kinships.set(key, kinship);
    return kinship;
  }

  async #compareWithBackups(siteRepository: Repository, before: string | undefined): Promise<Kinship> {
    const inclusiveEnd = before === undefined ? undefined : new Date(Date.parse(before) - 1);
    try {
      return await siteLineage(this.#context, siteRepository, this.#live, inclusiveEnd);
    } catch (error) {
      if (!isRelightError(error) || this.#context.signal?.aborted || error.code === "WRONG_KEY") throw error;
      this.failure = error;
      return { kind: "nothing" };
    }
  }
}

/** Compares cluster and server names, not the site's own name. */
export const hasSameNames = (site: KnownSite, live: readonly SeenServer[]): boolean =>
  compareNames(serversOf(site), live) === "same";

/** Whether the site's backups and the live streams were compared, and have messages in common. Pure. */
export const sharesMessages = ({ kinship }: Match): boolean => kinship !== undefined && isRelated(kinship);

/** The site that was most recently seen on these very processes. */
function findRunningSite(sites: readonly KnownSite[], live: readonly SeenServer[]): KnownSite | undefined {
  const runningSince = ({ stays }: KnownSite): string => stays.at(-1)?.since ?? "";
  const running = sites.filter((site) => isStillThere(site, live));
  return running.sort((a, b) => runningSince(b).localeCompare(runningSince(a)))[0];
}

function plausibleMatches(matches: readonly Match[], live: readonly SeenServer[]): readonly Match[] {
  const isOldHost = matches.some(({ kind }) => kind === "left");
  return matches.filter(({ kind, site, kinship }) => {
    if (kind !== "site") return kind === "claim";
    // An old host may hold a few streams of another site. That does not make the host that site.
    const sharesNameOrAddress = hasSameNames(site, live) || shareAddress(serversOf(site), live);
    const hasOnlyLeftovers = isOldHost && !sharesNameOrAddress && kinship?.kind === "lost";
    return !hasOnlyLeftovers;
  });
}

function closestMatches(matches: readonly Match[], live: readonly SeenServer[]): readonly Match[] {
  const bestByIdentity = withHighestScore(matches, (match) => identityScore(match, live));
  // A site that was seeded from another one shares only old messages with that one's servers.
  return withHighestScore(bestByIdentity, ({ kinship }) => kinship?.sharedUntil ?? 0);
}

const isConclusive = ({ kinship, displacedAt }: Match): boolean =>
  hadLastMessages(kinship) || kinship?.isSameCluster === true || Boolean(displacedAt);

/**
 * Addresses get reused, so the closest match may be wrong. A site stays a candidate if the servers have its server
 * names and have had its last messages, unless a restore into a closest site explains that.
 */
function rivalsByMessages(
  matches: readonly Match[],
  closest: readonly Match[],
  live: readonly SeenServer[],
): readonly Match[] {
  return matches
    .filter(({ kind, site, kinship }) => kind === "site" && hadLastMessages(kinship) && hasSameNames(site, live))
    .filter(({ site: origin }) => !closest.some((match) => isRestoredCopy(match, origin, live)));
}

/** A restore explains why the servers have the origin's messages, also after a restart or on another cluster node. */
function isRestoredCopy({ site, kinship }: Match, origin: KnownSite, live: readonly SeenServer[]): boolean {
  if (!site.restoredFrom?.includes(origin.number)) return false;
  const isNewSiteAtSameAddress = kinship?.kind === "no-backups" && shareAddress(serversOf(site), live);
  return isNewSiteAtSameAddress || sharePeer(serversOf(site), live);
}

/** Ranks by process, then by name, then by address, and last by messages. */
function identityScore(match: Match, live: readonly SeenServer[]): number {
  const { site, kind, kinship, displacedAt } = match;
  const isSameProcess = shareProcess(serversOf(site), live);
  const isContradicted = kinship !== undefined && isContrary(kinship);
  if (isContradicted && !displacedAt && !isSameProcess) return 0;

  const sharesAddressOrPeer = sharePlace(serversOf(site), live);
  const criteria = [
    isSameProcess || kinship?.isSameCluster === true,
    hasSameNames(site, live),
    sharesAddressOrPeer,
    kind === "site" && (sharesAddressOrPeer || sharesMessages(match)),
    sharesMessages(match),
  ];
  // Each criterion is one bit, so it outweighs all that follow.
  return criteria.reduce((score, isMet) => 2 * score + Number(isMet), 0);
}

/** A site without backups ranks last, because empty servers may be another site after a total loss. */
function dataScore({ kinship }: Match): number {
  if (kinship?.kind === "no-backups") return 0;
  return kinship?.kind === "continues" ? 2 : 1;
}

function withHighestScore(matches: readonly Match[], score: (match: Match) => number): readonly Match[] {
  const highest = Math.max(...matches.map(score));
  return matches.filter((match) => score(match) === highest);
}

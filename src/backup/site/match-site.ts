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

/** A site, and what the servers are to it. */
export interface Match extends Verdict {
  readonly site: KnownSite;
}

/** False for the first site of an empty repository, and for one whose servers nobody has reached yet. Pure. */
export const isKnownSite = (site: KnownSite): boolean => (site.stays.length > 0 || site.version > 0) && !isUnseen(site);

/** Compares some servers with the sites of a repository. It writes nothing. Its methods throw the store's errors. */
export class SiteMatcher {
  readonly #context: Context;
  readonly #repository: Repository;
  readonly #live: LiveSite;
  readonly #kinships = new Map<string, Promise<Kinship>>();
  /** Set if the streams could not be listed. Their messages then count as unknown. */
  failure: RelightError | undefined;
  /** The sites that the servers had other streams than, or that have left them. */
  readonly refuted: KnownSite[] = [];

  constructor(context: Context, repository: Repository, live: LiveSite) {
    this.#context = context;
    this.#repository = repository;
    this.#live = live;
  }

  async judge(site: KnownSite, testimony?: Testimony): Promise<Match> {
    const own = this.#repository.ofSite(site);
    const hasSnapshots = async (from: string, until = "~"): Promise<boolean> =>
      (await own.snapshots()).some(({ time }) => from <= time.toISOString() && time.toISOString() < until);
    const evidence = { hasSnapshots, kinship: (before?: string) => this.#kinship(own, before) };
    const verdict = await classifySite(site, this.#live.servers, evidence, testimony);
    if (verdict.kind === "left" || (verdict.kinship && isContrary(verdict.kinship))) this.refuted.push(site);
    return { ...verdict, site };
  }

  /**
   * The site that the servers are or claim to be. None: they are a new one. Several: nothing tells those apart, and
   * none has the number `preferred`.
   */
  async best(sites: readonly KnownSite[], preferred?: number): Promise<readonly Match[]> {
    const { servers } = this.#live;
    const open = sites.filter((site) => isKnownSite(site) && !site.ended);
    const sinceOf = ({ stays }: KnownSite): string => stays.at(-1)?.since ?? "";
    const there = open.filter((site) => isStillThere(site, servers));
    const [latest] = there.sort((a, b) => sinceOf(b).localeCompare(sinceOf(a)));
    if (latest) return [{ site: latest, kind: "site" }];
    const judged = await Array.fromAsync(open, (site) => this.judge(site));
    // An old host may hold a few streams of another site. That does not make the host that site.
    const isOldHost = judged.some(({ kind }) => kind === "left");
    const isFar = ({ site }: Match): boolean => !hasSameNames(site, servers) && !shareAddress(serversOf(site), servers);
    const fitting = judged.filter(
      (one) =>
        (one.kind === "site" && !(isOldHost && isFar(one) && one.kinship?.kind === "lost")) || one.kind === "claim",
    );
    // A site that was seeded from another one shares only old messages with that one's servers.
    const likeliest = heaviestOf(
      heaviestOf(fitting, (match) => weightOf(match, servers)),
      ({ kinship }) => kinship?.sharedUntil ?? 0,
    );
    // A restore explains why these servers have the site's messages, also after a restart or on another cluster node.
    const isRestoredHere = ({ number }: KnownSite): boolean =>
      likeliest.some(({ site, kinship }) => {
        const isAtAddress = kinship?.kind === "no-backups" && shareAddress(serversOf(site), servers);
        return site.restoredFrom?.includes(number) && (isAtAddress || sharePeer(serversOf(site), servers));
      });
    // Addresses are used again. So a site whose last messages the servers have had stays a candidate.
    const rivals = likeliest.some(
      (one) => hadLastMessages(one.kinship) || one.kinship?.isSameCluster || one.displacedAt,
    )
      ? []
      : fitting.filter((one) => one.kind === "site" && hadLastMessages(one.kinship) && hasSameNames(one.site, servers));
    const heaviest = [...likeliest, ...rivals.filter(({ site }) => !isRestoredHere(site))];
    const top = heaviestOf(heaviest, likenessOf);
    const chosen = heaviest.find(
      (one) => one.site.number === preferred && (top.includes(one) || (one.kinship && isRelated(one.kinship))),
    );
    if (top.length < 2 || chosen) return chosen ? [chosen] : top;
    const areInUse = await Array.fromAsync(
      top,
      async ({ site }) => !site.isDormant && site.question?.kind !== "claim" && hasBackups(this.#repository, site),
    );
    return areInUse.includes(true) ? top.filter((_, at) => areInUse[at]) : top.slice(0, 1);
  }

  #kinship(own: Repository, before: string | undefined): Promise<Kinship> {
    const key = `${own.site?.number} ${before}`;
    const until = before === undefined ? undefined : new Date(Date.parse(before) - 1);
    const kinship =
      this.#kinships.get(key) ??
      siteLineage(this.#context, own, this.#live, until).catch((error: unknown): Kinship => {
        if (!isRelightError(error) || this.#context.signal?.aborted || error.code === "WRONG_KEY") throw error;
        this.failure = error;
        return { kind: "nothing" };
      });
    this.#kinships.set(key, kinship);
    return kinship;
  }
}

export const hasSameNames = (site: KnownSite, live: readonly SeenServer[]): boolean =>
  compareNames(serversOf(site), live) === "same";

/** Orders the sites that fit: by a process, then by names, then by an address, and last by messages. Pure. */
function weightOf({ site, kind, kinship, displacedAt }: Match, live: readonly SeenServer[]): number {
  if (kinship && isContrary(kinship) && !displacedAt && !shareProcess(serversOf(site), live)) return 0;
  const known = serversOf(site);
  const isAtAddress = sharePlace(known, live);
  const hasMessages = kinship !== undefined && isRelated(kinship);
  const signs = [
    shareProcess(known, live) || kinship?.isSameCluster === true,
    hasSameNames(site, live),
    isAtAddress,
    kind === "site" && (isAtAddress || hasMessages),
    hasMessages,
  ];
  return signs.reduce((weight, isThere) => 2 * weight + Number(isThere), 0);
}

/** A site without backups must not take servers that may be another one after a total loss. Pure. */
const likenessOf = ({ kinship }: Match): number =>
  kinship?.kind === "continues" ? 2 : Number(kinship?.kind !== "no-backups");

function heaviestOf(matches: readonly Match[], weigh: (match: Match) => number): readonly Match[] {
  const most = Math.max(...matches.map(weigh));
  return matches.filter((match) => weigh(match) === most);
}

import { isRelightError, RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { compareNames, type SeenServer, serversText, shareAddress, shareProcess } from "../../jetstream/seen-server.ts";
import { isUnseen, type KnownSite, type Stay, serversOf } from "../../repository/known-site.ts";
import { ifWritable } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { dropIdleSites } from "../../repository/sites/drop-idle-sites.ts";
import { unclearSite } from "../../repository/sites/pick-sites.ts";
import { hasBackups, newSite, noteGuessedSites, withSites, writeSite } from "../../repository/sites/site-list.ts";
import { type Context, currentDate, unlessCancelled } from "../../system/context.ts";
import { nameList } from "../../text/text.ts";
import { deleteSetAside } from "./hand-over.ts";
import { isStillThere, judgeSite, type LookAtData, withStay } from "./judge-site.ts";
import { LiveSite, type SiteServers } from "./live-site.ts";
import { hasLeft, type Match, matchSite, signOf } from "./match-site.ts";
import { holdersOf, movedAway, takeServers } from "./move-site.ts";
import { type Parted, partSites } from "./part-sites.ts";
import { siteKinship } from "./site-kinship.ts";

export interface SiteRequest {
  /** What a person calls the servers. */
  readonly name?: string | undefined;
  /** The number of the site that counts if nothing tells several apart. */
  readonly preferred?: number | undefined;
  /** Set if the site with this number is about to be restored onto the servers. */
  readonly restoredFrom?: number | undefined;
  /** The person says that the named site has moved to these servers, whatever they look like. */
  readonly isMove?: boolean | undefined;
  /** Nothing is stored. */
  readonly dryRun?: boolean | undefined;
}

export interface FoundSite {
  readonly site: KnownSite;
  readonly servers: readonly SeenServer[];
  /** All sites as they were before, also those that have ended. */
  readonly sites: readonly KnownSite[];
  /** The sites that the servers cannot be, although their names or their address fit. */
  readonly refuted: readonly KnownSite[];
  /** The sites that a move has taken the servers from. */
  readonly holders?: readonly KnownSite[] | undefined;
  /** Set if this call has found out that one site is two. */
  readonly parted?: Parted | undefined;
}

/**
 * Finds out which site some servers are, or makes a new one, and notes the servers in the repository. Servers that were
 * seen last time cost no request to them. See docs/design/sites.md.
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
  if (live.servers.length === 0) throw new RelightError("CONNECTION_LOST", "the connection to the server is lost");
  const found = withSites(repository, (sites) => new Search(context, repository, live, sites, request).run());
  return await unlessCancelled(context, found);
}

class Search {
  readonly #context: Context;
  readonly #repository: Repository;
  readonly #live: LiveSite;
  readonly #sites: readonly KnownSite[];
  readonly #request: SiteRequest;
  /** Set if the streams could not be listed. The names then decide, for this once. */
  #failure: RelightError | undefined;

  constructor(
    context: Context,
    repository: Repository,
    live: LiveSite,
    sites: readonly KnownSite[],
    request: SiteRequest,
  ) {
    this.#context = context;
    this.#repository = repository;
    this.#live = live;
    this.#sites = sites;
    this.#request = request;
  }

  async run(): Promise<FoundSite> {
    const { name } = this.#request;
    const named = this.#sites.find((site) => site.name === name && site.ended !== "removed" && isKnown(site));
    return named ? await this.#asNamed(named) : await this.#byEvidence();
  }

  async #asNamed(named: KnownSite): Promise<FoundSite> {
    const { servers } = this.#live;
    const { isMove, dryRun } = this.#request;
    const site: KnownSite = { ...named, isNamed: true };
    if (isStillThere(site, servers) && !site.ended) return await this.#settle(named, site);
    const holders = holdersOf(this.#sites, site, servers);
    const match = { site, by: signOf(site, servers), ...(await judgeSite(site, servers, this.#look(site))) };
    // Servers that have only got a restore are nobody's yet.
    const areTaken = await Array.fromAsync(
      holders,
      async (one) => one.isNamed || (await hasBackups(this.#repository, one)),
    );
    const holder = holders.find((_, at) => areTaken[at]);
    if (!isMove && (holder || !match.isSite || site.ended || hasLeft(site, servers))) {
      throw mismatch(site, servers, holder);
    }
    await takeServers(this.#repository, site, dryRun ? [] : holders);
    // Without a move the old servers still count, so that they come into their own again if they go on.
    if (!isMove) return await this.#accept(named, match);
    return { ...(await this.#settle(named, movedAway(site, servers))), holders, refuted: match.isSite ? [] : [named] };
  }

  async #byEvidence(): Promise<FoundSite> {
    const { servers } = this.#live;
    const { name, preferred } = this.#request;
    const { best, refuted } = await matchSite(this.#sites.filter(isKnown), servers, (site) => this.#look(site));
    const fitting = name === undefined ? best : await this.#mayTakeName(best);
    const match = await this.#oneOf(fitting, preferred);
    const found = match ?? refuted.find(({ mistaken }) => mistaken.length > 0);
    if (found) return await this.#accept(found.site, found);
    // Only the data could have told.
    if (this.#failure) throw this.#failure;
    const [first] = servers;
    const unseen = this.#sites.filter((site) => isUnseen(site) && !site.ended && (!site.isNamed || site.name === name));
    const waiting = unseen.find((site) => site.name === name || shareAddress(serversOf(site), servers));
    const { number, version, id } = waiting ?? (this.#sites.length === 1 ? unseen[0] : undefined) ?? {};
    const others = this.#sites.filter((site) => site.number !== number);
    const fresh = await newSite(this.#repository, others, name ?? first?.cluster ?? first?.name, number);
    const site = {
      ...fresh,
      version: version ?? fresh.version,
      id: id ?? fresh.id,
      isNamed: name ? (true as const) : undefined,
    };
    return { ...(await this.#settle(undefined, site)), refuted: refuted.map((one) => one.site) };
  }

  /** A new name goes to a site only if that has none yet, and is surely on these servers. */
  async #mayTakeName(matches: readonly Match[]): Promise<readonly Match[]> {
    const may = await Array.fromAsync(matches, async ({ site, by, kinship }) => {
      if (site.isNamed) return false;
      if (by === "process" || !(await hasBackups(this.#repository, site))) return true;
      return kinship?.kind !== "nothing" && compareNames(serversOf(site), this.#live.servers) !== "different";
    });
    return matches.filter((_, at) => may[at]);
  }

  async #oneOf(matches: readonly Match[], preferred: number | undefined): Promise<Match | undefined> {
    if (matches.length < 2) return matches[0];
    const has = await Array.fromAsync(matches, ({ site }) => hasBackups(this.#repository, site));
    const backedUp = matches.filter((_, at) => has[at]);
    const one =
      matches.find(({ site }) => site.number === preferred) ?? (backedUp.length < 2 && (backedUp[0] ?? matches[0]));
    if (one) return one;
    const sites = backedUp.map(({ site }) => site);
    throw unclearSite(`these servers may be any of the sites ${nameList(sites.map(({ name }) => name))}`, sites);
  }

  /** `stored`: the site of the match as it is in the repository. */
  async #accept(stored: KnownSite, match: Match): Promise<FoundSite> {
    const { name, dryRun = false } = this.#request;
    const { mistaken, isSite, kinship } = match;
    let [last, site]: [KnownSite, KnownSite] = [stored, match.site];
    let parted: Parted | undefined;
    if (mistaken.length > 0) {
      const request = { sites: this.#sites, site, mistaken, dryRun };
      parted = await partSites(this.#context, this.#repository, request);
      last = site = isSite ? parted.kept : parted.other;
    }
    const isRenamed = name !== undefined && name !== site.name;
    const formerName = isRenamed ? site.name : undefined;
    if (isRenamed) site = { ...site, name, isNamed: true };
    return { ...(await this.#settle(last, site, { kinship, formerName })), parted };
  }

  /** Adds the servers to the site, and stores that if it is news. `last`: the site as it is stored. */
  async #settle(
    last: KnownSite | undefined,
    given: KnownSite,
    { kinship, formerName }: Pick<Match, "kinship"> & Pick<Stay, "formerName"> = {},
  ): Promise<FoundSite> {
    const { servers } = this.#live;
    const { restoredFrom, isMove, dryRun } = this.#request;
    const isCopy = restoredFrom !== undefined && restoredFrom !== given.number;
    const isEmpty = kinship === undefined || kinship.kind === "nothing";
    const since = isStillThere(given, servers) ? "" : await this.#now(given);
    const now: Stay = {
      since,
      servers,
      formerName,
      isRestored: isEmpty && restoredFrom !== undefined ? true : undefined,
    };
    let site: KnownSite = {
      ...given,
      stays: withStay(given.stays, now, kinship),
      restoredFrom: isCopy ? [...new Set([...(given.restoredFrom ?? []), restoredFrom])] : given.restoredFrom,
    };
    const isNews = JSON.stringify(site) !== JSON.stringify(last) || site.version === 0;
    if (isNews && !dryRun && !this.#failure) {
      const store = async (): Promise<void> => {
        await noteGuessedSites(this.#repository, this.#sites, site);
        site = await writeSite(this.#repository, { ...site, aside: await deleteSetAside(this.#repository, site) });
        await this.#dropUnseen(site);
        if (last === undefined) await dropIdleSites(this.#repository, this.#sites);
      };
      // A site that has its place is backed up even if it cannot be noted. A move is nothing but its note.
      if (isMove || (last === undefined && site.number > 1)) await store();
      else await ifWritable(store());
    }
    return { site, servers, sites: this.#sites, refuted: [] };
  }

  /** An agent that began while these servers were down has made a site for them. */
  async #dropUnseen(site: KnownSite): Promise<void> {
    for (const other of this.#sites.filter((one) => isUnseen(one) && !one.ended && one.number !== site.number)) {
      const isMeant = other.isNamed ? other.name === site.name : shareAddress(serversOf(other), this.#live.servers);
      if (isMeant) await writeSite(this.#repository, { ...other, ended: "removed" });
    }
  }

  /** After every snapshot of the site, as a run's time is. */
  async #now(site: KnownSite): Promise<string> {
    if (this.#request.dryRun) return currentDate().toISOString();
    const own = this.#repository.ofSite(site);
    let now = currentDate();
    await ifWritable(own.store.now().then((time) => (now = time)));
    const last = (await own.snapshots({ newest: true })).at(-1)?.time.getTime() ?? 0;
    return new Date(Math.max(now.getTime(), last + 1)).toISOString();
  }

  #look(site: KnownSite): LookAtData {
    return async (until) => {
      try {
        return await siteKinship(this.#context, this.#repository.ofSite(site), this.#live, until);
      } catch (error) {
        if (!isRelightError(error) || this.#context.signal?.aborted || error.code === "WRONG_KEY") throw error;
        // Neither a restore nor a move may wait for servers that are not well yet.
        if (this.#request.restoredFrom === undefined && !this.#request.isMove) this.#failure = error;
        return { kind: "nothing" };
      }
    };
  }
}

/** False for the first site of an empty repository, and for one whose servers nobody has reached yet. */
const isKnown = (site: KnownSite): boolean => (site.stays.length > 0 || site.version > 0) && !isUnseen(site);

function mismatch(site: KnownSite, live: readonly SeenServer[], holder: KnownSite | undefined): RelightError {
  const why = holder
    ? `it is site ${holder.name}`
    : shareProcess(site.left ?? [], live) || site.ended
      ? "that site has moved away from there"
      : "its streams have another history";
  return new RelightError("SITE_MISMATCH", `${serversText(live)} is not site ${site.name}: ${why}`, {
    context: { site: site.name, found: holder?.name },
    hint: hintWith`Check the address, and the name of the site. If ${site.name} has really moved there, say so: ${suggested`relight site move ${site.name}`}`,
  });
}

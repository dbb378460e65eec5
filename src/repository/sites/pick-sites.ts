import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { shareAddress } from "../../jetstream/seen-server.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { nameList } from "../../text/text.ts";
import { currentServers, isUnseen, type KnownSite, serversOf } from "../known-site.ts";
import type { Repository } from "../repository.ts";
import { isSnapshotId, matchesId } from "../snapshots/times.ts";
import { hasBackups, readSites } from "./site-list.ts";
import { findSiteClaim } from "./site-questions.ts";

/** What says which site is meant, without a server. */
export interface SiteChoice {
  /** The name that somebody has given. */
  readonly site?: string | undefined;
  /** A snapshot's id belongs to one site. "latest" and a time say nothing. */
  readonly snapshot?: string | undefined;
  /** Where the servers that the command would connect to are: see `addressOf`. */
  readonly addresses?: readonly string[] | undefined;
}

/** The sites that have backups, oldest first. If none has any, it is the first site. Throws what `readSites` throws. */
export async function sitesWithBackups(
  repository: Repository,
  known?: readonly KnownSite[],
): Promise<readonly KnownSite[]> {
  const all = known ?? (await readSites(repository));
  const sites = all.filter(({ ended }) => ended !== "removed");
  if (all.length === 1) return all;
  // A backup may have ended in a site just after that was given up as empty.
  const has = await Array.fromAsync(readAhead(all, 8, (site) => hasBackups(repository, site)));
  const found = all.filter((site, at) => has[at] && !isUnseen(site));
  return found.length > 0 ? found : (sites.length > 0 ? sites : all).slice(0, 1);
}

/** Throws SITE_NOT_FOUND. Pure. */
export function siteNamed(sites: readonly KnownSite[], name: string): KnownSite {
  const there = sites.filter(({ ended }) => ended !== "removed");
  const found = there.find((site) => site.name === name);
  if (found) return found;
  const names = there.filter(({ version, stays }) => version > 0 || stays.length > 0).map((site) => site.name);
  const others = names.length > 0 ? ` (available: ${names.join(", ")})` : "";
  throw new RelightError("SITE_NOT_FOUND", `site "${name}" not found in the repository${others}`, {
    context: { site: name },
  });
}

/**
 * The sites that a choice leaves open, oldest first. It is never empty. Throws SITE_NOT_FOUND, and what `readSites`
 * throws.
 */
export async function pickSites(
  repository: Repository,
  { site, snapshot = "latest", addresses = [] }: SiteChoice = {},
  given?: readonly KnownSite[],
): Promise<readonly KnownSite[]> {
  const known = given ?? (await readSites(repository));
  const named = site === undefined ? undefined : [siteNamed(known, site)];
  const isId = isSnapshotId(snapshot);
  // A whole id says more than a name, which may come from the environment.
  const sites =
    named && !/^\d{8}T[\d.]+Z-[\da-f]{8,}$/.test(snapshot) ? named : await sitesWithBackups(repository, known);
  if (isId && (sites.length > 1 || sites[0]?.setAside)) {
    const holders = (await Array.fromAsync(readAhead(sites, 8, (one) => viewWith(repository, one, snapshot)))).flat();
    if (holders.length > 0) return holders;
  }
  const there = named ?? sitesAt(sites, addresses);
  return there.length > 0 ? there : sites;
}

/** The sites that are at one of these addresses now, or else those that have been. Pure. */
export function sitesAt(sites: readonly KnownSite[], addresses: readonly string[]): readonly KnownSite[] {
  const at = (serversIn: typeof serversOf): readonly KnownSite[] =>
    sites.filter((site) => !site.ended && shareAddress(serversIn(site), [{ id: "", addresses }]));
  return at(currentServers).length > 0 ? at(currentServers) : at(serversOf);
}

/** The site in a list of its own, if it has a snapshot with this part of an id. One that is set aside shows then. */
async function viewWith(repository: Repository, site: KnownSite, part: string): Promise<readonly KnownSite[]> {
  const own = repository.ofSite(site);
  const isMeant = ({ id }: { readonly id: string }): boolean => matchesId(id, part);
  if ((await own.snapshots()).some(isMeant)) return [site];
  return (await own.setAsideSnapshots()).some(isMeant) ? [{ ...site, setAside: undefined }] : [];
}

/** Whether a command can mean a site that nobody has named. A claim takes `latest` from no site. Pure. */
export const isInService = (site: KnownSite, known: readonly KnownSite[]): boolean =>
  !site.ended && !site.isDormant && !findSiteClaim(known, site);

/** The one site that a choice means. Throws SITE_UNCLEAR, and what {@link pickSites} throws. */
export async function pickSite(
  repository: Repository,
  choice: SiteChoice = {},
  known?: readonly KnownSite[],
): Promise<KnownSite> {
  const all = known ?? (await readSites(repository));
  const sites = await pickSites(repository, choice, all);
  const going = sites.filter((site) => isInService(site, all));
  const [only, second] = going.length > 0 ? going : sites;
  if (only && !second) return only;
  throw unclearSite(`the repository contains multiple sites: ${nameList(sites.map(({ name }) => name))}`, [
    only as KnownSite,
    ...sites.filter((one) => one !== only),
  ]);
}

export const unclearSite = (message: string, sites: readonly KnownSite[]): RelightError =>
  new RelightError("SITE_UNCLEAR", message, {
    context: { sites: sites.map(({ name }) => name) },
    hint: hintWith`Select a site, for example with ${Flag.site} ${sites[0]?.name ?? "prod"}. To list the sites, run: ${suggested`relight site ls`}`,
  });

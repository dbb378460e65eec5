import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { shareAddress } from "../../jetstream/seen-server.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { nameList } from "../../text/text.ts";
import { isUnseen, type KnownSite, serversOf } from "../known-site.ts";
import type { Repository } from "../repository.ts";
import { timeIn } from "../snapshots/times.ts";
import { hasBackups, readSites } from "./site-list.ts";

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
  if (sites.length === 1) return sites;
  const has = await Array.fromAsync(readAhead(sites, 8, (site) => hasBackups(repository, site)));
  const found = sites.filter((site, at) => has[at] && !isUnseen(site));
  return found.length > 0 ? found : (sites.length > 0 ? sites : all).slice(0, 1);
}

/** Throws SITE_NOT_FOUND. Pure. */
export function siteNamed(sites: readonly KnownSite[], name: string): KnownSite {
  const there = sites.filter(({ ended }) => ended !== "removed");
  const found = there.find((site) => site.name === name);
  if (found) return found;
  const names = there.filter(({ version, stays }) => version > 0 || stays.length > 0).map((site) => site.name);
  const others = names.length > 0 ? `, only ${nameList(names)}` : "";
  throw new RelightError("SITE_NOT_FOUND", `the repository has no site "${name}"${others}`, {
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
  // A whole id says more than a name, which may come from the environment.
  if (named && !/^\d{8}T[\d.]+Z-[\da-f]{8,}$/.test(snapshot)) return named;
  const sites = await sitesWithBackups(repository, known);
  const isThere = (one: KnownSite): boolean => !one.ended && shareAddress(serversOf(one), [{ id: "", addresses }]);
  if (sites.length > 1 && snapshot !== "latest" && !timeIn(snapshot)) {
    const lists = await Array.fromAsync(readAhead(sites, 8, (one) => repository.ofSite(one).snapshots()));
    const holders = sites.filter((_, at) => lists[at]?.some(({ id }) => id.includes(snapshot)));
    if (holders.length > 0) return holders;
  }
  const there = named ?? sites.filter(isThere);
  return there.length > 0 ? there : sites;
}

/** The one site that a choice means. Throws SITE_UNCLEAR, and what {@link pickSites} throws. */
export async function pickSite(
  repository: Repository,
  choice: SiteChoice = {},
  known?: readonly KnownSite[],
): Promise<KnownSite> {
  const sites = await pickSites(repository, choice, known);
  const going = sites.filter(({ ended }) => !ended);
  const [only, second] = going.length > 0 ? going : sites;
  if (only && !second) return only;
  throw unclearSite(`the repository has several sites: ${nameList(going.map(({ name }) => name))}`, going);
}

export const unclearSite = (message: string, sites: readonly KnownSite[]): RelightError =>
  new RelightError("SITE_UNCLEAR", message, {
    context: { sites: sites.map(({ name }) => name) },
    hint: hintWith`Add --site and a name, such as --site ${sites[0]?.name ?? "prod"}. To see the sites: ${suggested`relight site ls`}`,
  });

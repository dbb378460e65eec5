import { shareProcess } from "../../jetstream/seen-server.ts";
import { type KnownSite, serversOf } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { newSite, noteGuessedSites, readSites, withSites, writeSite } from "../../repository/sites/site-list.ts";

/**
 * The target as the source's site sees it. That is the same site there, or else a new one. So a copy mixes no
 * histories, and tells a restore which servers are whose. Throws what `writeSite` throws.
 */
export async function siteInCopy(source: Repository, target: Repository, dryRun = false): Promise<Repository> {
  if (source.site === undefined || source.config.id === target.config.id) return target;
  // An agent has opened its site long ago.
  const site = (await readSites(source)).find(({ number }) => number === source.site?.number) ?? source.site;
  const there = await withSites(target, async (sites) => {
    const open = sites.filter(({ ended }) => ended !== "removed");
    const found = open.find((one) => isSame(one, site)) ?? (await holderOfCopies(source, target, open));
    const others = sites.filter((one) => one !== found);
    const { number, name } = await newSite(target, others, site.name, found?.number);
    // The target may be backed up to as well, and then knows better where the site is.
    const isBehind = !found || (found.stays.at(-1)?.since ?? "") <= (site.stays.at(-1)?.since ?? "");
    if (found && found.version > 0 && !isBehind) return found;
    const { id, isNamed, stays, left, ended } = site;
    const next = { number, name, isNamed, stays, left, ended, version: found?.version ?? 0, aside: found?.aside };
    const wanted: KnownSite = { ...found, ...next, id: found?.version ? found.id : id };
    if (dryRun || (wanted.version > 0 && JSON.stringify(wanted) === JSON.stringify(found))) return wanted;
    await noteGuessedSites(target, sites, wanted);
    return await writeSite(target, wanted);
  });
  return target.ofSite(there);
}

const isSame = (one: KnownSite, other: KnownSite): boolean =>
  one.id === other.id ||
  (one.isNamed && other.isNamed ? one.name === other.name : shareProcess(serversOf(one), serversOf(other)));

/** Earlier releases copied into the top of the target, and noted no site. */
async function holderOfCopies(
  source: Repository,
  target: Repository,
  sites: readonly KnownSite[],
): Promise<KnownSite | undefined> {
  const first = sites.find(({ number }) => number === 1);
  if (first === undefined) return undefined;
  const there = await target.ofSite(first).snapshots();
  if (first.version === 0 && (there.length === 0 || source.site?.number === 1)) return first;
  const own = new Set((await source.snapshots()).map(({ id }) => id));
  return there.some(({ id }) => own.has(id)) ? first : undefined;
}

import type { KnownSite } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { readSites, withSites, writeSite } from "../../repository/sites/site-list.ts";
import { matchesId } from "../../repository/snapshots/times.ts";
import { isSetAside } from "../../repository/store/set-aside.ts";

/**
 * Accepts that the site lacks the messages of a set-aside snapshot, and of those that the same move has set aside. It
 * deletes nothing. Returns the snapshot's id, or undefined if `wanted` matches none that is unreleased.
 */
export async function releaseSetAside(
  repository: Repository,
  wanted: string,
  { dryRun }: { readonly dryRun: boolean },
): Promise<string | undefined> {
  // A view that a snapshot's id has chosen knows no spans.
  const findSite = (sites: readonly KnownSite[]) => sites.find(({ number }) => number === repository.site?.number);
  const spans = findSite(await readSites(repository))?.setAside?.filter(({ isReleased }) => !isReleased) ?? [];
  if (spans.length === 0) return undefined;
  const [snapshot, ...others] = (await repository.withSetAside.snapshots()).filter(({ id }) => matchesId(id, wanted));
  if (!snapshot || others.length > 0 || !isSetAside(spans, snapshot.name)) return undefined;
  if (dryRun) return snapshot.id;
  await withSites(repository, async (sites) => {
    const site = findSite(sites);
    const setAside = site?.setAside?.map((span) =>
      isSetAside([span], snapshot.name) ? { ...span, isReleased: true as const } : span,
    );
    if (site) await writeSite(repository, { ...site, setAside });
  });
  return snapshot.id;
}

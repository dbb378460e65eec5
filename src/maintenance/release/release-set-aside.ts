import type { KnownSite } from "../../repository/known-site.ts";
import { readSetAsideBackups } from "../../repository/losses/set-aside-backups.ts";
import type { Repository } from "../../repository/repository.ts";
import { readSites, withSites, writeSite } from "../../repository/sites/site-list.ts";
import { matchesId } from "../../repository/snapshots/times.ts";
import { isSetAside } from "../../repository/store/set-aside.ts";

/**
 * Accepts that the site lacks the messages of a set-aside snapshot, and of those that the same move has set aside. For
 * a site that a move has ended, those are all its snapshots. It deletes nothing.
 * Returns the snapshot's id, or undefined if `wanted` matches none that is unreleased.
 */
export async function releaseSetAside(
  repository: Repository,
  wanted: string,
  { dryRun }: { readonly dryRun: boolean },
): Promise<string | undefined> {
  // A view that a snapshot's id has chosen knows no spans.
  const findSite = (sites: readonly KnownSite[]) => sites.find(({ number }) => number === repository.site?.number);
  const storedSites = await readSites(repository);
  const { setAside = [], takeover } = findSite(storedSites) ?? {};
  const spans = setAside.filter(({ isReleased }) => !isReleased);
  if (spans.length === 0 && !takeover) return undefined;
  const [snapshot, ...others] = (await repository.withSetAside.snapshots()).filter(({ id }) => matchesId(id, wanted));
  if (!snapshot || others.length > 0) return undefined;
  const isInSpan = isSetAside(spans, snapshot.name);
  if (!isInSpan && !(takeover && (await isWarnedOf(repository, storedSites, snapshot.id)))) return undefined;
  if (dryRun) return snapshot.id;
  await withSites(repository, async (sites) => {
    const site = findSite(sites);
    const released = site?.setAside?.map((span) =>
      isSetAside([span], snapshot.name) ? { ...span, isReleased: true as const } : span,
    );
    if (site)
      await writeSite(repository, isInSpan ? { ...site, setAside: released } : { ...site, takeover: undefined });
  });
  return snapshot.id;
}

/** Any other snapshot of an ended site may have a hold, whose release must not accept a loss. */
async function isWarnedOf(repository: Repository, sites: readonly KnownSite[], id: string): Promise<boolean> {
  const active = sites.filter(({ ended }) => !ended);
  const backups = await Array.fromAsync(active, (site) => readSetAsideBackups(repository, site));
  return backups.flat().some(({ snapshot }) => snapshot === id);
}

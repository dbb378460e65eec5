import type { KnownSite } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoredStream, readRestores, recordRestore } from "../../repository/restores/restore-records.ts";
import { hasBackups, writeSite } from "../../repository/sites/site-list.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { wasPresent } from "../../repository/snapshots/snapshot.ts";

/** The restores of `site`'s backups onto the servers of `holder`, oldest first. Throws the store's errors. */
export async function restoresFrom(repository: Repository, site: KnownSite, holder: KnownSite) {
  return (await readRestores(repository.ofSite(holder))).flatMap(({ fromSite, ...restore }) =>
    fromSite?.id === site.id ? { ...restore, backups: fromSite.backups, compared: fromSite.compared } : [],
  );
}

/**
 * Transfers servers from `holder`, the site that they were assigned to so far, to `site`. It copies their restore
 * records, and marks `holder` as ended. That site keeps its backups, and the next backups of `site` compare the servers
 * with them. Throws what `writeSite` throws.
 */
export async function takeServers(repository: Repository, site: KnownSite, holder: KnownSite): Promise<void> {
  // The latest record of a stream wins, so its restores must be recorded one after another.
  for (const round of inRounds(await restoresFrom(repository, site, holder))) {
    await recordRestore(repository.ofSite(site), round);
  }
  const ended = (await hasBackups(repository, holder)) ? "moved-in" : "removed";
  const lastBackups = [...(await latestEntries(repository.ofSite(holder))).values()];
  const uncompared = lastBackups.filter((entry) => wasPresent(entry) && entry.messages > 0).map(keyOf);
  const takeover = ended === "moved-in" ? { uncompared, lacking: [] } : undefined;
  await writeSite(repository, { ...holder, ended, successor: site.id, takeover, question: undefined });
}

/** The first restore of each stream, then the second, and so on. */
function inRounds(restores: readonly RestoredStream[]): readonly (readonly RestoredStream[])[] {
  const byStream = [...Map.groupBy(restores, keyOf).values()];
  const length = byStream.reduce((longest, streamRestores) => Math.max(longest, streamRestores.length), 0);
  return Array.from({ length }, (_, round) => byStream.flatMap((streamRestores) => streamRestores[round] ?? []));
}

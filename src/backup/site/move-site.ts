import { compareNames, type SeenServer, shareProcess } from "../../jetstream/seen-server.ts";
import { type KnownSite, serversOf } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoredStream, readRestores, recordRestore } from "../../repository/restores/restore-records.ts";
import { hasBackups, writeSite } from "../../repository/sites/site-list.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isStillThere } from "./judge-site.ts";

type Servers = readonly SeenServer[];

/** A site remembers this many servers that it has left. */
const mostLeft = 32;

/** The sites that these servers are known as, other than `site`. Pure. */
export function holdersOf(sites: readonly KnownSite[], site: KnownSite, live: Servers): readonly KnownSite[] {
  const namesTell = compareNames(serversOf(site), live) !== "same";
  return sites.filter((one) => {
    if (one.number === site.number || one.ended) return false;
    return isStillThere(one, live) || (namesTell && compareNames(one.stays.at(-1)?.servers ?? [], live) === "same");
  });
}

/**
 * Ends the sites that were taken for some servers, and gives `site` what was restored there from its backups. Throws
 * what `writeSite` throws.
 */
export async function takeServers(
  repository: Repository,
  site: KnownSite,
  holders: readonly KnownSite[],
): Promise<void> {
  for (const holder of holders) {
    const restores = (await readRestores(repository.ofSite(holder))).flatMap(({ fromSite, ...restore }) =>
      fromSite?.id === site.id ? { ...restore, backups: fromSite.backups } : [],
    );
    // Of a stream's restores, the one with the latest time counts.
    for (const round of inRounds(restores)) await recordRestore(repository.ofSite(site), round);
    const ended = (await hasBackups(repository, holder)) ? "moved-in" : "removed";
    await writeSite(repository, { ...holder, ended });
  }
}

/** A site that has left all servers but these. Pure. */
export function movedAway(site: KnownSite, live: Servers): KnownSite {
  const left = [...(site.left ?? []), ...serversOf(site).toReversed()].filter((one) => !shareProcess([one], live));
  return { ...site, stays: [], left: left.slice(-mostLeft), ended: undefined };
}

/** The first restore of each stream, then the second, and so on. */
function inRounds(restores: readonly RestoredStream[]): readonly (readonly RestoredStream[])[] {
  const byStream = [...Map.groupBy(restores, keyOf).values()];
  const length = byStream.reduce((most, own) => Math.max(most, own.length), 0);
  return Array.from({ length }, (_, at) => byStream.flatMap((own) => own[at] ?? []));
}

import type { SeenServer } from "../../jetstream/seen-server.ts";
import { isUnseen } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { readSites } from "../../repository/sites/site-list.ts";
import { type OpenQuestion, openQuestions, withContents } from "../../repository/sites/site-questions.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { wasPresent } from "../../repository/snapshots/snapshot.ts";
import { siteFolder } from "../../repository/store/site-folder.ts";
import { readAhead } from "../../system/in-parallel.ts";

export interface SiteRow {
  readonly name: string;
  /** Where its objects are in the store. Empty: at the top. */
  readonly folder: string;
  /** Where it was found last. Empty if another site has moved onto its servers. */
  readonly servers: readonly SeenServer[];
  readonly snapshots: number;
  readonly streams: number;
  /** The time of its last snapshot; RFC 3339. */
  readonly lastBackup: string | null;
}

/** Oldest first. Servers that have only got a restore are among them. Throws the repository's read errors. */
export async function listSites(
  repository: Repository,
): Promise<{ readonly sites: readonly SiteRow[]; readonly questions: readonly OpenQuestion[] }> {
  const known = await readSites(repository);
  const sites = known.filter(({ ended, stays }) => ended !== "removed" && stays.length > 0);
  const rows = readAhead(sites, 4, async (site): Promise<SiteRow> => {
    const own = repository.ofSite(site);
    const [snapshots, entries] = await Promise.all([own.withSetAside.snapshots(), latestEntries(own)]);
    return {
      name: site.name,
      folder: siteFolder(site.number),
      servers: site.ended ? [] : (site.stays.at(-1)?.servers ?? []),
      snapshots: snapshots.length,
      streams: [...entries.values()].filter(wasPresent).length,
      lastBackup: isUnseen(site) ? null : (snapshots.at(-1)?.time.toISOString() ?? null),
    };
  });
  return { sites: await Array.fromAsync(rows), questions: await withContents(repository, openQuestions(known)) };
}

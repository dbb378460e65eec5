import { shareProcess } from "../../jetstream/seen-server.ts";
import { type KnownSite, type Stay, serversOf } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { newSite, writeSite } from "../../repository/sites/site-list.ts";
import type { Context } from "../../system/context.ts";
import { deleteSetAside, findMistaken, handOver } from "./hand-over.ts";

/** Two sites that were taken for one. */
export interface Parted {
  /** It has the history from before the other one came. */
  readonly kept: KnownSite;
  readonly other: KnownSite;
  /** How many snapshots were the other one's. */
  readonly snapshots: number;
}

export interface PartRequest {
  readonly sites: readonly KnownSite[];
  readonly site: KnownSite;
  /** Those of its stays that were another site's. */
  readonly mistaken: readonly Stay[];
  /** The result then only hides the other site's objects from this process. */
  readonly dryRun: boolean;
}

/**
 * Makes a site of its own from stays that were mistaken, with their snapshots. A killed call is finished by the next
 * one. Throws what `writeSite` and `handOver` throw.
 */
export async function partSites(context: Context, repository: Repository, request: PartRequest): Promise<Parted> {
  const { sites, site, mistaken, dryRun } = request;
  const servers = serversOf({ stays: mistaken });
  const found = await findMistaken(repository.ofSite(site), site, mistaken);
  const begun = sites.find((one) => one !== site && !one.ended && shareProcess(serversOf(one), servers));
  // The name that somebody gave to those servers goes with them.
  const formerName = mistaken.find((stay) => stay.formerName !== undefined)?.formerName;
  const fresh = await newSite(repository, sites, servers[0]?.cluster ?? servers[0]?.name);
  const stays = mistaken.map(({ formerName: _name, ...stay }) => stay);
  let other = begun ?? { ...fresh, ...(formerName && { name: site.name, isNamed: true as const }), stays };
  let kept: KnownSite = {
    ...site,
    ...(formerName && { name: formerName, isNamed: undefined }),
    stays: site.stays.filter((stay) => !mistaken.includes(stay)),
    aside: {
      names: [...(site.aside?.names ?? []), ...found.aside.names],
      writers: [...(site.aside?.writers ?? []), ...found.aside.writers],
    },
  };
  if (!dryRun) {
    // The order matters: the other site has everything before this one lets go of it.
    if (!begun) other = await writeSite(repository, other);
    await handOver(context, repository.ofSite(site), repository.ofSite(other), found);
    kept = await writeSite(repository, kept);
    kept = await writeSite(repository, { ...kept, aside: await deleteSetAside(repository, kept) });
  }
  return { kept, other, snapshots: found.snapshots.length };
}

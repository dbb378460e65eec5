import { timeOfStay } from "../../backup/site/identify-site.ts";
import { leavingOthers } from "../../backup/site/stays.ts";
import { serversText } from "../../jetstream/seen-server.ts";
import { currentServers, type KnownSite } from "../../repository/known-site.ts";
import type { Repository } from "../../repository/repository.ts";
import { siteNamed } from "../../repository/sites/pick-sites.ts";
import { withSites, writeSite } from "../../repository/sites/site-list.ts";
import { findSiteClaim, openQuestions, undecided } from "../../repository/sites/site-questions.ts";
import { noteSiteChange } from "./note-site-change.ts";

export interface KeptSite {
  /** "cluster east at 10.0.0.1:4222". */
  readonly servers: string;
  /** How many questions that has answered. */
  readonly answered: number;
  /** The sites whose servers had claimed to be this one. They keep their backups. */
  readonly dismissed: readonly string[];
}

/**
 * Says that a site is on the servers where it is, and is no other site. Throws SITE_NOT_FOUND, the store's errors, and
 * SITE_UNDECIDED for a claimant that has been the other site: which of the two that site is would remain open.
 */
export function keepSite(
  repository: Repository,
  { name, dryRun }: { readonly name: string; readonly dryRun: boolean },
): Promise<KeptSite> {
  return withSites(repository, async (sites) => {
    const site = siteNamed(sites, name);
    const ownClaim = findSiteClaim(sites, site);
    if (ownClaim?.displacedAt) throw undecided(ownClaim, `keeping ${name}`);
    const questions = openQuestions(sites, site);
    const claims = questions.filter(({ asker }) => asker !== site);
    const servers = currentServers(site);
    const kept = {
      servers: serversText(servers),
      answered: questions.length,
      dismissed: claims.map(({ asker }) => asker.name),
    };
    if (dryRun || questions.length === 0) return kept;
    const [displacedAt] = claims.flatMap((claim) => claim.displacedAt ?? []).sort();
    const own = site.stays.filter(({ since }) => displacedAt && since >= displacedAt);
    const next = displacedAt ? leavingOthers(site, { since: await timeOfStay(repository, site), servers }, own) : site;
    await writeSite(repository, { ...next, question: undefined, isConfirmed: true });
    await dismissClaims(repository, sites, site);
    await noteSiteChange(repository, [site], `Confirmed that site ${name} stays on ${kept.servers}`);
    return kept;
  });
}

/** Ends the claims to a site. Their servers may be switched off now, so no backup of theirs is due. */
export async function dismissClaims(
  repository: Repository,
  sites: readonly KnownSite[],
  site: KnownSite,
): Promise<void> {
  for (const { asker } of openQuestions(sites, site).filter(({ asker }) => asker.id !== site.id)) {
    await writeSite(repository, { ...asker, question: undefined, isDormant: true, isConfirmed: true });
  }
}

import { identifySite } from "../../backup/site/identify-site.ts";
import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { serversText } from "../../jetstream/seen-server.ts";
import type { Repository } from "../../repository/repository.ts";
import { siteNamed, sitesWithBackups } from "../../repository/sites/pick-sites.ts";
import { readSites } from "../../repository/sites/site-list.ts";
import { doubtAbout, undecided } from "../../repository/sites/site-questions.ts";
import type { Context } from "../../system/context.ts";
import { nameList } from "../../text/text.ts";
import type { ClusterSession } from "./cluster-session.ts";

/**
 * Narrows a repository to the site that this cluster belongs to. A failed cluster cannot list its streams, so it is
 * identified by names alone. `name` is the site that the operator specified, if any.
 *
 * Throws SITE_MISMATCH if the repository has only other sites, SITE_UNDECIDED, and the errors of `identifySite`.
 */
export async function siteOfCluster(
  context: Context,
  repository: Repository,
  { system, account }: ClusterSession,
  name: string | undefined,
): Promise<Repository> {
  const connection = account?.connection ?? system;
  if (connection === undefined) return repository;
  // Throws for an unknown name.
  if (name !== undefined) siteNamed(await readSites(repository), name);
  const request = { name, preferred: repository.site?.number, dryRun: true };
  const { site, sites, servers, before: knownSite } = await identifySite(context, repository, { connection }, request);
  const claim = doubtAbout(sites, site);
  // A claim means that these servers resemble the site `claim.other`. Without streams to compare, every server that the
  // repository has not seen yet would raise one, so treat such a server as part of that site. The exception is a server
  // that others have since replaced in that site (`displacedAt`).
  if (claim?.other && !knownSite && !claim.displacedAt) return repository.ofSite(claim.other);
  if (claim) throw undecided(claim, "cluster recovery");
  const backedUpSites = (await sitesWithBackups(repository)).filter(({ stays }) => stays.length > 0);
  const [first] = backedUpSites;
  if (first === undefined || knownSite) return repository.ofSite(site);
  const names = nameList(backedUpSites.map((candidate) => candidate.name));
  throw new RelightError(
    "SITE_MISMATCH",
    `the repository contains backups of ${names}, but not of ${serversText(servers)}`,
    {
      hint: hintWith`Check the server URL and the repository. If site ${first.name} has moved to these servers, run: ${suggested`relight site move ${first.name}`}`,
    },
  );
}

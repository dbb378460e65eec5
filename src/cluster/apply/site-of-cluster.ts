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
 * The repository as the cluster's site sees it. A cluster in trouble cannot list its streams, so only names count.
 * `name`: what a person calls it. Throws SITE_MISMATCH if the repository has only other sites, SITE_UNDECIDED, and what `identifySite`
 * throws.
 */
export async function siteOfCluster(
  context: Context,
  repository: Repository,
  { system, account }: ClusterSession,
  name: string | undefined,
): Promise<Repository> {
  const connection = account?.connection ?? system;
  if (connection === undefined) return repository;
  if (name !== undefined) siteNamed(await readSites(repository), name);
  const request = { name, preferred: repository.site?.number, dryRun: true };
  const { site, sites, servers, before } = await identifySite(context, repository, { connection }, request);
  const claim = doubtAbout(sites, site);
  // Without streams to compare, each unknown server of the cluster would be a claim.
  if (claim?.other && !before && !claim.displacedAt) return repository.ofSite(claim.other);
  if (claim) throw undecided(claim, "cluster recovery");
  const known = (await sitesWithBackups(repository)).filter(({ stays }) => stays.length > 0);
  const [first] = known;
  if (first === undefined || before) return repository.ofSite(site);
  const names = nameList(known.map((one) => one.name));
  throw new RelightError(
    "SITE_MISMATCH",
    `the repository contains backups of ${names}, but not of ${serversText(servers)}`,
    {
      hint: hintWith`Check the server URL and the repository. If site ${first.name} has moved to these servers, run: ${suggested`relight site move ${first.name}`}`,
    },
  );
}

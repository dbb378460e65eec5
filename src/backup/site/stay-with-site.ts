import { RelightError } from "../../errors.ts";
import { serversText } from "../../jetstream/seen-server.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Context } from "../../system/context.ts";
import type { AccountSource } from "../repository/accounts-of-run.ts";
import { identifySite, type SiteRequest } from "./identify-site.ts";

/**
 * For work that lasts: an address may come to lead to other servers. Throws SITE_CHANGED if the repository has to be
 * opened anew for them, and what `identifySite` throws. A repository without a site takes any servers.
 */
export async function stayWithSite(
  context: Context,
  repository: Repository,
  source: AccountSource,
  request: Pick<SiteRequest, "name" | "dryRun">,
): Promise<void> {
  const { site: own } = repository;
  if (own === undefined || [source].flat().length === 0) return;
  const { site, servers, parted } = await identifySite(context, repository, source, {
    ...request,
    preferred: own.number,
  });
  const setAside = ({ aside }: typeof own): readonly string[] => [...(aside?.names ?? []), ...(aside?.writers ?? [])];
  const isBehind = setAside(site).some((name) => !setAside(own).includes(name));
  if (site.number === own.number && !isBehind && !parted?.snapshots) return;
  const message =
    site.number === own.number
      ? `some snapshots of site ${own.name} have turned out to be another site's`
      : `${serversText(servers)} is site ${site.name}, and not ${own.name}`;
  throw new RelightError("SITE_CHANGED", message, { context: { site: site.name } });
}

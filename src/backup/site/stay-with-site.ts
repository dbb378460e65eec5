import { RelightError } from "../../errors.ts";
import { serversText } from "../../jetstream/seen-server.ts";
import type { Repository } from "../../repository/repository.ts";
import { hasMovedSince } from "../../repository/sites/until-moved.ts";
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
  request: Pick<SiteRequest, "name" | "purpose" | "dryRun">,
): Promise<void> {
  const { site: own } = repository;
  if (own === undefined || [source].flat().length === 0) return;
  const { site, servers } = await identifySite(context, repository, source, { ...request, preferred: own.number });
  if (site.number === own.number && !hasMovedSince(own, site)) return;
  const message =
    site.number === own.number
      ? `site ${own.name} has moved to ${serversText(servers)}`
      : `${serversText(servers)} belongs to site ${site.name}, not ${site.name === own.name ? "the earlier site with the same name" : own.name}`;
  throw new RelightError("SITE_CHANGED", message, { context: { site: site.name } });
}

import { RelightError } from "../../errors.ts";
import { serversText } from "../../jetstream/seen-server.ts";
import type { Repository } from "../../repository/repository.ts";
import { hasMovedSince } from "../../repository/sites/until-moved.ts";
import type { Context } from "../../system/context.ts";
import type { AccountSource } from "../repository/accounts-of-run.ts";
import { identifySite, type SiteRequest } from "./identify-site.ts";

/**
 * Checks that a long-running task is still connected to its site, because an address can be redirected to other
 * servers. Throws SITE_CHANGED if the repository has to be reopened, and what `identifySite` throws. A repository
 * without a site accepts any servers.
 */
export async function stayWithSite(
  context: Context,
  repository: Repository,
  source: AccountSource,
  request: Pick<SiteRequest, "name" | "purpose" | "dryRun">,
): Promise<void> {
  const { site: expected } = repository;
  if (expected === undefined || [source].flat().length === 0) return;
  const { site, servers } = await identifySite(context, repository, source, { ...request, preferred: expected.number });
  if (site.number === expected.number && !hasMovedSince(expected, site)) return;
  const expectedName = site.name === expected.name ? "the earlier site with the same name" : expected.name;
  const message =
    site.number === expected.number
      ? `site ${expected.name} has moved to ${serversText(servers)}`
      : `${serversText(servers)} belongs to site ${site.name}, not ${expectedName}`;
  throw new RelightError("SITE_CHANGED", message, { context: { site: site.name } });
}

import type { AccountSource } from "../../backup/repository/accounts-of-run.ts";
import { mayHaveMoved } from "../../backup/site/first-backup.ts";
import { identifySite } from "../../backup/site/identify-site.ts";
import { serversText } from "../../jetstream/seen-server.ts";
import type { Repository } from "../../repository/repository.ts";
import { siteNamed } from "../../repository/sites/pick-sites.ts";
import { hasBackups, readSites } from "../../repository/sites/site-list.ts";
import type { Context } from "../../system/context.ts";
import { nameList } from "../../text/text.ts";

export interface MoveRequest {
  readonly name: string;
  readonly dryRun: boolean;
  /** Asked if something speaks against the move. It throws to refuse. */
  readonly agree: (doubt: string) => Promise<void>;
}

export interface MovedSite {
  /** "cluster east at 10.0.0.1:4222". */
  readonly servers: string;
  /** The sites with backups that these servers were taken for. */
  readonly replaced: readonly string[];
}

/** Says that a site lives on these servers from now on. Throws SITE_NOT_FOUND, and what `identifySite` throws. */
export async function moveSite(
  context: Context,
  repository: Repository,
  source: AccountSource,
  { name, dryRun, agree }: MoveRequest,
): Promise<MovedSite> {
  const site = siteNamed(await readSites(repository), name);
  const plan = await identifySite(context, repository, source, { name, isMove: true, dryRun: true });
  const { holders = [], refuted } = plan;
  const has = await Array.fromAsync(holders, (one) => hasBackups(repository, one));
  const moved = {
    servers: serversText(plan.servers),
    replaced: holders.filter((_, at) => has[at]).map((one) => one.name),
  };
  if (dryRun) return moved;
  const named = holders.filter(({ isNamed }) => isNamed).map((one) => one.name);
  if (named.length > 0) await agree(`These servers are site ${nameList(named)}, whose backups would end.`);
  else if (refuted.length > 0) await agree(`These servers had other streams while ${name} was backed up.`);
  else if (holders[0] && !(await mayHaveMoved(repository, site, { site: holders[0], refuted }))) {
    await agree(`${name} was backed up on its old servers while these were running.`);
  }
  await identifySite(context, repository, source, { name, isMove: true });
  return moved;
}

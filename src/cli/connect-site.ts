import type { Command } from "commander";
import type { AccountSource } from "../backup/repository/accounts-of-run.ts";
import { movedText, newSiteOf } from "../backup/site/first-backup.ts";
import { identifySite } from "../backup/site/identify-site.ts";
import { stayWithSite } from "../backup/site/stay-with-site.ts";
import type { RelightError } from "../errors.ts";
import type { OfSite, Repository } from "../repository/repository.ts";
import { sitesWithBackups } from "../repository/sites/pick-sites.ts";
import { doubtAbout, openQuestions, withContents } from "../repository/sites/site-questions.ts";
import { untilMoved } from "../repository/sites/until-moved.ts";
import type { ChosenSites } from "../restore/choose/choose-sites.ts";
import type { Context } from "../system/context.ts";
import { enterSite } from "./options/open-sites.ts";
import { type SiteChoiceFlags, siteNameOf } from "./options/site-choice.ts";
import { otherSiteHint } from "./other-site-hint.ts";
import { printWarning } from "./output/print-text.ts";
import { printClaims, printRoute, type SiteNotices } from "./output/site-notices.ts";
import { suggestResolvedTarget } from "./output/suggest.ts";

type Flags = SiteChoiceFlags & { readonly dryRun?: boolean | undefined; readonly json?: boolean | undefined };

/** The site of the servers, for a backup or a comparison: see `untilMoved`. Throws what `identifySite` throws. */
export async function siteOfServers(
  context: Context,
  whole: Repository,
  servers: AccountSource,
  flags: Flags,
  onMoved?: (error: RelightError) => void,
): Promise<{ readonly repository: OfSite; readonly notices: SiteNotices }> {
  const found = await identifySite(context, whole, servers, { name: siteNameOf(flags), dryRun: flags.dryRun });
  const { site, sites } = found;
  const news = await newSiteOf(whole, found);
  const notices = {
    news,
    questions: await withContents(whole, openQuestions(sites, site)),
    isInDoubt: doubtAbout(sites, site) !== undefined,
    moved: movedText(found),
  };
  const areMany = news !== undefined || (await sitesWithBackups(whole, found.sites)).length > 1;
  return { repository: await enterSite(untilMoved(whole.ofSite(site), onMoved), areMany), notices };
}

/** After the backup, by which the connected servers of a conflict can be described too. Throws the store's errors. */
export const noticesAfterBackup = async (whole: Repository, notices: SiteNotices): Promise<SiteNotices> => ({
  ...notices,
  questions: await withContents(whole, notices.questions),
});

/** The sites of a restore or an undo. It says which they are. Throws what `chooseSites` throws. */
export async function sitesOfRestore(
  { command, ...context }: Context & { readonly command: Command },
  whole: Repository,
  servers: AccountSource,
  flags: Flags,
): Promise<ChosenSites> {
  const { chooseSites, newerSiteText, newerText } = await import("../restore/choose/choose-sites.ts");
  const { toSite, dryRun, siteSigns } = flags;
  const request = { site: siteNameOf(flags), snapshot: siteSigns?.snapshot, toSite, dryRun };
  const chosen = await chooseSites(context, whole, servers, request);
  const { route } = chosen;
  if (route) {
    if (!flags.json) printRoute(route);
    for (const newer of route.newerSites)
      printWarning(`${newerSiteText(route.from, newer)}.\n  ${otherSiteHint(command, newer.site, route.to)}\n`);
    if (route.newer) printWarning(`${newerText(route.from, route.newer)}\n`);
    printClaims(route.questions);
  }
  const { site: target } = chosen.repository.target;
  if (target) suggestResolvedTarget(target.name);
  await enterSite(chosen.repository, false);
  return chosen;
}

/** Checks after a reconnection that the servers are still the repository's site. Throws what `stayWithSite` throws. */
export const confirmSite = (
  context: Context,
  repository: Repository,
  source: AccountSource,
  flags: Flags,
): Promise<void> => stayWithSite(context, repository, source, { name: siteNameOf(flags) });

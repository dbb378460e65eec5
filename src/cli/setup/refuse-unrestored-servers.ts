import type { AccountSource } from "../../backup/repository/accounts-of-run.ts";
import { type PlanOptions, planBackup } from "../../backup/repository/plan-backup.ts";
import { newSiteOf } from "../../backup/site/first-backup.ts";
import { identifySite } from "../../backup/site/identify-site.ts";
import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { Repository } from "../../repository/repository.ts";
import { sitesWithBackups } from "../../repository/sites/pick-sites.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isLoss } from "../../repository/snapshots/snapshot.ts";
import { shortNameList } from "../../text/text.ts";

/**
 * On the replacement of a lost host, setup often runs before the restore. A backup of the empty servers would then
 * become `latest`, or begin another site. Throws HISTORY_DIVERGED, SITE_MISMATCH, and what `planBackup` throws.
 */
export async function refuseUnrestoredServers(
  whole: Repository,
  source: AccountSource,
  options: PlanOptions & { readonly siteName: string | undefined; readonly file: string },
): Promise<void> {
  const { signal, siteName, file } = options;
  const found = await identifySite({ signal }, whole, source, { name: siteName, dryRun: true });
  if ((await sitesWithBackups(whole, found.sites)).length === 0) return;
  const { unexpected } = await planBackup(whole.ofSite(found.site), source, options);

  const lost = [...new Set(unexpected.filter(isLoss).map(keyOf))];
  if (lost.length > 0) {
    const message = `the servers lack backed-up data of ${shortNameList(lost)}, so no backup was made`;
    throw new RelightError("HISTORY_DIVERGED", message, {
      hint: hintWith`Restore the data with \`${suggested`relight restore latest --if-exists merge`}\`, or record the loss with \`${suggested`relight backup`}\`. Then rerun setup.`,
    });
  }

  const added = await newSiteOf(whole, found);
  if (added?.formerSite === undefined || found.site.restoredFrom) return;
  const message = `the repository has backups of site ${added.formerSite} that ${added.servers} does not continue, so no backup was made`;
  throw new RelightError("SITE_MISMATCH", message, {
    hint: hintWith`If these servers replace site ${added.formerSite}, run \`${suggested`relight restore latest`}\`. If they are another site, set \`site\` to a new name in ${file}. Then rerun setup.`,
  });
}

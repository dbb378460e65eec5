import { newSiteOf } from "../../backup/site/first-backup.ts";
import { identifySite } from "../../backup/site/identify-site.ts";
import { isRelightError } from "../../errors.ts";
import type { OpenAccounts } from "../../jetstream/accounts/open-accounts.ts";
import type { Repository } from "../../repository/repository.ts";
import { sitesWithBackups } from "../../repository/sites/pick-sites.ts";
import { doubtAbout, undecided } from "../../repository/sites/site-questions.ts";
import type { Context } from "../../system/context.ts";
import { shortNameList } from "../../text/text.ts";
import { attempt, type CheckResult } from "./setup-check.ts";

/** Says which site the servers are, if the repository has another one. Throws only CANCELLED. */
export async function* checkSite(
  context: Context,
  repository: Repository,
  accounts: OpenAccounts,
  name: string | undefined,
): AsyncGenerator<CheckResult> {
  const sessions = accounts.sessions.map(({ session }) => session);
  if (sessions.length === 0) return;
  const checked = await attempt(context, async () => {
    const found = await identifySite(context, repository, sessions, { name, dryRun: true });
    const claim = doubtAbout(found.sites, found.site);
    if (claim) throw undecided(claim);
    const news = await newSiteOf(repository, found);
    if (news) return `${news.name} would be added as a new site (existing: ${shortNameList(news.others)})`;
    return (await sitesWithBackups(repository, found.sites)).length > 1 ? found.site.name : "";
  });
  // Other checks tell of servers and stores that fail.
  if (checked.error ? isRelightError(checked.error, "SITE_MISMATCH", "SITE_UNCLEAR", "SITE_UNDECIDED") : checked.text)
    yield { name: "site", ...checked };
}

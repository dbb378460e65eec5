import { Flag } from "../../hints/flag.ts";
import type { Repository } from "../../repository/repository.ts";
import { sitesWithBackups } from "../../repository/sites/pick-sites.ts";
import { nameList } from "../../text/text.ts";

/** Names the sites with backups that are not in `copied`. Undefined if there are none. */
export async function otherSitesText(whole: Repository, copied: readonly Repository[]): Promise<string | undefined> {
  const others = (await sitesWithBackups(whole))
    .filter(({ number, ended }) => ended !== "removed" && !copied.some(({ site }) => site?.number === number))
    .map(({ name }) => name);
  if (others.length === 0) return undefined;
  const flags = nameList(others.map((name) => `${Flag.site} ${name}`));
  return `only the site in the configuration file is copied. To copy the other sites, rerun the command with ${flags}${others.length > 1 ? ", one site at a time" : ""}`;
}

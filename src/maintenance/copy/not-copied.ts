import { Flag } from "../../hints/flag.ts";
import type { Repository } from "../../repository/repository.ts";
import { heldSnapshots } from "../../repository/retention/holds.ts";
import { sitesWithBackups } from "../../repository/sites/pick-sites.ts";
import { nameList, shortNameList } from "../../text/text.ts";
import type { CopiedSnapshot } from "./copy-snapshots.ts";

/** Names the sites with backups that are not in `copied`. Undefined if there are none. */
export async function otherSitesText(whole: Repository, copied: readonly Repository[]): Promise<string | undefined> {
  const others = (await sitesWithBackups(whole))
    .filter(({ number, ended }) => ended !== "removed" && !copied.some(({ site }) => site?.number === number))
    .map(({ name }) => name);
  if (others.length === 0) return undefined;
  const flags = nameList(others.map((name) => `${Flag.site} ${name}`));
  return `only the site in the configuration file is copied. To copy the other sites, rerun the command with ${flags}${others.length > 1 ? ", one site at a time" : ""}`;
}

/** Names the copied snapshots that are held in the source. Holds are not copied, so that one release ends a hold. */
export async function holdsText(source: Repository, results: readonly CopiedSnapshot[]): Promise<string | undefined> {
  if (results.length === 0) return undefined;
  const held = await heldSnapshots(source);
  const ids = results.map(({ id }) => id).filter((id) => held.has(id));
  if (ids.length === 0) return undefined;
  return (
    "deletion protection (relight hold) is not copied, so retention in the destination may delete " +
    `${shortNameList(ids)}. To prevent this, also run relight hold on the destination repository`
  );
}

import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { Repository } from "../../repository/repository.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import { readLastBackups } from "../../repository/snapshots/last-backups.ts";
import { keyOf, latestEntries, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { shortNameList } from "../../text/text.ts";

/**
 * After a failover from a copy that lagged, the target may end with backups that the new servers never got. Newer
 * snapshots would hide that loss from every later backup. Throws SITE_MISMATCH for that, and the store's errors.
 */
export async function refuseToHideBackups(source: Repository, target: Repository): Promise<void> {
  const restores = (await readRestores(source)).filter(({ isOfLatest }) => isOfLatest);
  if (restores.length === 0) return;
  // `latest` never means a safety snapshot, so no restore has missed one.
  const { entries: theirs } = await readLastBackups(target);
  const own = await latestEntries(source);
  const missed = new Set<string>();
  for (const restore of restores) {
    const entry = theirs.get(keyOf(restore));
    if (!entry || entry.takenAt > restore.at || (own.get(keyOf(restore))?.takenAt ?? "") <= entry.takenAt) continue;
    if (restore.backups.every((time) => time >= entry.takenAt)) continue;
    // A stream that has stayed unchanged keeps its record, with that one's earlier time.
    const record = await target.readRecord(entry.record).catch(unlessUnreadable);
    if (record && restore.backups.some((time) => time < record.takenAt)) missed.add(keyOf(restore));
  }
  if (missed.size === 0) return;
  const site = target.site?.name ?? "";
  const { address, flags = [] } = target.store;
  const text = `${address} contains backups of ${shortNameList([...missed])} that are newer than the restored data. Copying would hide those backups`;
  throw new RelightError("SITE_MISMATCH", text, {
    context: { site },
    hint: hintWith`Back up the servers to the destination repository first, to detect any missing messages: ${suggested`relight backup --site ${site} -r ${address} ${{ typed: flags }}`}`,
  });
}

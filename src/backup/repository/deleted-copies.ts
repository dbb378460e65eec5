import { newestEntries } from "../../repository/log/latest-followed.ts";
import type { ReportName } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";

/**
 * Whether all these streams were restored under another name to be looked at, so that their deletion loses nothing. Such
 * a copy has got no message of its own, and the repository still has its original. Throws the store's errors.
 */
export async function areSpareCopies(
  repository: Repository,
  vanished: readonly StreamEntry[],
  reports: readonly ReportName[],
): Promise<boolean> {
  const lastRestores = new Map((await readRestores(repository, { reports })).map((one) => [keyOf(one), one]));
  if (!vanished.every((entry) => lastRestores.get(keyOf(entry))?.copyOf)) return false;
  const newest = await newestEntries(repository);
  for (const entry of vanished) {
    const { copyOf, after } = lastRestores.get(keyOf(entry)) ?? {};
    if (!copyOf || !after || (newest.get(keyOf(entry)) ?? entry).lastSequence > after.lastSequence) return false;
    const record = await repository.readRecord(entry.record).catch(unlessUnreadable);
    // An earlier or a later stream of that name may be anybody's.
    if (record?.before.length !== 0 || Date.parse(record.created) !== Date.parse(after.created)) return false;
    if (!newest.has(keyOf({ account: entry.account, stream: copyOf }))) return false;
  }
  return true;
}

import { newestEntries } from "../../repository/log/latest-followed.ts";
import type { ReportName } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";

/**
 * Whether all these streams are spare copies, whose deletion loses nothing. A spare copy was restored under another
 * name, has received no new message, and its original is still in the repository. Throws the store's errors.
 */
export async function areSpareCopies(
  repository: Repository,
  vanished: readonly StreamEntry[],
  reports: readonly ReportName[],
): Promise<boolean> {
  const lastRestores = new Map(
    (await readRestores(repository, { reports })).map((restore) => [keyOf(restore), restore]),
  );
  const copies = vanished.flatMap((entry) => {
    const restore = lastRestores.get(keyOf(entry));
    return restore?.copyOf ? [{ entry, copyOf: restore.copyOf, after: restore.after }] : [];
  });
  if (copies.length < vanished.length) return false;

  const newest = await newestEntries(repository);
  for (const { entry, copyOf, after } of copies) {
    const newestState = newest.get(keyOf(entry)) ?? entry;
    const hasNewMessages = newestState.lastSequence > after.lastSequence;
    if (hasNewMessages) return false;

    const record = await repository.readRecord(entry.record).catch(unlessUnreadable);
    if (!record) return false;
    // An earlier or a later stream of the same name may hold unrelated data.
    const hasPins = record.before.length > 0;
    const wasRecreated = Date.parse(record.created) !== Date.parse(after.created);
    const hasOriginal = newest.has(keyOf({ account: entry.account, stream: copyOf }));
    if (hasPins || wasRecreated || !hasOriginal) return false;
  }
  return true;
}

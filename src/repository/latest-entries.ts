import type { Catalogue } from "./catalogue.ts";
import { despiteForgets } from "./despite-forgets.ts";
import { readUndamaged } from "./read-snapshots.ts";
import type { Snapshot, StreamEntry } from "./snapshot.ts";

/** Of runs that overlapped, neither saw the other: so many of the last ones are looked at. */
export const newestRuns = 4;

/** The last readable backup of each stream, by "ACCOUNT/STREAM". `until`: as of that moment. */
export async function latestEntries(
  repository: Catalogue,
  until = new Date(8.64e15),
): Promise<Map<string, StreamEntry>> {
  return await despiteForgets(async () => {
    const names = (await repository.snapshots()).filter(({ time }) => time <= until);
    while (names.length > 0) {
      const read = await Promise.all(names.splice(-newestRuns).map((name) => readUndamaged(repository, name)));
      const snapshots = read.filter((one) => one !== undefined);
      if (snapshots.length > 0) return mergeEntries(snapshots);
    }
    return new Map();
  });
}

/** The same for a restore, which must not take an older state in silence. Throws REPOSITORY_DAMAGED. */
export async function exactEntries(repository: Catalogue, until?: Date): Promise<Map<string, StreamEntry>> {
  await despiteForgets(async () => {
    const newest = (await repository.snapshots()).findLast(({ time }) => until === undefined || time <= until);
    if (newest) await repository.readSnapshot(newest);
  });
  return await latestEntries(repository, until);
}

/** What the newest snapshots together know last of each stream. Pure. `snapshots`: oldest first. */
export function mergeEntries(snapshots: readonly Snapshot[]): Map<string, StreamEntry> {
  const newest = snapshots.at(-1);
  const entries = new Map<string, StreamEntry>();
  for (const snapshot of snapshots) {
    // An older run that ended before the newest began is known to it.
    if (newest && snapshot !== newest && snapshot.finished < newest.started) continue;
    for (const entry of snapshot.streams) {
      const key = keyOf(entry);
      const known = entries.get(key);
      if (known === undefined || known.takenAt <= entry.takenAt) entries.set(key, entry);
    }
  }
  return entries;
}

export const keyOf = ({ account, stream }: Pick<StreamEntry, "account" | "stream">): string => `${account}/${stream}`;

import type { Run } from "../runs/run.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { keyOf, latestEntries } from "../snapshots/latest-entries.ts";
import { isReleased, type Release, readReleases } from "../snapshots/releases.ts";
import { isInShard } from "../snapshots/shard.ts";
import type { Snapshot, StreamEntry } from "../snapshots/snapshot.ts";

/**
 * Adds a copied or imported snapshot, and includes the entries that other streams had at its time. `latest` and the
 * next backup expect the newest snapshots to list every stream of their shards.
 */
export async function publishEarlier(
  run: Run,
  snapshot: Omit<Snapshot, "addedBytes">,
  releases: readonly Release[] = [],
): Promise<Snapshot> {
  const own = new Set([...snapshot.streams, ...(snapshot.expired ?? [])].map(keyOf));
  const expectedDeletions = releases.filter(({ isExpectedDeletion }) => isExpectedDeletion);
  const others = [...run.known.values()]
    .filter((entry) => !own.has(keyOf(entry)) && isInShard(entry, snapshot.shard) && entry.takenAt <= snapshot.finished)
    .filter((entry) => !isReleased(expectedDeletions, entry));
  return await run.publish({ ...snapshot, streams: [...snapshot.streams, ...others] });
}

/** Writes a new snapshot if the newest ones lack the last backup of a given or previously known stream. */
export async function keepLatest(
  run: Run,
  catalogue: Catalogue,
  { streams, tool }: { readonly streams: readonly StreamEntry[]; readonly tool: string },
): Promise<void> {
  const latest = await latestEntries(catalogue);
  const releases = await readReleases(catalogue);
  let isBehind = false;
  for (const entry of [...run.known.values(), ...streams]) {
    const known = latest.get(keyOf(entry));
    if (known !== undefined && known.takenAt >= entry.takenAt) continue;
    if (isReleased(releases, entry)) continue;
    latest.set(keyOf(entry), entry);
    isBehind = true;
  }
  if (isBehind) await run.commit({ tool, server: "", unexpected: [], streams: [...latest.values()] });
}

import type { Run } from "../runs/run.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { keyOf, latestEntries } from "../snapshots/latest-entries.ts";
import { isReleased, type Release, readReleases } from "../snapshots/releases.ts";
import { isInShard } from "../snapshots/shard.ts";
import type { Snapshot, StreamEntry } from "../snapshots/snapshot.ts";

/**
 * Completes a copied or imported snapshot with the entries that other streams had at its time. `latest` and the
 * next backup expect the newest snapshots to list every stream of their shards. `dropped`: the streams that it must not repeat.
 */
export function withOtherStreams(
  run: Run,
  snapshot: Omit<Snapshot, "addedBytes">,
  dropped: readonly Release[] = [],
): Omit<Snapshot, "addedBytes"> {
  const own = new Set([...snapshot.streams, ...(snapshot.expired ?? [])].map(keyOf));
  const others = [...run.known.values()]
    .filter((entry) => !own.has(keyOf(entry)) && isInShard(entry, snapshot.shard) && entry.takenAt <= snapshot.finished)
    .filter((entry) => !isReleased(dropped, entry));
  return { ...snapshot, streams: [...snapshot.streams, ...others] };
}

/** Writes a new snapshot if the newest ones lack the last backup of a given or previously known stream. */
export async function keepLatest(
  run: Run,
  catalogue: Catalogue,
  {
    streams,
    tool,
    dropped = [],
  }: { readonly streams: readonly StreamEntry[]; readonly tool: string; readonly dropped?: readonly Release[] },
): Promise<void> {
  const latest = await latestEntries(catalogue);
  const releases = [...(await readReleases(catalogue)), ...dropped];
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

// `site move` takes the snapshots of the displaced servers out of a site's history. No backup compares the site with
// them, so the messages that only those servers acknowledged would otherwise be in no status.

import type { Repository } from "../repository.ts";
import { readRestores } from "../restores/restore-records.ts";
import type { SnapshotName } from "../snapshots/catalogue.ts";
import { keyOf, lastRuns, mergeEntries, readUndamaged } from "../snapshots/latest-entries.ts";
import type { Snapshot, StreamEntry } from "../snapshots/snapshot.ts";
import type { SetAside } from "../store/set-aside.ts";

/** A backup that a move has set aside: a stream's last one, or the last one before one of its open losses. */
export interface SetAsideBackup extends Pick<StreamEntry, "account" | "stream" | "takenAt"> {
  /** The id of a snapshot that has it. */
  readonly snapshot: string;
  /** When it was set aside; RFC 3339. */
  readonly since: string;
}

/** How far to search for the snapshot of a backup. The next ones may be from runs over other streams. */
const snapshotsPerLoss = 8;

/**
 * The set-aside backups that may have messages which the site lacks, and that are neither merged nor released.
 * `site`: default: as the repository was opened. Throws the store's errors.
 */
export async function readSetAsideBackups(
  repository: Repository,
  site = repository.site,
): Promise<readonly SetAsideBackup[]> {
  const spans = site?.setAside?.filter(({ isReleased }) => !isReleased) ?? [];
  if (!site || spans.length === 0) return [];
  const view = repository.ofSite(site);
  const backups = (await Array.fromAsync(spans, (span) => readSpan(view.withSetAside, span))).flat();
  if (backups.length === 0) return [];
  // The view that a snapshot's id has chosen counts as another site, with the same id.
  const merged = new Set(
    (await readRestores(view)).flatMap((restore) => {
      const times = restore.fromSite?.id === site.id ? restore.fromSite.backups : restore.backups;
      return restore.isElsewhere ? [] : times.map((takenAt) => `${keyOf(restore)} ${takenAt}`);
    }),
  );
  return backups.filter((backup) => !merged.has(`${keyOf(backup)} ${backup.takenAt}`));
}

async function readSpan(repository: Repository, { from, until }: SetAside): Promise<readonly SetAsideBackup[]> {
  const runsBefore = (time: string) => lastRuns(repository, { until: new Date(Date.parse(time) - 1) });
  const [runs, earlierRuns, names] = await Promise.all([runsBefore(until), runsBefore(from), repository.snapshots()]);
  const earlier = mergeEntries(earlierRuns);
  const snapshots = new Map<string, Promise<Snapshot | undefined>>();
  const read = (name: SnapshotName) => {
    if (!snapshots.has(name.id)) snapshots.set(name.id, readUndamaged(repository, name));
    return snapshots.get(name.id);
  };
  /** A continuous backup has no snapshot of its own, so the search begins one snapshot earlier. */
  const runsAround = async (time: string): Promise<readonly Snapshot[]> => {
    const start = Math.max(
      0,
      names.findLastIndex((name) => Number(name.time) < Date.parse(time)),
    );
    const around = await Promise.all(names.slice(start, start + snapshotsPerLoss).map(read));
    return around.filter((snapshot) => snapshot !== undefined);
  };
  const findBackup = (candidates: readonly Snapshot[], key: string, time: string): SetAsideBackup | [] => {
    const isMeant = (entry: StreamEntry): boolean => keyOf(entry) === key && entry.takenAt <= time;
    const snapshot = candidates.findLast(({ streams }) => streams.some(isMeant));
    const entry = snapshot?.streams.find(isMeant);
    if (!snapshot || !entry) return [];
    const { account, stream, takenAt, record, messages } = entry;
    const previous = earlier.get(key);
    const isUnchanged = previous?.record.pack === record.pack && previous.record.offset === record.offset;
    if (messages === 0 || isUnchanged || takenAt <= (previous?.takenAt ?? "")) return [];
    return { account, stream, takenAt, snapshot: snapshot.id, since: until };
  };
  const backups: (SetAsideBackup | [])[] = [];
  for (const [key, { takenAt, beforeLosses = [] }] of mergeEntries(runs)) {
    for (const time of beforeLosses.filter((time) => time >= from).toReversed())
      backups.push(findBackup(await runsAround(time), key, time));
    backups.push(findBackup(runs, key, takenAt));
  }
  return backups.flat();
}

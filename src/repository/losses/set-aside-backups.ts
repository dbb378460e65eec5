// `site move` leaves two kinds of snapshots outside a site's history: those of the displaced servers, and those that the
// new servers made as a site of their own. The site's losses cover neither, so their messages would be in no status.

import { type KnownSite, predecessorsOf } from "../known-site.ts";
import type { Repository } from "../repository.ts";
import { readRestores } from "../restores/restore-records.ts";
import { readSites } from "../sites/site-list.ts";
import type { SnapshotName } from "../snapshots/catalogue.ts";
import { keyOf, lastRuns, mergeEntries, readUndamaged } from "../snapshots/latest-entries.ts";
import type { Snapshot, StreamEntry } from "../snapshots/snapshot.ts";
import type { SetAside } from "../store/set-aside.ts";
import { unreleasedLosses } from "./unreleased-losses.ts";

/** A backup that a move has set aside: a stream's last one, or the last one before one of its open losses. */
export interface SetAsideBackup extends Pick<StreamEntry, "account" | "stream" | "takenAt"> {
  /** The id of a snapshot that has it. */
  readonly snapshot: string;
  /** When it was set aside; RFC 3339. */
  readonly since: string;
  /** Set if it is in a site that the move has ended: the names of that site, and of the one that has its servers. */
  readonly sites?: { readonly from: string; readonly to: string } | undefined;
}

interface StoredBackup {
  readonly snapshot: string;
  readonly entry: StreamEntry;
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
  if (!site) return [];
  const view = repository.ofSite(site);
  const spans = site.setAside?.filter(({ isReleased }) => !isReleased) ?? [];
  const predecessors = site.movedAt === undefined ? [] : predecessorsOf(await readSites(repository), site);
  const origins = [
    { id: site.id, backups: (await Array.fromAsync(spans, (span) => readSpan(view.withSetAside, span))).flat() },
    ...(await Array.fromAsync(predecessors, async (predecessor) => ({
      id: predecessor.id,
      backups: await readPredecessor(repository, predecessor, site),
    }))),
  ];
  if (origins.every(({ backups }) => backups.length === 0)) return [];
  // The view that a snapshot's id has chosen counts as another site, with the same id.
  const merged = new Set(
    (await readRestores(view)).flatMap((restore) => {
      const { id, backups } = restore.fromSite ?? { id: site.id, backups: restore.backups };
      return restore.isElsewhere ? [] : backups.map((takenAt) => `${id} ${keyOf(restore)} ${takenAt}`);
    }),
  );
  return origins.flatMap(({ id, backups }) =>
    backups.filter((backup) => !merged.has(`${id} ${keyOf(backup)} ${backup.takenAt}`)),
  );
}

async function readSpan(repository: Repository, { from, until }: SetAside): Promise<readonly SetAsideBackup[]> {
  const runsBefore = (time: string) => lastRuns(repository, { until: new Date(Date.parse(time) - 1) });
  const [runs, earlierRuns, findAround] = await Promise.all([
    runsBefore(until),
    runsBefore(from),
    backupFinder(repository),
  ]);
  const earlier = mergeEntries(earlierRuns);
  const hasChanged = ({ entry }: StoredBackup): boolean => {
    const previous = earlier.get(keyOf(entry));
    const isUnchanged = previous?.record.pack === entry.record.pack && previous.record.offset === entry.record.offset;
    return !isUnchanged && entry.takenAt > (previous?.takenAt ?? "");
  };
  const backups: StoredBackup[] = [];
  for (const [key, { takenAt, beforeLosses = [] }] of mergeEntries(runs)) {
    for (const time of beforeLosses.filter((time) => time >= from).toReversed())
      backups.push(...(await findAround(key, time)));
    backups.push(...findBackup(runs, key, takenAt));
  }
  return backups.filter(hasChanged).map((backup) => asSetAside(backup, until));
}

/** The backups before the predecessor's open losses, and its last ones unless a comparison has found their messages. */
async function readPredecessor(
  repository: Repository,
  predecessor: KnownSite,
  site: KnownSite,
): Promise<readonly SetAsideBackup[]> {
  const { takeover } = predecessor;
  const { movedAt = "" } = site;
  if (!takeover) return [];
  const view = repository.ofSite(predecessor);
  const [runs, siteRuns, findAround] = await Promise.all([
    lastRuns(view),
    lastRuns(repository.ofSite(site)),
    backupFinder(view),
  ]);
  const entries = mergeEntries(runs);
  const restores = await readRestores(view, { after: [...entries.values()], withOpenLosses: true });
  const backups: StoredBackup[] = [];
  for (const loss of unreleasedLosses([...entries.values()], restores))
    for (const time of loss.backups.toReversed()) backups.push(...(await findAround(keyOf(loss), time)));
  // Until the first regular backup, the status asks for that instead of a merge.
  const isBackedUp = siteRuns.some(({ started, whole }) => started >= movedAt && whole !== undefined);
  for (const key of [...takeover.lacking, ...(isBackedUp ? takeover.uncompared : [])])
    backups.push(...findBackup(runs, key, entries.get(key)?.takenAt ?? ""));
  const sites = { from: predecessor.name, to: site.name };
  return backups.map((backup) => ({ ...asSetAside(backup, movedAt), sites }));
}

function asSetAside({ snapshot, entry: { account, stream, takenAt } }: StoredBackup, since: string): SetAsideBackup {
  return { account, stream, takenAt, snapshot, since };
}

/** The stream's last backup until a time, unless that is empty. */
function findBackup(snapshots: readonly Snapshot[], key: string, time: string): readonly StoredBackup[] {
  const isMeant = (entry: StreamEntry): boolean => keyOf(entry) === key && entry.takenAt <= time;
  const snapshot = snapshots.findLast(({ streams }) => streams.some(isMeant));
  const entry = snapshot?.streams.find(isMeant);
  return snapshot && entry && entry.messages > 0 ? [{ snapshot: snapshot.id, entry }] : [];
}

/** Like {@link findBackup}, but reads the snapshots around that time, each only once. */
async function backupFinder(repository: Repository) {
  const names = await repository.snapshots();
  const snapshots = new Map<string, Promise<Snapshot | undefined>>();
  const read = (name: SnapshotName) => {
    if (!snapshots.has(name.id)) snapshots.set(name.id, readUndamaged(repository, name));
    return snapshots.get(name.id);
  };
  return async (key: string, time: string): Promise<readonly StoredBackup[]> => {
    // A continuous backup has no snapshot of its own, so the search begins one snapshot earlier.
    const start = Math.max(
      0,
      names.findLastIndex((name) => Number(name.time) < Date.parse(time)),
    );
    const around = await Promise.all(names.slice(start, start + snapshotsPerLoss).map(read));
    const readable = around.filter((snapshot) => snapshot !== undefined);
    return findBackup(readable, key, time);
  };
}

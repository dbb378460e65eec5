import { isDeepStrictEqual } from "node:util";
import { deletionsAfter } from "../../../backup/loss/stream-change.ts";
import type { Repository } from "../../../repository/repository.ts";
import type { SnapshotName } from "../../../repository/snapshots/catalogue.ts";
import { snapshotsWithStream } from "../../../repository/snapshots/kept-backups.ts";
import { keyOf, readUndamaged, unlessUnreadable } from "../../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../../repository/snapshots/stream-record.ts";
import { RepositorySource, relationOf } from "../../../source/repository-source.ts";
import { plainState } from "../../../source/stream-state.ts";
import { hourMs } from "../../../time/duration.ts";
import type { DetectedDeletion } from "./deletion-extent.ts";
import type { BucketBackup } from "./read-contents.ts";

export interface DeletionEvidence {
  readonly deletions: readonly DetectedDeletion[];
  /** Backups that supply markers, and values only for the keys that a mass deletion took. */
  readonly backups: readonly BucketBackup[];
}

/** The number of snapshots that are searched in each direction. */
const maxSnapshots = 100;

/**
 * Finds up to two more backups for each mass deletion:
 * - The backup that detected it still has its markers, even if a compaction or a partial undo has removed them since.
 * - The backup before its first markers has the keys that it deleted unnoticed, while new keys kept the count up.
 *
 * Throws the store's errors.
 */
export async function findDeletionEvidence(
  backups: readonly BucketBackup[],
  detected: readonly DetectedDeletion[],
): Promise<DeletionEvidence> {
  const sources = backups.flatMap(({ source }) => (source instanceof RepositorySource ? source : []));
  const deletions: DetectedDeletion[] = [];
  const extra: RepositorySource[] = [];
  for (const deletion of detected) {
    const source = sources.find(({ state }) => state.deletedUpTo === deletion.upTo);
    if (!source) {
      deletions.push(deletion);
      continue;
    }
    const { repository, state } = source;
    const snapshots = await snapshotsWithStream(repository, state.entry);
    const earliest = await backupBeforeDeletions(repository, snapshots, state.entry);
    const detecting = await firstBackupThrough(repository, snapshots, state.entry, deletion.upTo);
    deletions.push({ ...deletion, earliest: earliest?.lastSequence });
    for (const entry of [earliest, detecting]) {
      const isRead = [...sources, ...extra].some((other) => isDeepStrictEqual(other.state.entry.record, entry?.record));
      if (entry && !isRead) extra.push(new RepositorySource(repository, plainState(entry)));
    }
  }
  return { deletions, backups: extra.map((source) => ({ source })) };
}

/**
 * A loss without markers may be the start of a deletion that continues with markers. Returns an empty range at the end
 * of the last backup before the loss, so that the markers after it are examined. Throws the store's errors.
 */
export async function deletionAfterLoss(backups: readonly BucketBackup[]): Promise<readonly DetectedDeletion[]> {
  const { source } = backups.findLast((backup) => relationOf(backup.source) === "before") ?? {};
  // If the bucket was lost with its account, the live one is that of a successor, and its deletions are newer writes.
  if (!(source instanceof RepositorySource) || source.state.entry.unreachable) return [];
  const after = source.state.entry.lastSequence;
  const { lastTime } = (await source.describe()).facts;
  return [{ after, upTo: after, lastWriteMs: lastTime ? Date.parse(lastTime) : undefined }];
}

async function* entriesIn(repository: Repository, snapshots: readonly SnapshotName[], bucket: StreamEntry) {
  for (const name of snapshots.slice(0, maxSnapshots)) {
    const entry = (await readUndamaged(repository, name))?.streams.find((other) => keyOf(other) === keyOf(bucket));
    if (entry) yield entry;
  }
}

/** The first backup after `start` that reaches `sequence`. */
async function firstBackupThrough(
  repository: Repository,
  snapshots: readonly SnapshotName[],
  start: StreamEntry,
  sequence: number,
): Promise<StreamEntry | undefined> {
  const later = snapshots.filter(({ time }) => time.toISOString() > start.takenAt);
  for await (const entry of entriesIn(repository, later, start)) {
    if (entry.lastSequence >= sequence) return entry;
  }
  return undefined;
}

/**
 * Finds the backup from before the deletions began. It walks back from `start` for about an hour, while each backup has
 * new delete markers. Undefined if that leads to no earlier backup.
 */
async function backupBeforeDeletions(
  repository: Repository,
  snapshots: readonly SnapshotName[],
  start: StreamEntry,
): Promise<StreamEntry | undefined> {
  const newestFirst = snapshots.filter(({ time }) => time.toISOString() <= start.takenAt).reverse();
  let current = { entry: start, record: await repository.readRecord(start.record) };
  for await (const olderEntry of entriesIn(repository, newestFirst, start)) {
    if (olderEntry.lastSequence === current.entry.lastSequence) continue;
    const olderRecord = await repository.readRecord(olderEntry.record).catch(unlessUnreadable);
    if (!olderRecord) break;
    // An earlier loss is undone or released separately.
    if (hasLossBetween(olderRecord, current.record)) break;
    if (!hasDeletionsBetween(olderRecord, current.record)) break;
    current = { entry: olderEntry, record: olderRecord };
    if (Date.parse(start.takenAt) - Date.parse(current.entry.takenAt) > hourMs) break;
  }
  return current.entry === start ? undefined : current.entry;
}

function hasLossBetween(older: StreamRecord, newer: StreamRecord): boolean {
  const { keyLevel: keyCount, before: backupsBeforeLosses } = newer;
  if (keyCount?.fall?.isReported) return true;
  return backupsBeforeLosses.some(({ takenAt }) => takenAt >= older.takenAt);
}

const hasDeletionsBetween = (older: StreamRecord, newer: StreamRecord): boolean =>
  deletionsAfter(newer.segments, newer.live, older.through) !== 0;

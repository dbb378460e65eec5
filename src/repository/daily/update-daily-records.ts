// The occasions on which daily records are stored. None of them may fail the work that it accompanies: where a record
// is missing, a report says "unknown".
import { ignoring } from "../../errors.ts";
import { dayMs } from "../../time/duration.ts";
import { historyDays, historyPrefix, listDated } from "../history/history-record.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { type DailyRecord, dayOf } from "./daily-record.ts";
import { DayReader } from "./day-reader.ts";
import { deleteDated, deleteReplaced, listDailyRecords, readStoredDay } from "./stored-days.ts";

/** A report reads the snapshots that no daily record has yet, so this bounds its work. */
export const maxUnrecordedRuns = 12;

/** Older days would be deleted again at once. */
export const oldestKept = (now: Date): Date => new Date((dayOf(now) - historyDays) * dayMs);

interface Addition {
  readonly day: number;
  readonly record: Partial<DailyRecord>;
}

async function storeDays(
  catalogue: Catalogue,
  snapshots: readonly SnapshotName[],
  choose: (reader: DayReader) => Iterable<number>,
  addition?: Addition,
): Promise<void> {
  const now = await catalogue.store.now();
  const firstKept = oldestKept(now);
  const addedDays = addition ? [addition.day] : [];
  const firstDay = Math.min(...addedDays, dayOf(snapshots[0]?.time ?? now));
  const reader = await DayReader.open(catalogue, snapshots, new Date(Math.max(Number(firstKept), firstDay * dayMs)));
  for (const day of new Set([...choose(reader), ...addedDays]))
    if (day >= dayOf(firstKept)) await reader.store(day, day === addition?.day ? addition.record : undefined);
}

/** Records the newest snapshots. Its cost does not grow with the number of older ones. Never throws. */
export async function recordNewestRuns(catalogue: Catalogue, shards = 1): Promise<void> {
  const record = async (): Promise<void> => {
    const atLeast = 2 * maxUnrecordedRuns * shards;
    const newest = (await catalogue.snapshots({ newest: true, atLeast })).slice(-atLeast);
    await storeDays(catalogue, newest, (reader) => reader.outdatedDays);
  };
  await record().catch(ignoring());
}

/** Call it before backups are removed from `affected`, which are some of `all`. Never throws. */
export async function recordBeforeRemoval(
  catalogue: Catalogue,
  all: readonly SnapshotName[],
  affected: readonly SnapshotName[],
): Promise<void> {
  if (affected.length === 0) return;
  const days = affected.map(({ time }) => dayOf(time));
  await storeDays(catalogue, all, (reader) => [...days, ...reader.outdatedDays]).catch(ignoring());
}

/** Adds to the record of a day, and records the new ones among `snapshots`. Returns whether it is stored. */
export async function addToDailyRecord(
  catalogue: Catalogue,
  addition: Addition,
  snapshots: readonly SnapshotName[] = [],
): Promise<boolean> {
  const storing = storeDays(catalogue, snapshots, (reader) => reader.outdatedDays, addition);
  return (await storing.then(() => true, ignoring())) ?? false;
}

/**
 * Deletes the entries of the audit log and the daily records that are older than 400 days, and the replaced records that
 * were locked at the time. Throws the store's errors.
 */
export async function expireHistory(catalogue: Catalogue, now: Date): Promise<void> {
  const firstKept = oldestKept(now);
  const days = await listDailyRecords(catalogue);
  const objects = [...(await listDated(catalogue, historyPrefix)), ...[...days.values()].flat()];
  await deleteDated(
    catalogue,
    objects.filter(({ time }) => time < firstKept),
  );
  for (const [day, listed] of days) {
    if (listed.length === 1 || day < dayOf(firstKept)) continue;
    await deleteReplaced(catalogue, listed, (await readStoredDay(catalogue, day, listed)).records.values());
  }
}

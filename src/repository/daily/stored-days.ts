// The objects of the daily records. They are written once, so an update is a new object that replaces the old ones.
import { isRelightError } from "../../errors.ts";
import { dayMs } from "../../time/duration.ts";
import { type DatedName, listDated } from "../history/history-record.ts";
import type { Reports } from "../reports/reports.ts";
import { isUnreadable } from "../snapshots/latest-entries.ts";
import { deleteSpare } from "../store/deletions.ts";
import { type DailyRecord, dayOf } from "./daily-record.ts";

export const dailyPrefix = "daily/";

export interface StoredDailyRecord extends DailyRecord {
  /** The names of the day's other objects that this one includes. A store with locks keeps them for a while. */
  readonly replaces: readonly string[];
}

/** By day, oldest first. Throws the store's errors. */
export const listDailyRecords = async (
  repository: Reports,
  since?: Date,
): Promise<ReadonlyMap<number, readonly DatedName[]>> =>
  Map.groupBy(await listDated(repository, dailyPrefix, since), ({ time }) => dayOf(time));

export interface StoredDay {
  /** By name. Usually there is one. */
  readonly records: ReadonlyMap<string, StoredDailyRecord>;
  /** The listed objects that those are, or replace. */
  readonly names: readonly string[];
  readonly unreadable: readonly string[];
}

/** Reads the objects of one day, except those that a newer one replaces. Throws the store's errors. */
export async function readStoredDay(
  repository: Reports,
  day: number,
  listed: readonly DatedName[],
): Promise<StoredDay> {
  const records = new Map<string, StoredDailyRecord>();
  const included = new Set<string>();
  const unreadable: string[] = [];
  for (const { name } of listed.toReversed()) {
    if (included.has(name)) continue;
    try {
      const record = (await repository.readNote(name)) as StoredDailyRecord;
      records.set(name, record);
      for (const includedName of [name, ...record.replaces]) included.add(includedName);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      if (isRelightError(error, "OBJECT_MISSING")) {
        // Race: another process has replaced it since the listing.
        const current = (await listDailyRecords(repository, new Date(day * dayMs))).get(day) ?? [];
        if (current.every((object) => object.name !== name)) return await readStoredDay(repository, day, current);
      }
      unreadable.push(name);
    }
  }
  // Names with the same time have no order, so a record may have been read before the one that replaces it.
  for (const { replaces } of [...records.values()]) for (const name of replaces) records.delete(name);
  return { records, names: listed.map(({ name }) => name).filter((name) => included.has(name)), unreadable };
}

/** Deletes the `listed` objects that one of the records replaces, as far as the store allows. */
export async function deleteReplaced(
  repository: Reports,
  listed: readonly DatedName[],
  records: Iterable<StoredDailyRecord>,
): Promise<void> {
  const replaced = new Set([...records].flatMap(({ replaces }) => replaces));
  await deleteDated(
    repository,
    listed.filter(({ name }) => replaced.has(name)),
  );
}

export async function deleteDated({ store }: Reports, objects: readonly DatedName[]): Promise<void> {
  await deleteSpare(
    store,
    objects.map(({ name, time }) => ({ name, modified: time })),
  );
}

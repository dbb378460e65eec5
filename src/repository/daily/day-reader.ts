import { readAhead } from "../../system/in-parallel.ts";
import { dayMs } from "../../time/duration.ts";
import type { DatedName } from "../history/history-record.ts";
import { listReports, type ReportName, readIntactReport } from "../reports/reports.ts";
import type { Targets } from "../reports/targets.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { isUnreadable, readableSnapshots } from "../snapshots/latest-entries.ts";
import { snapshotId } from "../snapshots/snapshot.ts";
import { type DailyRecord, type DatedTargets, dayOf, mergeRecords } from "./daily-record.ts";
import { dailyPrefix, deleteReplaced, listDailyRecords, readStoredDay, type StoredDailyRecord } from "./stored-days.ts";
import { summarizeSnapshot } from "./summarize-snapshot.ts";

export interface RecordedDay {
  /** See `dayOf`. */
  readonly day: number;
  readonly record: DailyRecord;
  /** The objects that `record` includes. */
  readonly names: readonly string[];
  readonly unreadable: readonly string[];
  /** The repository has evidence that no object includes yet. */
  readonly hasUnstored: boolean;
}

const concurrency = 8;

/** Everything that the repository knows about some days, stored in a daily record or not. */
export class DayReader {
  readonly #catalogue: Catalogue;
  readonly #snapshots: ReadonlyMap<number, readonly SnapshotName[]>;
  readonly #stored: ReadonlyMap<number, readonly DatedName[]>;
  readonly #targets = new Map<string, Promise<Targets | undefined>>();
  #targetReports: Promise<readonly ReportName[]> | undefined;

  private constructor(
    catalogue: Catalogue,
    snapshots: readonly SnapshotName[],
    stored: ReadonlyMap<number, readonly DatedName[]>,
  ) {
    this.#catalogue = catalogue;
    this.#snapshots = Map.groupBy(snapshots, ({ time }) => dayOf(time));
    this.#stored = stored;
  }

  /** `since`: it reads no earlier day. Throws the store's errors. */
  static async open(catalogue: Catalogue, snapshots: readonly SnapshotName[], since?: Date): Promise<DayReader> {
    const start = since && new Date(dayOf(since) * dayMs);
    const wanted = snapshots.filter(({ time }) => !start || time >= start);
    return new DayReader(catalogue, wanted, await listDailyRecords(catalogue, start));
  }

  /** The days with a record or a snapshot, oldest first. */
  get days(): readonly number[] {
    return [...new Set([...this.#stored.keys(), ...this.#snapshots.keys()])].sort((a, b) => a - b);
  }

  /** The days with a snapshot that is newer than their record. It reads nothing, and so misses a snapshot that came late. */
  get outdatedDays(): readonly number[] {
    const newest = (names: readonly DatedName[] = []): number => Number(names.at(-1)?.time ?? 0);
    return this.days.filter((day) => newest(this.#snapshots.get(day)) > newest(this.#stored.get(day)));
  }

  /** Throws the store's errors. */
  async read(day: number): Promise<RecordedDay> {
    const stored = await readStoredDay(this.#catalogue, day, this.#stored.get(day) ?? []);
    const { names, unreadable } = stored;
    const records = [...stored.records.values()];
    const recorded = new Set(records.flatMap(({ runs }) => runs.map(({ id }) => id)));
    const unrecorded = (this.#snapshots.get(day) ?? []).filter(({ id }) => !recorded.has(id));
    let record = records.length === 1 ? (records[0] as DailyRecord) : mergeRecords(records);
    if (unrecorded.length === 0) return { day, record, names, unreadable, hasUnstored: false };
    const parts: Partial<DailyRecord>[] = [{ targets: await this.#readTargets(day) }];
    for await (const snapshot of readableSnapshots(this.#catalogue, unrecorded, undefined, isUnreadable)) {
      // A partial copy is dated like its original, which the source has recorded.
      if (!snapshot.partialCopy) parts.push(summarizeSnapshot(snapshot));
      // A day can have thousands of snapshots with thousands of streams.
      if (parts.length >= 64) record = mergeRecords([record, ...parts.splice(0)]);
    }
    return { day, record: mergeRecords([record, ...parts]), names, unreadable, hasUnstored: true };
  }

  /** Stores what is known about the day, with `addition`. Throws the store's errors. */
  async store(day: number, addition?: Partial<DailyRecord>): Promise<void> {
    const { record: known, names, hasUnstored } = await this.read(day);
    if (!hasUnstored && !addition) return;
    const record = addition ? mergeRecords([known, addition, { targets: await this.#readTargets(day) }]) : known;
    const newest = [
      ...record.runs.map(({ finished }) => finished),
      ...record.copies.map(({ at }) => at),
      ...record.followed.map(({ until }) => until),
      Number(this.#snapshots.get(day)?.at(-1)?.time ?? 0),
    ].reduce((latest, time) => Math.max(latest, time), day * dayMs);
    const time = new Date(Math.min(newest, (day + 1) * dayMs - 1));
    const stored: StoredDailyRecord = { ...record, replaces: names };
    await this.#catalogue.writeNote(dailyPrefix + snapshotId(time), stored);
    await deleteReplaced(this.#catalogue, this.#stored.get(day) ?? [], [stored]);
  }

  /** The targets at the start of the day, and those stored during it. */
  async #readTargets(day: number): Promise<readonly DatedTargets[]> {
    this.#targetReports ??= listReports(this.#catalogue, "targets");
    const reports = (await this.#targetReports).filter(({ time }) => dayOf(time) <= day);
    const firstIndex = reports.findLastIndex(({ time }) => dayOf(time) < day);
    const dated = await Array.fromAsync(reports.slice(Math.max(0, firstIndex)), async (report) => {
      const read = (): Promise<Targets | undefined> => readIntactReport(this.#catalogue, report);
      const targets = await this.#targets.getOrInsertComputed(report.name, read);
      return targets ? [{ since: Number(report.time), targets }] : [];
    });
    return dated.flat();
  }
}

export async function readDays(reader: DayReader, days: readonly number[]): Promise<readonly RecordedDay[]> {
  return await Array.fromAsync(readAhead(days, concurrency, (day) => reader.read(day)));
}

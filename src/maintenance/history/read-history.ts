import { type Accident, dayOf, mergeAccidents } from "../../repository/daily/daily-record.ts";
import { DayReader, type RecordedDay, readDays } from "../../repository/daily/day-reader.ts";
import type { HistoryRecord } from "../../repository/history/history-record.ts";
import type { Repository } from "../../repository/repository.ts";
import { smallRequestConcurrency } from "../../repository/store/store.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { dayMs } from "../../time/duration.ts";
import { accidentEntry, entryKinds, type HistoryEntry, operationEntries } from "./history-entries.ts";
import { type HistorySearch, listHistory } from "./history-records.ts";

export interface Period {
  readonly since?: Date | undefined;
  readonly until?: Date | undefined;
}

export interface History {
  /** Oldest first. */
  readonly entries: readonly HistoryEntry[];
  /** The names of the objects that are damaged or withheld. Their entries are missing. */
  readonly unreadable: readonly string[];
}

/** The records of an operation, and the backup that detects an accident, may lie this far outside a period. */
const marginMs = dayMs;

/** Reads the audit log. Records never change, so it reads each one once. */
export class HistoryReader {
  readonly #repository: Repository;
  readonly #records = new Map<string, HistoryRecord>();

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** The entries of those kinds that began in the period. Throws the store's errors. */
  async read(period: Period, kinds = entryKinds): Promise<History> {
    const { since, until } = period;
    const [operations, days] = await Promise.all([
      this.readOperations(period, { kinds }),
      kinds.includes("accident") ? this.#readDays(period) : [],
    ]);
    const isInPeriod = ({ at }: HistoryEntry): boolean =>
      !(since && Date.parse(at) < Number(since)) && !(until && Date.parse(at) > Number(until));
    const entries = [...accidentsOf(days).map(accidentEntry), ...operations.entries].filter(
      (entry) => kinds.includes(entry.kind) && isInPeriod(entry),
    );
    return {
      entries: entries.sort((a, b) => a.at.localeCompare(b.at)),
      unreadable: [...operations.unreadable, ...days.flatMap(({ unreadable }) => unreadable)],
    };
  }

  /** It also has the operations near the period. Throws the store's errors. */
  async readOperations({ since, until }: Period, search: Omit<HistorySearch, "since">): Promise<History> {
    const listed = await listHistory(this.#repository, {
      since: since && new Date(Number(since) - marginMs),
      ...search,
    });
    const wanted = listed.filter(({ time }) => !until || Number(time) <= Number(until) + marginMs);
    const unreadable: string[] = [];
    const records = readAhead(wanted, smallRequestConcurrency, async ({ id, name, read }) => {
      const record = this.#records.get(id) ?? (await read());
      if (record) this.#records.set(id, record);
      else unreadable.push(name);
      return record ?? [];
    });
    return { entries: operationEntries((await Array.fromAsync(records)).flat()), unreadable };
  }

  async #readDays({ since, until }: Period): Promise<readonly RecordedDay[]> {
    const reader = await DayReader.open(this.#repository, await this.#repository.snapshots(), since);
    // After an outage, the next backup may be any later day.
    const firstLater = reader.days.findIndex((day) => until && day > dayOf(until));
    return await readDays(reader, firstLater < 0 ? reader.days : reader.days.slice(0, firstLater + 1));
  }
}

export const accidentsOf = (days: readonly RecordedDay[]): readonly Accident[] =>
  mergeAccidents(days.flatMap(({ record }) => record.accidents));

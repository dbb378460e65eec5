import type { DailyRecord, StreamName } from "../../repository/daily/daily-record.ts";
import { dayOf } from "../../repository/daily/daily-record.ts";
import { DayReader, type RecordedDay, readDays } from "../../repository/daily/day-reader.ts";
import { listReports, type ReportName, readIntactReport, reportPrefix } from "../../repository/reports/reports.ts";
import type { FileTargets, Targets } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { snapshotId } from "../../repository/snapshots/snapshot.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { dayMs } from "../../time/duration.ts";
import { restoreKinds } from "../history/history-entries.ts";
import { HistoryReader } from "../history/read-history.ts";
import { type RestoreDrillReport, restoreDrill } from "../overview/restore-drill-report.ts";
import { testedBackup } from "../overview/tested-backups.ts";
import { buildReport, type ReportRequest } from "./build-report.ts";
import type { Check, Interval, PeriodReport } from "./period-report.ts";

export const defaultPeriodMs = 30 * dayMs;

export interface ReadReportOptions extends Pick<ReportRequest, "select"> {
  /** Default: 30 days before `until`. */
  readonly since?: Date | undefined;
  readonly until?: Date | undefined;
  /** They apply to the time without an agent. */
  readonly fileTargets?: FileTargets | undefined;
}

/** Judges a period by the repository's records. It writes nothing. Throws the store's errors. */
export async function readPeriodReport(repository: Repository, options: ReadReportOptions): Promise<PeriodReport> {
  const now = Number(repository.store.asOf ?? (await repository.store.now()));
  const until = options.until && Number(options.until);
  const from = Number(options.since ?? (until ?? now) - defaultPeriodMs);
  const recorded = await readAround(repository, from, until ?? now, options);
  const days = recorded.map(({ record }) => record);
  const allTargets = days.flatMap(({ targets }) => targets.map((dated) => dated.targets));
  const before = (key: "verifiedWithinMs" | "provenWithinMs"): Date =>
    new Date(from - longest(allTargets.map((targets) => targets[key])));
  const earliest = new Date(Math.min(+before("verifiedWithinMs"), +before("provenWithinMs")) - dayMs);
  const reports = await listReports(repository, undefined, reportPrefix + snapshotId(earliest, ""));
  const streams = recordedStreams(days);
  const [operations, drills] = await Promise.all([
    new HistoryReader(repository).readOperations(
      { since: before("verifiedWithinMs"), until: options.until },
      { reports, kinds: [...restoreKinds, "release", "verification"] },
    ),
    readDrills(repository, reports, { earliest: +before("provenWithinMs"), from, until: until ?? now, streams }),
  ]);
  const evidence = {
    address: repository.store.address,
    site: repository.site?.isNamed ? repository.site.name : undefined,
    repositoryId: repository.config.id,
    now,
    days,
    streams,
    operations: operations.entries,
    drills: drills.byStream,
    fileTargets: options.fileTargets,
    unreadable: [...recorded.flatMap(({ unreadable }) => unreadable), ...operations.unreadable, ...drills.unreadable],
  };
  return buildReport(evidence, { from, until, select: options.select });
}

const longest = (durations: readonly (number | null | undefined)[]): number =>
  durations.reduce<number>((most, ms) => Math.max(most, ms ?? 0), 0);

/**
 * The days of the period, the recorded day on each side of it, and as many earlier ones as a target looks back. The
 * state at the start depends on the last backup before it, and only the next backup shows that a gap was one.
 */
async function readAround(
  repository: Repository,
  from: number,
  until: number,
  { fileTargets }: ReadReportOptions,
): Promise<readonly RecordedDay[]> {
  const reader = await DayReader.open(repository, await repository.snapshots());
  const { days } = reader;
  const indexBefore = (time: number): number =>
    Math.max(
      0,
      days.findLastIndex((day) => day < dayOf(time)),
    );
  const firstLater = days.findIndex((day) => day > dayOf(until));
  const inner = await readDays(reader, days.slice(indexBefore(from), firstLater < 0 ? undefined : firstLater + 1));
  const targets: readonly Partial<Targets>[] = [
    fileTargets ?? {},
    ...inner.flatMap(({ record }) => [...record.targets, ...(record.fileTargets ?? [])].map((dated) => dated.targets)),
  ];
  const lookBackMs = longest(
    targets.flatMap(({ loseAtMostMs, exceptions = [], copies = [] }) => [
      loseAtMostMs,
      ...exceptions.map((exception) => exception.loseAtMostMs),
      ...copies.map(({ withinMs }) => withinMs),
    ]),
  );
  return [...(await readDays(reader, days.slice(indexBefore(from - lookBackMs), indexBefore(from)))), ...inner];
}

/** By account and name. */
function recordedStreams(days: readonly DailyRecord[]): readonly StreamName[] {
  const names = new Map<string, StreamName>();
  for (const { streams } of days) for (const name of streams) names.set(keyOf(name), name);
  return [...names].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, name]) => name);
}

interface DrillSearch extends Interval {
  /** How far to go back for the last drill of each of `streams` before the period. */
  readonly earliest: number;
  readonly streams: readonly StreamName[];
}

async function readDrills(
  repository: Repository,
  reports: readonly ReportName[],
  { earliest, from, until, streams }: DrillSearch,
) {
  const wanted = reports.filter(({ kind, time }) => kind === restoreDrill && +time >= earliest && +time <= until);
  const read = async (name: ReportName) =>
    [name, await readIntactReport<RestoreDrillReport>(repository, name)] as const;
  const byStream = new Map<string, Check[]>();
  const unreadable: string[] = [];
  const untestedBefore = new Set(streams.map(keyOf));
  for await (const [{ name, time }, report] of readAhead(wanted.toReversed(), 4, read)) {
    if (!report) unreadable.push(name);
    for (const drilled of report?.streams ?? []) {
      const backup = report && testedBackup(drilled, report, time);
      const hasPassed = drilled.differences.length === 0;
      const backupAt = backup && Date.parse(backup.at);
      byStream.getOrInsert(keyOf(drilled), []).unshift({ at: Number(time), hasPassed, backupAt });
      if (hasPassed && +time < from) untestedBefore.delete(keyOf(drilled));
    }
    if (+time < from && untestedBefore.size === 0) break;
  }
  return { byStream, unreadable };
}

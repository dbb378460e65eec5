import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable, keyOf } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { listReports, type ReportName, readReport, writeReport } from "./reports.ts";

/** Backups of a stream that the server contradicts. Snapshots never change, so a report marks them. */
export interface Difference {
  readonly account: string;
  readonly stream: string;
  /** The first sequence that differs. */
  readonly first: number;
  /** The `takenAt` of the backups lies between these times, both included; RFC 3339. */
  readonly from: string;
  readonly until: string;
  /** What differs. */
  readonly text: string;
}

/** A stream in which `verify --against-live` found a difference. */
export interface Suspect {
  /** "APP/ORDERS". */
  readonly stream: string;
  /** When it had last been compared in full. It is a suspect until that changes. */
  readonly comparedAt: string | null;
}

type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote" | "timeline">;

export const differenceKind = "difference";
const suspectsKind = "suspects";
/** Each verification that finds something writes a report, and the next backup answers it. */
const suspectReports = 8;

export async function markDifference(repository: Reports, difference: Difference): Promise<void> {
  await writeReport(repository, differenceKind, difference);
}

/** Returns a function that gives the differences of a stream's backup. Throws the store's errors. */
export async function readDifferences(
  repository: Reports,
  listed?: readonly ReportName[],
): Promise<(entry: StreamEntry) => readonly Difference[]> {
  const byStream = Map.groupBy(await readAll<Difference>(repository, differenceKind, { listed }), keyOf);
  // A time from a clock that was ahead would mark all backups until then.
  const right = (time: string): string => repository.timeline?.corrections.ofTime(time) ?? time;
  if (byStream.size === 0) return () => [];
  return (entry) =>
    (byStream.get(keyOf(entry)) ?? []).filter(
      ({ from, until, first }) =>
        right(from) <= entry.takenAt && entry.takenAt <= right(until) && first <= entry.lastSequence,
    );
}

export async function reportSuspects(repository: Reports, suspects: readonly Suspect[]): Promise<void> {
  await writeReport(repository, suspectsKind, { suspects });
}

/** Returns a function that says whether a stream must be compared in full. Throws the store's errors. */
export async function readSuspects(
  repository: Reports,
  listed?: readonly ReportName[],
): Promise<(entry: StreamEntry) => boolean> {
  const reports = await readAll<{ readonly suspects: readonly Suspect[] }>(repository, suspectsKind, {
    most: suspectReports,
    listed,
  });
  const byStream = Map.groupBy(
    reports.flatMap(({ suspects }) => suspects),
    ({ stream }) => stream,
  );
  return (entry) => byStream.get(keyOf(entry))?.some((one) => one.comparedAt === (entry.compared?.at ?? null)) ?? false;
}

/** A damaged report must stop neither a backup nor a restore. `verify` lists it. */
export async function readAll<Content>(
  repository: Reports,
  kind: string,
  { most = 10_000, listed }: { readonly most?: number; readonly listed?: readonly ReportName[] | undefined } = {},
): Promise<readonly Content[]> {
  const contents: Content[] = [];
  for (const report of (listed ?? (await listReports(repository))).filter((one) => one.kind === kind).slice(-most)) {
    try {
      contents.push((await readReport(repository, report)) as Content);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
  }
  return contents;
}

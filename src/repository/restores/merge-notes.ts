import type { StreamConfig } from "../../jetstream/api-types.ts";
import { listReports, type ReportName, readReport, writeReport } from "../reports/reports.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable, keyOf } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import type { RestoreRecord } from "./restore-records.ts";

/** A stream in the repository, as JSON. */
export interface NotedState {
  readonly entry: StreamEntry;
  readonly next?: StreamEntry | undefined;
  /** RFC 3339. */
  readonly until?: string | undefined;
  readonly continuesAfter?: number | undefined;
}

/** A merge that has begun. Its stream may be blocked or deleted until it ends. */
export interface MergeNote {
  readonly account: string;
  readonly stream: string;
  /** RFC 3339. */
  readonly since: string;
  /** The configuration that the stream gets in the end. */
  readonly config: StreamConfig;
  /** What it takes messages from, oldest first. */
  readonly backups: readonly NotedState[];
  /** The live streams that it has saved before it deleted them, oldest first. */
  readonly saved: readonly StreamEntry[];
  /** The creation time of the merged stream, once that is complete. */
  readonly complete?: string | undefined;
}

/** One report has the notes of several streams. */
export interface MergeReport {
  readonly name: string;
  readonly merges: readonly MergeNote[];
}

type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote">;

const kind = "merge";

/** Throws the store's errors. */
export async function writeMergeNotes(repository: Reports, merges: readonly MergeNote[]): Promise<MergeReport> {
  return { name: (await writeReport(repository, kind, { merges })).name, merges };
}

/** Oldest first. A run deletes its reports when it ends, if it may. Throws the repository's read errors. */
export async function readMergeReports(
  repository: Reports,
  listed?: readonly ReportName[],
): Promise<readonly MergeReport[]> {
  const reports: MergeReport[] = [];
  for (const { name } of (listed ?? (await listReports(repository))).filter((report) => report.kind === kind)) {
    try {
      reports.push({ ...((await readReport(repository, { name })) as MergeReport), name });
    } catch (error) {
      // The snapshots still have all that the note named.
      if (!isUnreadable(error)) throw error;
    }
  }
  return reports;
}

/** The last note of each stream, by "ACCOUNT/STREAM", unless a restore has completed the stream since. Pure. */
export function unfinishedMerges(
  reports: readonly MergeReport[],
  restores: readonly RestoreRecord[],
): ReadonlyMap<string, MergeNote> {
  const restored = new Map(restores.map((one) => [keyOf(one), one.at]));
  const notes = new Map(reports.flatMap(({ merges }) => merges).map((one) => [keyOf(one), one]));
  return new Map([...notes].filter(([key, { since }]) => (restored.get(key) ?? "") < since));
}

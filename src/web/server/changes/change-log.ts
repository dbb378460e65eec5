import { changeKind, listReports, readReport, writeReport } from "../../../repository/reports/reports.ts";
import type { Repository } from "../../../repository/repository.ts";

/** Something that a person began on the page, or how it ended. */
export interface Change {
  /** The same at its beginning and its end. */
  readonly id: string;
  readonly user: string;
  readonly what: string;
  /** The same on the command line. */
  readonly command: string;
  readonly state: "begun" | "done" | "failed";
  readonly text: string;
}

/** Throws what the repository throws. */
export async function noteChange(repository: Repository, change: Change): Promise<void> {
  await writeReport(repository, changeKind, change);
}

export interface NotedChange extends Change {
  readonly time: Date;
}

/** Oldest first. Throws what the repository throws. */
export async function listChanges(repository: Repository): Promise<readonly NotedChange[]> {
  const reports = await listReports(repository, changeKind);
  return await Promise.all(
    reports.map(async (report) => ({ time: report.time, ...((await readReport(repository, report)) as Change) })),
  );
}

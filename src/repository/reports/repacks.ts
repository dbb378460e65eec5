import type { Catalogue } from "../snapshots/catalogue.ts";
import { readAll } from "./differences.ts";
import { type ReportName, writeReport } from "./reports.ts";

/** A repack that a person has asked for. Copies follow it, and so do runs that have overlapped it. */
export interface RepackReport {
  readonly snapshot: string;
  /** The packs that no later snapshot should need. */
  readonly packs: readonly string[];
}

type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote">;

const repackKind = "repack";
const maxRead = 16;

/** Throws the store's errors. */
export async function reportRepack(repository: Reports, report: RepackReport): Promise<void> {
  await writeReport(repository, repackKind, report);
}

/** The last ones, of all reports or of those that are `listed`. Throws the store's errors. */
export const readRepacks = (repository: Reports, listed?: readonly ReportName[]): Promise<readonly RepackReport[]> =>
  readAll<RepackReport>(repository, repackKind, { most: maxRead, listed });

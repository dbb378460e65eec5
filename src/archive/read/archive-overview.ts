import type { ArchiveReport } from "../../formats/archive/archive-inspector.ts";
import { firstNumbers } from "../../formats/subjects/first-numbers.ts";
import { SubjectTable } from "../../formats/subjects/subject-table.ts";
import { namingFile } from "../prove-archive.ts";
import type { StoredStream } from "../read-backup.ts";
import { findArchiveGaps, type Gaps } from "./gaps.ts";
import { checkArchive, scanArchive } from "./scan-archive.ts";

export interface ArchiveOverview {
  readonly report: ArchiveReport;
  readonly subjects: SubjectCounts;
  readonly gaps: Gaps;
}

/** Number of messages per subject. There may be millions of subjects, so texts are made one by one. */
export interface SubjectCounts {
  readonly size: number;
  /** The first `limit` subjects, sorted by number of messages. */
  readonly most: (limit?: number) => Generator<{ readonly subject: string; readonly messages: number }>;
}

/**
 * Reads the content of an archive. `onRead`: compressed bytes so far. Throws ARCHIVE_DAMAGED, SNAPSHOT_INCOMPLETE,
 * FILE_SYSTEM, CANCELLED.
 */
export async function archiveOverview(
  stored: StoredStream,
  signal?: AbortSignal,
  onRead?: (bytes: number) => void,
): Promise<ArchiveOverview> {
  const { report } = await checkArchive(stored, signal, { reasons: true, onRead }).catch((error: unknown) => {
    throw namingFile(stored, error);
  });
  const table = new SubjectTable();
  let counts = new Float64Array(1024);
  await scanArchive(stored, {
    report,
    signal,
    messages: ({ kernels, rows, count }) => {
      const { offset, nameLength } = rows;
      for (let row = 0; row < count; row++) {
        const number = table.number(kernels.bytes, offset[row] as number, nameLength[row] as number);
        if (number >= counts.length) {
          const larger = new Float64Array(counts.length * 2);
          larger.set(counts);
          counts = larger;
        }
        counts[number] = (counts[number] as number) + 1;
      }
    },
  });
  const byMessages = (a: number, b: number): number =>
    (counts[b] as number) - (counts[a] as number) || table.compare(a, b);
  const subjects: SubjectCounts = {
    size: table.size,
    *most(limit = Number.POSITIVE_INFINITY) {
      for (const number of firstNumbers(table.size, limit, byMessages)) {
        yield { subject: table.text(number), messages: counts[number] as number };
      }
    },
  };
  return { report, subjects, gaps: findArchiveGaps(report) };
}

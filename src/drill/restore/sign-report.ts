import { timingSafeEqual } from "node:crypto";
import { RelightError } from "../../errors.ts";
import type { RestoreDrillReport } from "../../maintenance/overview/restore-drill-report.ts";
import { restoreDrill } from "../../maintenance/overview/restore-drill-report.ts";
import { markOf, signatureOf } from "../../repository/reports/report-signature.ts";
import { listReports, readReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";

/** A drill that a repository remembers. */
export interface PastDrillReport {
  readonly id: string;
  /** RFC 3339. */
  readonly at: string;
  readonly report: RestoreDrillReport;
}

/**
 * The report that has this signature. Throws OBJECT_MISSING, SIGNATURE_WRONG, and what reading the repository throws.
 */
export async function signedReport(repository: Repository, typed: string): Promise<PastDrillReport> {
  const signature = typed.trim().toLowerCase();
  const reports = await listReports(repository, restoreDrill);
  const name = reports.find(({ id }) => signature.startsWith(`${markOf(id)}-`));
  if (!name) {
    throw new RelightError("OBJECT_MISSING", "no drill report found for this signature", {
      hint: "Check the first eight characters of the signature. Reports are deleted after 400 days.",
    });
  }
  const { id, time } = name;
  const report = (await readReport(repository, name)) as RestoreDrillReport;
  const expected = Buffer.from(signatureOf(repository, { id, report }));
  const actual = Buffer.from(signature);
  if (expected.length === actual.length && timingSafeEqual(expected, actual)) {
    return { id, at: time.toISOString(), report };
  }
  throw new RelightError("SIGNATURE_WRONG", `the signature does not match the drill report from ${time.toISOString()}`);
}

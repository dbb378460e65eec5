import { ignoring } from "../../errors.ts";
import { type CopiedReport, signatureOf } from "../../repository/reports/report-signature.ts";
import { listReports, readIntactReport, reportsKeptMs, restoreDrill } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Context } from "../../system/context.ts";

/**
 * Copies the reports of these kinds that the target lacks, under the same names. A drill report keeps its signature.
 * Throws CANCELLED and the errors of both stores.
 */
export async function copyReports(
  { signal, kinds }: Context & { readonly kinds: readonly string[] },
  source: Repository,
  target: Repository,
): Promise<void> {
  const reports = (await listReports(source)).filter(({ kind }) => kinds.includes(kind));
  if (reports.length === 0) return;
  const copied = new Set((await listReports(target)).map(({ id }) => id));
  // An agent in the target deletes older reports, and each copy would store them again.
  const oldestMs = Number(await target.store.now()) - reportsKeptMs;
  for (const name of reports.filter(({ id, time }) => !copied.has(id) && Number(time) > oldestMs)) {
    signal?.throwIfAborted();
    const report = await readIntactReport<object>(source, name);
    if (report === undefined) continue;
    const copy: CopiedReport =
      name.kind === restoreDrill
        ? { ...report, originalSignature: signatureOf(source, { id: name.id, report }) }
        : report;
    await target.writeNote(name.name, copy).catch(ignoring("OBJECT_EXISTS"));
  }
}

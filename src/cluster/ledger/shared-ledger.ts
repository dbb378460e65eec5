import { listReports, readReport, writeReport } from "../../repository/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Ledger } from "../state/ledger.ts";
import { pendingStreams } from "../state/pending-work.ts";
import { changeLedgerFile, readLedgerFile } from "./ledger-file.ts";

/** The kind of its reports. */
const clusterLedger = "cluster-ledger";

/** Has the repository keep a ledger in place of the last one. Throws what the repository throws. */
export async function shareLedger(repository: Repository, ledger: Ledger): Promise<void> {
  const before = await listReports(repository, clusterLedger);
  await writeReport(repository, clusterLedger, ledger);
  for (const { name } of before) await repository.store.delete(name);
}

/**
 * Adopts another host's ledger of a cluster if it is newer than the local file. A file with pending work
 * is kept. Throws the errors of the repository and of `changeLedgerFile`.
 */
export async function takeOverLedger(repository: Repository, cluster: string, path: string): Promise<void> {
  const report = (await listReports(repository, clusterLedger)).at(-1);
  const shared = report && ((await readReport(repository, report)) as Ledger);
  if (!shared?.servers.some((server) => server.cluster === cluster)) return;
  const isBetter = (known: Ledger | undefined): boolean =>
    known === undefined || ((known.updatedAt ?? "") < (shared.updatedAt ?? "") && pendingStreams(known).length === 0);
  if (isBetter(await readLedgerFile(path))) {
    await changeLedgerFile(path, (known) => (isBetter(known) ? shared : known));
  }
}

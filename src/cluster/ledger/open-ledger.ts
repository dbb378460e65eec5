import { isDeepStrictEqual } from "node:util";
import type { NatsConnection } from "@nats-io/nats-core";
import { listReports, readReport, writeReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { deleteSpare } from "../../repository/store/deletions.ts";
import { findStatePath } from "../../system/state-directory.ts";
import type { Ledger } from "../state/ledger.ts";
import { pendingStreams } from "../state/pending-work.ts";
import { withSharedLosses } from "../state/shared-losses.ts";
import { findLedgerPath } from "./find-ledger-path.ts";
import { changeLedgerFile, readLedgerFile } from "./ledger-file.ts";
import { RecoveryReports, takeOverRecovery } from "./recovery-reports.ts";
import { takeOverChanges } from "./take-over-changes.ts";

/** The ledger to use: a file path, false for none, or the cluster's default. */
export type LedgerChoice = string | boolean | undefined;

/** For callers that can work without a ledger. A user without a home directory has no default one. */
export const optionalLedger = (choice: LedgerChoice): LedgerChoice =>
  typeof choice === "string" || findStatePath("clusters") !== undefined ? choice : false;

/** The ledger of one run. */
export interface OpenedLedger {
  /** Null: no ledger. */
  readonly path: string | null;
  /** The content before this run. Undefined if the file does not exist yet. */
  readonly before: Ledger | undefined;
}

/**
 * Finds and reads the ledger of the cluster that `connection` leads to. An agent may have left a newer one in
 * `repository`, and a recovery its pending work. Throws USAGE, FILE_SYSTEM, and what reading the repository throws.
 */
export async function openLedger(
  choice: LedgerChoice,
  connection: NatsConnection | undefined,
  repository?: Repository,
): Promise<OpenedLedger> {
  const cluster = connection?.info?.cluster;
  const path = await resolveLedgerPath(choice, cluster);
  if (repository && cluster && path !== null) await takeOverFromRepository(repository, cluster, path);
  return { path, before: path === null ? undefined : await readLedgerFile(path) };
}

async function resolveLedgerPath(choice: LedgerChoice, cluster: string | undefined): Promise<string | null> {
  if (typeof choice === "string") return choice;
  if (choice === false || !cluster) return null;
  return await findLedgerPath(cluster);
}

/** Adds to a ledger's file what other hosts and commands have seen and done. Throws like {@link takeOverLedger}. */
export async function takeOverFromRepository(repository: Repository, cluster: string, path: string): Promise<void> {
  await takeOverLedger(repository, cluster, path);
  await takeOverRecovery(path, new RecoveryReports(repository, cluster));
  await takeOverChanges(repository, path);
}

/**
 * Checks a named ledger before the command waits for anything. Throws USAGE if the file is no ledger, and FILE_SYSTEM.
 */
export async function checkLedger(choice: LedgerChoice): Promise<void> {
  if (typeof choice === "string") await readLedgerFile(choice);
}

const ledgerReportKind = "cluster-ledger";

/** Writes a ledger to the repository, then deletes the earlier ones. Throws what the repository throws. */
export async function shareLedger(repository: Repository, ledger: Ledger): Promise<void> {
  const before = await listReports(repository, ledgerReportKind);
  await writeReport(repository, ledgerReportKind, ledger);
  await deleteSpare(
    repository.store,
    before.map(({ name, time }) => ({ name, modified: time })),
  );
}

/**
 * Adopts another host's ledger of a cluster if it is newer than the local file. A file with pending work
 * is kept, and so are the open losses of both. Throws the errors of the repository and of `changeLedgerFile`.
 */
export async function takeOverLedger(repository: Repository, cluster: string, path: string): Promise<void> {
  const report = (await listReports(repository, ledgerReportKind)).at(-1);
  const shared = report && ((await readReport(repository, report)) as Ledger);
  if (!shared?.servers.some((server) => server.cluster === cluster)) return;
  const adopt = (local: Ledger): Ledger => {
    const canReplaceLocal = (local.updatedAt ?? "") < (shared.updatedAt ?? "") && pendingStreams(local).length === 0;
    return withSharedLosses(canReplaceLocal ? shared : local, [local, shared]);
  };
  const before = await readLedgerFile(path);
  if (before === undefined || !isDeepStrictEqual(adopt(before), before)) await changeLedgerFile(path, adopt);
}

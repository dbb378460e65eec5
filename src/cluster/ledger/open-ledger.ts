import type { NatsConnection } from "@nats-io/nats-core";
import type { Repository } from "../../repository/repository.ts";
import type { Ledger } from "../state/ledger.ts";
import { findLedgerPath } from "./find-ledger-path.ts";
import { readLedgerFile } from "./ledger-file.ts";
import { RecoveryReports, takeOverRecovery } from "./recovery-reports.ts";
import { takeOverLedger } from "./shared-ledger.ts";

/** The ledger to use: a file path, false for none, or the cluster's default. */
export type LedgerChoice = string | boolean | undefined;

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
  const path =
    typeof choice === "string" ? choice : choice === false || !cluster ? null : await findLedgerPath(cluster);
  if (repository && cluster && path !== null) {
    await takeOverLedger(repository, cluster, path);
    await takeOverRecovery(path, new RecoveryReports(repository, cluster));
  }
  return { path, before: path === null ? undefined : await readLedgerFile(path) };
}

/**
 * Checks a named ledger before the command waits for anything. Throws USAGE if the file is no ledger, and FILE_SYSTEM.
 */
export async function checkLedger(choice: LedgerChoice): Promise<void> {
  if (typeof choice === "string") await readLedgerFile(choice);
}

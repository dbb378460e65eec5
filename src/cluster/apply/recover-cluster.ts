import { randomUUID } from "node:crypto";
import { recordOperation } from "../../repository/history/operation.ts";
import { FileLock } from "../../system/files/file-lock.ts";
import { shortNameList } from "../../text/text.ts";
import { recoveryPlaces } from "../ledger/find-ledger-path.ts";
import { readLedgerFile } from "../ledger/ledger-file.ts";
import { unsettledStreams } from "../state/pending-restores.ts";
import { AuditLog } from "./audit-log.ts";
import { findBackups, withEarlierBackups } from "./find-backups.ts";
import { Recovery } from "./recovery.ts";
import { RecoveryBackups } from "./recovery-backups.ts";
import type { RecoveryEvent, RecoveryOptions, RecoveryOutcome, RecoveryRequest } from "./recovery-request.ts";
import { openSharedRecovery } from "./share-recovery.ts";

/**
 * Recovers a cluster in a loop: observe it, make a plan, carry out its first ready step, verify the effect, and note it
 * in the ledger. The loop ends when nothing is left that Relight may do, or when a step fails or cannot be verified. If
 * the process is killed, the next run continues where it stopped; with a repository, on any host.
 *
 * Failed steps are part of the outcome. Throws only if the recovery cannot begin or cannot be recorded: LOCKED, USAGE
 * (the ledger belongs to another cluster), FILE_SYSTEM, BACKUP_NOT_FOUND, BACKUP_INVALID, ARCHIVE_DAMAGED.
 */
export function recoverCluster(request: RecoveryRequest, options: RecoveryOptions = {}): Promise<RecoveryOutcome> {
  return recordOperation({ repository: request.repository, kind: "recovery" }, async (operation) => {
    const begun: string[] = [];
    const onEvent = (event: RecoveryEvent): void => {
      if (event.kind === "step-begun") {
        begun.push(`${event.step.kind} ${event.step.target}`);
        operation.begin({ summary: `Cluster recovery: ${shortNameList(begun, maxNamedSteps)}` });
      }
      options.onEvent?.(event);
    };
    const outcome = await recover(request, { ...options, onEvent });
    if (outcome.status === "left") operation.markIncomplete();
    if (outcome.status === "failed" || outcome.status === "cancelled") operation.fail();
    return outcome;
  });
}

/** The recovery's own audit file has all steps. */
const maxNamedSteps = 10;

async function recover(request: RecoveryRequest, options: RecoveryOptions): Promise<RecoveryOutcome> {
  const defaultPaths = recoveryPlaces(request.ledger);
  const { audit = defaultPaths.audit, newBackups = defaultPaths.newBackups } = request;
  const places = { audit, newBackups, lock: defaultPaths.lock };
  await using _ = await FileLock.take(places.lock, { waitMs: 0, what: "recovery of this cluster" });
  const log = await AuditLog.open(options, places.audit, randomUUID());
  const shared = await openSharedRecovery(request, newBackups, options);
  const ledger = await readLedgerFile(request.ledger);
  const requestedBackups = await findBackups(request.backups ?? [], request.repository);
  const allBackups = await withEarlierBackups(requestedBackups, ledger, newBackups);
  const backups = new RecoveryBackups(allBackups, unsettledStreams(ledger, request.words.restore));
  return await new Recovery(request, options, { places, log, backups, shared }).run();
}

import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { asRelightError, isRelightError, RelightError } from "../../errors.ts";
import { type Attachment, readAttachment, writeAttachment } from "../../repository/reports/attachments.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { tryDelete } from "../../repository/store/deletions.ts";
import { emptyLedger, type Ledger, type SharedMark } from "../state/ledger.ts";
import { pendingStreams, recordedWork } from "../state/pending-work.ts";
import { recoveryPlaces } from "./find-ledger-path.ts";
import { changeLedgerFile, readLedgerFile } from "./ledger-file.ts";
import {
  type FoundReport,
  type RecoveryReport,
  RecoveryReports,
  recoveryKind,
  takeOverRecovery,
} from "./recovery-reports.ts";

export interface SharedRecoveryOptions {
  readonly repository: Repository;
  readonly cluster: string;
  /** The ledger's file. */
  readonly ledger: string;
  /** The directory for backups that the recovery makes. */
  readonly newBackups: string;
  readonly onWarning: (text: string) => void;
}

/**
 * Replicates the pending work of a recovery to its repository, so that any host can finish it.
 *
 * Each change is written as a report with the next revision number, and older reports are then deleted. The reports also
 * provide fencing: if the newest one is from another run, that run has taken over, and this one stops with LOCKED.
 */
export class SharedRecovery {
  readonly #options: SharedRecoveryOptions;
  readonly #reports: RecoveryReports;
  /** The report that the ledger is based on. */
  #lastReport: RecoveryReport | undefined;
  /** The ids of the reports that this run has sent. One may have arrived although the store reported an error. */
  readonly #sentIds = new Set<string>();
  #writeQueue: Promise<unknown> = Promise.resolve();
  /** The repository could not be written when the work began, so the work stays on this host. */
  #isLocal = false;

  private constructor(options: SharedRecoveryOptions) {
    this.#options = options;
    this.#reports = new RecoveryReports(options.repository, options.cluster);
  }

  /** Takes over what other hosts have left, with the backups that they made. Throws the repository's errors. */
  static async open(options: SharedRecoveryOptions): Promise<SharedRecovery> {
    const shared = new SharedRecovery(options);
    const { repository, ledger } = options;
    const last = await takeOverRecovery(ledger, shared.#reports);
    shared.#lastReport = last;
    for (const path of backupsOf((await readLedgerFile(ledger)) ?? emptyLedger)) {
      const attachment = last?.backups[basename(path)];
      if (attachment && !existsSync(path)) await readAttachment(repository, attachment, path);
    }
    return shared;
  }

  /** Names of the reports that cannot be read. They may list work that nobody else knows. */
  get damaged(): readonly string[] {
    return [...this.#reports.damaged];
  }

  /**
   * Writes the ledger to the repository if its work has changed. Throws LOCKED if another host has taken the recovery
   * over. Throws the repository's errors if it lists pending work, which would mislead the next host from now on.
   */
  share({ hasEnded = false } = {}): Promise<void> {
    const written = this.#writeQueue.then(() => this.#share(hasEnded));
    this.#writeQueue = written.catch(() => {});
    return written;
  }

  async #share(hasEnded: boolean): Promise<void> {
    const ledger = await readLedgerFile(this.#options.ledger);
    if (ledger === undefined || this.#isLocal) return;
    const isUnchanged = recordedWork(ledger) === recordedWork(this.#lastReport?.ledger ?? emptyLedger);
    const mustRecordEnd = hasEnded && this.#lastReport?.hasEnded === false;
    if (isUnchanged && !mustRecordEnd) return;
    try {
      await this.#write(ledger, hasEnded);
    } catch (error) {
      const wouldLeaveStaleWork = pendingStreams(this.#lastReport?.ledger ?? emptyLedger).length > 0;
      if (isRelightError(error, "LOCKED") || wouldLeaveStaleWork) throw error;
      // A repository that can only be read is no reason to leave a cluster down.
      this.#isLocal = true;
      await changeLedgerFile(this.#options.ledger, (current) => ({
        ...current,
        shared: this.#lastReport?.ledger.shared,
      }));
      this.#options.onWarning(
        "failed to write to the repository, so this recovery can only be resumed from this host: " +
          `${asRelightError(error).message}`,
      );
    }
  }

  async #write(ledger: Ledger, hasEnded: boolean): Promise<void> {
    const { repository } = this.#options;
    // Fail at the first report. A refused attachment would stop the recovery, because it leaves stale work behind.
    await repository.keyRing.admitMessages();
    const olderReports = await this.#reports.list();
    const newest = olderReports.at(-1)?.ledger.shared;
    const isFenced = newest && newest.id !== this.#lastReport?.ledger.shared.id && !this.#sentIds.has(newest.id);
    if (isFenced) {
      throw new RelightError("LOCKED", "another host has taken over the recovery of this cluster", {
        hint: "Wait for the recovery on the other host to finish. If it is no longer running, rerun this command.",
      });
    }
    const shared: SharedMark = {
      repository: repository.config.id,
      revision: (newest?.revision ?? 0) + 1,
      id: randomUUID(),
      pending: pendingStreams(ledger),
    };
    const report = { ledger: { ...ledger, shared }, hasEnded, backups: await this.#attach(ledger) };
    // Write ahead which work is shared. If this host crashes right after the report, its next run must know that
    // another host may have finished that work.
    await changeLedgerFile(this.#options.ledger, (current) => {
      const pending = [...new Set([...(current.shared?.pending ?? []), ...shared.pending])];
      return { ...current, shared: { ...shared, id: current.shared?.id ?? "", pending } };
    });
    this.#sentIds.add(shared.id);
    await writeReport(repository, recoveryKind, report);
    this.#lastReport = report;
    await changeLedgerFile(this.#options.ledger, (current) => ({ ...current, shared }));
    // Best effort: the next report deletes what stays.
    await this.#deleteSuperseded(olderReports, report).catch(() => {});
  }

  /** Stores the backups that exist only on this host, such as that of the messages in a stub. */
  async #attach(ledger: Ledger): Promise<RecoveryReport["backups"]> {
    const { repository, newBackups } = this.#options;
    const localDirectories = [newBackups, recoveryPlaces(this.#options.ledger).newBackups].map((path) => resolve(path));
    const backups: Record<string, Attachment> = {};
    for (const path of backupsOf(ledger).filter((backup) => localDirectories.includes(dirname(resolve(backup))))) {
      const stored = this.#lastReport?.backups[basename(path)];
      if (stored || existsSync(path)) backups[basename(path)] = stored ?? (await writeAttachment(repository, path));
    }
    return backups;
  }

  async #deleteSuperseded(reports: readonly FoundReport[], kept: RecoveryReport): Promise<void> {
    const needed = new Set(objectsOf(kept));
    for (const report of reports) {
      const names = [...objectsOf(report).filter((name) => !needed.has(name)), report.name];
      // The report goes last, and only if its attachments are gone, because nothing else refers to them.
      for (const name of names) if (!(await tryDelete(this.#options.repository.store, name))) break;
    }
  }
}

/** The directories that pending restores need. */
const backupsOf = ({ streams }: Ledger): readonly string[] =>
  streams.flatMap(({ owed }) => (owed ? [owed, ...(owed.meanwhile ?? [])].map(({ backup }) => backup) : []));

const objectsOf = ({ backups }: RecoveryReport): readonly string[] =>
  Object.values(backups).flatMap((files) => files.flatMap(({ objects }) => objects));

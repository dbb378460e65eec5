import { basename, join } from "node:path";
import { isRelightError } from "../../errors.ts";
import type { Attachment } from "../../repository/reports/attachments.ts";
import { listReports, readReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { isWithheld } from "../../repository/store/store.ts";
import { currentDate } from "../../system/context.ts";
import type { Ledger, LedgerStream, SharedMark } from "../state/ledger.ts";
import { withSharedWork } from "../state/pending-work.ts";
import { recoveryPlaces } from "./find-ledger-path.ts";
import { changeLedgerFile, readLedgerFile } from "./ledger-file.ts";

export const recoveryKind = "cluster-recovery";

/** What a recovery has done and still has to do, for the host that continues it. */
export interface RecoveryReport {
  /** Its `shared` says which report this is. */
  readonly ledger: Ledger & { readonly shared: SharedMark };
  /** False if the run was still at work. */
  readonly hasEnded: boolean;
  /** Backups that the recovery made and still needs, by the name of their directory. */
  readonly backups: Readonly<Record<string, Attachment>>;
}

export interface FoundReport extends RecoveryReport {
  /** The object's name. */
  readonly name: string;
}

/** Reads the reports of one cluster's recoveries, each of them once. */
export class RecoveryReports {
  readonly #repository: Repository;
  readonly #cluster: string;
  readonly #cache = new Map<string, RecoveryReport>();
  /** Names of the reports that cannot be read. */
  readonly damaged = new Set<string>();

  constructor(repository: Repository, cluster: string) {
    this.#repository = repository;
    this.#cluster = cluster;
  }

  /** Oldest first, by their revision. Throws the store's errors. */
  async list(): Promise<readonly FoundReport[]> {
    const reports: FoundReport[] = [];
    for (const { name } of await listReports(this.#repository, recoveryKind)) {
      const report = this.#cache.get(name) ?? (await this.#readIntact(name));
      if (report?.ledger.servers.some(({ cluster }) => cluster === this.#cluster)) reports.push({ ...report, name });
    }
    return reports.sort((a, b) => a.ledger.shared.revision - b.ledger.shared.revision);
  }

  async #readIntact(name: string): Promise<RecoveryReport | undefined> {
    try {
      const report = (await readReport(this.#repository, { name })) as RecoveryReport;
      this.#cache.set(name, report);
      return report;
    } catch (error) {
      if (isRelightError(error, "REPOSITORY_DAMAGED") || isWithheld(error)) this.damaged.add(name);
      else if (!isRelightError(error, "OBJECT_MISSING")) throw error;
      return undefined;
    }
  }
}

/**
 * Adds the newest report to a ledger's file, unless the ledger is based on it. Returns that report. Throws the errors
 * of the store and of `changeLedgerFile`.
 */
export async function takeOverRecovery(path: string, reports: RecoveryReports): Promise<RecoveryReport | undefined> {
  const baseReportId = (await readLedgerFile(path))?.shared?.id;
  const report = (await reports.list()).at(-1);
  if (report === undefined || report.ledger.shared.id === baseReportId) return report;
  const { shared, streams } = report.ledger;
  const remote = { ...report.ledger, streams: streams.map((stream) => onThisHost(stream, report, path)) };
  const isOpen = !report.hasEnded || shared.pending.length > 0;
  await changeLedgerFile(path, (current) => {
    // A run on this host has written a later report meanwhile.
    if (current.shared?.id !== baseReportId) return current;
    // Another repository knows nothing of the work that was shared in this one.
    const local = current.shared?.repository === shared.repository ? current : { ...current, shared: undefined };
    return { ...withSharedWork(local, remote, { isOpen }), shared };
  });
  return report;
}

/** Adapts another host's ledger entry to the directories and the clock of this host. */
function onThisHost(stream: LedgerStream, { backups }: RecoveryReport, ledger: string): LedgerStream {
  const toLocalPath = (path: string): string =>
    Object.hasOwn(backups, basename(path)) ? join(recoveryPlaces(ledger).newBackups, basename(path)) : path;
  const { owed, restoringAt } = stream;
  const now = currentDate().toISOString();
  return {
    ...stream,
    // Clock skew: the planner would wait for a time in the future.
    restoringAt: restoringAt !== null && restoringAt > now ? now : restoringAt,
    owed: owed
      ? {
          ...owed,
          backup: toLocalPath(owed.backup),
          meanwhile: (owed.meanwhile ?? []).map((saved) => ({ ...saved, backup: toLocalPath(saved.backup) })),
        }
      : null,
  };
}

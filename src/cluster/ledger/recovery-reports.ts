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
  readonly #read = new Map<string, RecoveryReport>();
  /** Names of the reports that cannot be read. */
  readonly damaged = new Set<string>();

  constructor(repository: Repository, cluster: string) {
    this.#repository = repository;
    this.#cluster = cluster;
  }

  /** Oldest first, by their revision. Throws the store's errors. */
  async list(): Promise<readonly FoundReport[]> {
    const found: FoundReport[] = [];
    for (const { name } of await listReports(this.#repository, recoveryKind)) {
      const report = this.#read.get(name) ?? (await this.#readIntact(name));
      if (report?.ledger.servers.some(({ cluster }) => cluster === this.#cluster)) found.push({ ...report, name });
    }
    return found.sort((a, b) => a.ledger.shared.revision - b.ledger.shared.revision);
  }

  async #readIntact(name: string): Promise<RecoveryReport | undefined> {
    try {
      const report = (await readReport(this.#repository, { name })) as RecoveryReport;
      this.#read.set(name, report);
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
  const basis = (await readLedgerFile(path))?.shared?.id;
  const report = (await reports.list()).at(-1);
  if (report === undefined || report.ledger.shared.id === basis) return report;
  const { shared, streams } = report.ledger;
  const other = { ...report.ledger, streams: streams.map((one) => onThisHost(one, report, path)) };
  const isOpen = !report.hasEnded || shared.pending.length > 0;
  await changeLedgerFile(path, (known) => {
    // A run on this host has written a later report meanwhile.
    if (known.shared?.id !== basis) return known;
    // Another repository knows nothing of the work that was shared in this one.
    const own = known.shared?.repository === shared.repository ? known : { ...known, shared: undefined };
    return { ...withSharedWork(own, other, { isOpen }), shared };
  });
  return report;
}

/** An entry with the directories and the clock of this host. */
function onThisHost(stream: LedgerStream, { backups }: RecoveryReport, ledger: string): LedgerStream {
  const here = (path: string): string =>
    Object.hasOwn(backups, basename(path)) ? join(recoveryPlaces(ledger).newBackups, basename(path)) : path;
  const { owed, restoringAt } = stream;
  const now = currentDate().toISOString();
  return {
    ...stream,
    // A time in the future would be waited for.
    restoringAt: restoringAt !== null && restoringAt > now ? now : restoringAt,
    owed: owed
      ? {
          ...owed,
          backup: here(owed.backup),
          meanwhile: (owed.meanwhile ?? []).map((one) => ({ ...one, backup: here(one.backup) })),
        }
      : null,
  };
}

import { HistoryReader } from "../../../maintenance/history/read-history.ts";
import type { Failure } from "../../../maintenance/overview/alarm.ts";
import type { WorkFailures } from "../../../maintenance/overview/facts.ts";
import { listReports, type ReportName, readIntactReport } from "../../../repository/reports/reports.ts";
import type { Repository } from "../../../repository/repository.ts";
import { isUnreadable, readableSnapshots } from "../../../repository/snapshots/latest-entries.ts";
import { isFromRelease } from "../../../repository/snapshots/snapshot.ts";
import { readAhead } from "../../../system/in-parallel.ts";
import {
  type ActivityKind,
  activityKindsOf,
  backupOutcome,
  entryKindsOf,
  entryOutcome,
  findReportType,
  type Outcome,
  unreadableOutcome,
} from "./outcomes.ts";

export interface ActivityRow extends Outcome {
  /** Of the snapshot or the report. */
  readonly id: string;
  readonly kind: ActivityKind;
  /** When the run ended, or the entry of the audit log began; RFC 3339. */
  readonly at: string;
}

export interface ActivityDocument {
  /** Newest first. */
  readonly rows: readonly ActivityRow[];
  /** Pass it as `before` for older rows; null: there are none. */
  readonly next: string | null;
  /** The agent's jobs whose last attempt failed. Such an attempt often leaves no record. */
  readonly failing: readonly (Failure & { readonly kind: ActivityKind })[];
}

export interface ActivityQuery {
  readonly kind?: ActivityKind | undefined;
  readonly before?: string | undefined;
}

/** A row whose record has not been read yet. */
interface Entry extends Pick<ActivityRow, "id" | "kind" | "at"> {
  /** Undefined if the record is unreadable, and null if it needs no row. */
  readonly read: () => Promise<Outcome | null | undefined>;
  /** An operation ends, and the cause of an accident becomes known. */
  readonly mayChange?: boolean;
}

const pageSize = 50;
const maxCachedOutcomes = 20 * pageSize;
const concurrency = 8;
const agentJobs = ["backup", "verification", "drill", "retention", "copy"] as const;

/** The id breaks ties, so that paging neither skips nor repeats runs that ended in the same millisecond. */
const sortKey = ({ at, id }: Entry): string => `${at}_${id}`;

/** Lists the audit log among the past runs. Snapshots and reports are immutable, so their outcomes are cached. */
export class ActivityLog {
  readonly #repository: Repository;
  #outcomes = new Map<string, Outcome | null>();
  readonly #history: HistoryReader;

  constructor(repository: Repository) {
    this.#repository = repository;
    this.#history = new HistoryReader(repository);
  }

  /** Throws the store's errors. */
  async list({ kind, before }: ActivityQuery, failures: WorkFailures = {}): Promise<ActivityDocument> {
    const isWanted = (candidate: ActivityKind): boolean => kind === undefined || candidate === kind;
    const reports = await listReports(this.#repository);
    const newestFirst = (candidates: readonly Entry[]): readonly Entry[] =>
      candidates
        .filter((entry) => before === undefined || sortKey(entry) < before)
        .sort((a, b) => (sortKey(a) < sortKey(b) ? 1 : -1));
    const runs = newestFirst([
      ...(isWanted("backup") ? await this.#backupEntries() : []),
      ...this.#reportEntries(reports).filter((entry) => isWanted(entry.kind)),
    ]);
    // The runs alone may fill the page, and then nothing older has to be read.
    const entries = newestFirst([...runs, ...(await this.#historyEntries(kind, runs[pageSize]?.at))]);
    const page = entries.slice(0, pageSize);
    const rows = await Array.fromAsync(readAhead(page, concurrency, (entry) => this.#readRow(entry)));
    this.#outcomes = new Map([...this.#outcomes].slice(-maxCachedOutcomes));
    const oldest = page.at(-1);
    return {
      rows: rows.flat(),
      next: oldest && entries.length > pageSize ? sortKey(oldest) : null,
      failing: agentJobs.filter(isWanted).flatMap((job) => (failures[job] ? { ...failures[job], kind: job } : [])),
    };
  }

  async #readRow({ id, kind, at, read, mayChange }: Entry): Promise<ActivityRow | []> {
    const outcome = this.#outcomes.has(id) ? this.#outcomes.get(id) : await read();
    if (outcome !== undefined && !mayChange) this.#outcomes.set(id, outcome);
    if (outcome === null) return [];
    return { id, kind, at, ...(outcome ?? unreadableOutcome) };
  }

  async #backupEntries(): Promise<readonly Entry[]> {
    return (await this.#repository.snapshots()).map((name) => ({
      id: name.id,
      kind: "backup",
      at: name.time.toISOString(),
      read: async () => {
        const [snapshot] = await Array.fromAsync(readableSnapshots(this.#repository, [name], undefined, isUnreadable));
        // The audit log has the row of a release.
        return snapshot && (isFromRelease(snapshot) ? null : backupOutcome(snapshot));
      },
    }));
  }

  #reportEntries(reports: readonly ReportName[]): readonly Entry[] {
    return reports.flatMap((report) => {
      const type = findReportType(report.kind);
      if (!type) return [];
      const read = async (): Promise<Outcome | undefined> => {
        const content = await readIntactReport<object>(this.#repository, report);
        return content && type.describe(content as never);
      };
      return { id: report.id, kind: type.kind, at: report.time.toISOString(), read };
    });
  }

  async #historyEntries(kind: ActivityKind | undefined, since: string | undefined): Promise<readonly Entry[]> {
    const period = { since: since === undefined ? undefined : new Date(since) };
    const { entries } = await this.#history.read(period, entryKindsOf(kind));
    return entries.flatMap((entry) => {
      const kinds = activityKindsOf(entry);
      const [shownAs] = kinds;
      if (shownAs === undefined || (kind && !kinds.includes(kind))) return [];
      return { id: entry.id, kind: shownAs, at: entry.at, read: async () => entryOutcome(entry), mayChange: true };
    });
  }
}

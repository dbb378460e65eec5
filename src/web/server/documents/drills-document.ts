import type { PastDrillReport } from "../../../drill/restore/sign-report.ts";
import { partialText } from "../../../maintenance/overview/partial-drills.ts";
import {
  type RestoreDrillReport,
  restoreDrill,
  storedVerdict,
} from "../../../maintenance/overview/restore-drill-report.ts";
import { isOldBackup, oldestTestedBackup, testedBackupText } from "../../../maintenance/overview/tested-backups.ts";
import { listReports, type ReportName, readIntactReport } from "../../../repository/reports/reports.ts";
import type { Repository } from "../../../repository/repository.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";
import type { DrillDocument, DrillRow } from "../api.ts";

/** Pure. */
export function drillRow({ id, at, report }: PastDrillReport): DrillRow {
  const { streams, seconds } = report;
  const backup = oldestTestedBackup(report, new Date(at));
  const messages = streams.reduce((sum, one) => sum + one.messages, 0);
  return {
    id,
    at,
    passed: storedVerdict(report),
    messages,
    streams: streams.length,
    totalMs: seconds.total * 1_000,
    partial: partialText(streams),
    ...(backup && { backup: { text: testedBackupText(backup), isOld: isOldBackup(backup) } }),
  };
}

const phases = {
  start: "Start nats-server",
  read: "Verify the messages not restored",
  restore: "Restore",
  restart: "Kill and restart the server",
  compare: "Compare every message and consumer",
} as const;

/** Pure. */
export function drillDocument(drill: PastDrillReport): Omit<DrillDocument, "signature"> {
  const { serverVersion, streams, site, seconds } = drill.report;
  return {
    ...drillRow(drill),
    serverVersion,
    site,
    phases: Object.entries(phases).flatMap(([phase, name]) => {
      const taken = seconds[phase as keyof typeof phases];
      return taken === undefined ? [] : { name, ms: taken * 1_000 };
    }),
    results: streams.map(({ differences, notes, messages, ...stream }) => ({
      stream: keyOf(stream),
      messages,
      passed: differences.length === 0,
      text: [...differences, ...notes].join("; ") || "identical",
    })),
  };
}

/** Older ones are not shown. */
const maxDrills = 200;

/** The last drills of a repository. Each report is read once. */
export class PastDrills {
  readonly #repository: Repository;
  #known = new Map<string, PastDrillReport>();

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Newest first. Throws what the repository throws. */
  async list(): Promise<readonly PastDrillReport[]> {
    const reports = (await listReports(this.#repository, restoreDrill)).slice(-maxDrills).reverse();
    const drills = (await Promise.all(reports.map((name) => this.#read(name)))).filter((one) => one !== undefined);
    this.#known = new Map(drills.map((drill) => [drill.id, drill]));
    return drills;
  }

  /** Also finds a drill that is too old for the list, so that the link to its report keeps working. */
  async find(id: string): Promise<PastDrillReport | undefined> {
    const name = (await listReports(this.#repository, restoreDrill)).find((one) => one.id === id);
    return name && (await this.#read(name));
  }

  async #read(name: ReportName): Promise<PastDrillReport | undefined> {
    const { id, time } = name;
    const report = this.#known.get(id)?.report ?? (await readIntactReport<RestoreDrillReport>(this.#repository, name));
    return report && { id, at: time.toISOString(), report };
  }
}

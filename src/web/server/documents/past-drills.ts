import type { PastDrillReport } from "../../../drill/restore/sign-report.ts";
import { readIntactReport } from "../../../maintenance/overview/facts.ts";
import type { RestoreDrillReport } from "../../../maintenance/overview/restore-drill-report.ts";
import { restoreDrill } from "../../../maintenance/overview/restore-drill-report.ts";
import { listReports, type ReportName } from "../../../repository/reports.ts";
import type { Repository } from "../../../repository/repository.ts";

/** Older ones are not shown. */
const mostDrills = 200;

/** The last drills of a repository. Each report is read once. */
export class PastDrills {
  readonly #repository: Repository;
  #known = new Map<string, PastDrillReport>();

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Newest first. Throws what the repository throws. */
  async list(): Promise<readonly PastDrillReport[]> {
    const reports = (await listReports(this.#repository, restoreDrill)).slice(-mostDrills).reverse();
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

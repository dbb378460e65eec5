import { inParallel } from "../../../in-parallel.ts";
import type { RaisedAlarm } from "../../../maintenance/overview/alarm.ts";
import { type AgentReports, readIntactReport } from "../../../maintenance/overview/facts.ts";
import { listReports } from "../../../repository/reports.ts";
import type { Repository } from "../../../repository/repository.ts";

/** Timelines do not show the alarms of older reports. */
const mostReports = 500;

export interface PastAlarm extends RaisedAlarm {
  /** RFC 3339; undefined: the alarm is still open. */
  readonly endedAt?: string;
}

/** The alarms that have ended. Each report is read once. */
export class PastAlarms {
  readonly #repository: Repository;
  #known = new Map<string, readonly PastAlarm[]>();

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Throws what the repository throws. */
  async list(): Promise<readonly PastAlarm[]> {
    const reports = (await listReports(this.#repository, "alarms")).slice(-mostReports);
    const found = new Map<string, readonly PastAlarm[]>();
    await inParallel(reports, 16, async (report) => {
      const read = async (): Promise<readonly PastAlarm[]> => {
        const content = await readIntactReport<AgentReports["alarms"]>(this.#repository, report);
        return content?.ended.map((alarm) => ({ ...alarm, endedAt: report.time.toISOString() })) ?? [];
      };
      found.set(report.id, this.#known.get(report.id) ?? (await read()));
    });
    this.#known = found;
    return [...found.values()].flat();
  }
}

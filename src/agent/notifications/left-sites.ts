import type { RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { nextAlarms } from "../../maintenance/overview/alarm-life.ts";
import { reportOf } from "../../maintenance/overview/facts.ts";
import { type AlarmsReport, readStoredAlarms, type StoredAlarms } from "../../maintenance/overview/stored-alarms.ts";
import { isUnseen, type KnownSite } from "../../repository/known-site.ts";
import { LeaseObjects } from "../../repository/leases/lease-objects.ts";
import { listReports, readIntactReport } from "../../repository/reports/reports.ts";
import type { JobContext } from "../job-context.ts";
import { RepositoryView } from "../repository-view.ts";
import type { AlarmService } from "./alarm-service.ts";
import { foldChanges } from "./fold-alarms.ts";
import { alarmSender } from "./messages.ts";

const pollMs = 2_000;
const retryMs = 60_000;

/** Ends the alarms that this agent has sent for sites that it no longer serves, once their causes are gone. */
export class LeftSites {
  readonly #context: JobContext;
  readonly #serviceOf: (installation: string) => AlarmService;
  /** By the site's id. The removal of a site deletes its reports. */
  readonly #reports = new Map<string, AlarmsReport>();

  /** `serviceOf` sends under the name that receivers know those alarms by. */
  constructor(context: JobContext, serviceOf: (installation: string) => AlarmService) {
    this.#context = context;
    this.#serviceOf = serviceOf;
  }

  /** Ends with the signal, and never throws. */
  async run(): Promise<void> {
    const { view, clock, signal } = this.#context;
    const dueAt = new Map<string, number>();
    while (!signal.aborted) {
      for (const site of view.facts.standing?.others ?? []) {
        const key = `${site.id} ${site.version}`;
        if (signal.aborted || clock.monotonic() < (dueAt.get(key) ?? Number.NEGATIVE_INFINITY)) continue;
        // A store that fails has an alarm of its own.
        const isDone = await this.#resolve(site).catch(() => false);
        dueAt.set(key, isDone ? Number.POSITIVE_INFINITY : clock.monotonic() + retryMs);
      }
      await clock.sleep(pollMs, signal);
    }
  }

  /** Returns whether nothing was left to send. */
  async #resolve(site: KnownSite): Promise<boolean> {
    const { settings, origin, view } = this.#context;
    const repository = this.#context.repository.ofSite(site);
    const isRemoved = site.ended === "removed";
    const name = isRemoved ? undefined : (await listReports(repository, "alarms")).at(-1);
    const stored = name && (await readIntactReport<StoredAlarms>(repository, name));
    const report = stored ? readStoredAlarms(stored) : this.#reports.get(site.id);
    if (report?.sentBy?.agent !== alarmSender(settings)) return true;
    const { lasting, unsent = {}, sentBy } = report;
    this.#reports.set(site.id, report);
    if (lasting.length + Object.keys(unsent).length === 0) return true;
    if ((await new LeaseObjects(repository.store).lastHeld(view.now))?.isRunning) return false;

    const hasEnded = isRemoved ? () => true : await this.#evidenceAt(site, lasting);
    // Under one name, a receiver cannot tell the alarms of two sites apart.
    const here = sentBy.installation === origin.installation ? view.alarms : [];
    const isOver = (alarm: RaisedAlarm): boolean => hasEnded(alarm) && !here.some(({ id }) => id === alarm.id);
    const changes = nextAlarms(lasting, { at: view.now.toISOString(), found: [], isOver });
    if (changes.ended.length + Object.keys(unsent).length === 0) return false;
    const service = this.#serviceOf(sentBy.installation);
    service.takeOver(unsent);
    service.announce(foldChanges(changes));
    await service.settled();
    const next = { ...report, lasting: changes.lasting, ended: changes.ended, unsent: service.unsent };
    this.#reports.set(site.id, next);
    if (!isRemoved) await reportOf(repository, "alarms", next);
    return false;
  }

  async #evidenceAt(site: KnownSite, open: readonly RaisedAlarm[]): Promise<(alarm: RaisedAlarm) => boolean> {
    const { repository, view } = this.#context;
    // A placeholder for servers that were down is obsolete once they are backed up as another site.
    if (isUnseen(site)) return ({ since }) => view.facts.streams.some(({ takenAt }) => takenAt > since);
    const there = new RepositoryView(repository.ofSite(site), undefined, this.#context);
    await there.refresh();
    const { found, isOver } = there.observeAlarms(open);
    return (alarm) => !found.some(({ id }) => id === alarm.id) && isOver(alarm);
  }
}

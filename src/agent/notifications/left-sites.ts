import { nextAlarms } from "../../maintenance/overview/alarm-life.ts";
import { reportOf } from "../../maintenance/overview/facts.ts";
import type { KnownSite } from "../../repository/known-site.ts";
import { LeaseObjects } from "../../repository/leases/lease-objects.ts";
import type { JobContext } from "../job-context.ts";
import { RepositoryView } from "../repository-view.ts";
import type { AlarmService } from "./alarm-service.ts";
import { foldChanges } from "./fold-alarms.ts";
import { alarmSender } from "./messages.ts";

const pollMs = 2_000;
const retryMs = 30_000;

/**
 * Ends the alarms that this agent has sent for sites that it no longer serves, because no agent will start there again.
 * `serviceOf` sends under the name that receivers know those alarms by. Ends with the signal, and never throws.
 */
export async function resolveLeftSites(
  context: JobContext,
  serviceOf: (installation: string) => AlarmService,
): Promise<void> {
  const { view, clock, signal } = context;
  const dueAt = new Map<string, number>();
  while (!signal.aborted) {
    for (const site of view.facts.standing?.abandoned ?? []) {
      const key = `${site.id} ${site.version}`;
      if (clock.monotonic() < (dueAt.get(key) ?? Number.NEGATIVE_INFINITY)) continue;
      // A store that fails has an alarm of its own.
      const isDone = await resolveSite(context, site, serviceOf).catch(() => false);
      dueAt.set(key, isDone ? Number.POSITIVE_INFINITY : clock.monotonic() + retryMs);
    }
    await clock.sleep(pollMs, signal);
  }
}

/** Returns whether nothing is left to send. */
async function resolveSite(
  context: JobContext,
  site: KnownSite,
  serviceOf: (installation: string) => AlarmService,
): Promise<boolean> {
  const repository = context.repository.ofSite(site);
  const view = new RepositoryView(repository, undefined, context);
  await view.refresh();
  const report = view.facts.newest.alarms?.content;
  if (report?.sentBy?.agent !== alarmSender(context.settings)) return true;
  const { lasting, unsent = {} } = report;
  if (lasting.length + Object.keys(unsent).length === 0) return true;
  if ((await new LeaseObjects(repository.store).lastHeld(view.now))?.isRunning) return false;
  // A placeholder for servers that were down is obsolete once they are backed up as another site.
  const isPlaceholder = view.facts.standing?.retired === undefined;
  const isReplaced = context.view.facts.streams.some(({ takenAt }) => lasting.every(({ since }) => takenAt > since));
  if (isPlaceholder && !isReplaced) return false;
  const { at, found } = view.observeAlarms(lasting);
  const changes = nextAlarms(lasting, {
    at,
    found: isPlaceholder ? [] : found,
    isOver: () => true,
    mustWait: () => true,
  });
  if (changes.ended.length + Object.keys(unsent).length === 0) return false;
  const service = serviceOf(report.sentBy.installation);
  service.takeOver(unsent);
  service.announce(foldChanges(changes));
  await service.settled();
  await reportOf(repository, "alarms", {
    ...report,
    lasting: changes.lasting,
    ended: changes.ended,
    unsent: service.unsent,
  });
  return false;
}

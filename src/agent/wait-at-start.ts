import type { RelightError } from "../errors.ts";
import type { PreparedPage } from "./agent-host.ts";
import type { AgentSettings } from "./configuration/settings.ts";
import { waitingMetrics } from "./http/metrics.ts";
import type { ProcessMetrics } from "./http/process-metrics.ts";
import { serveStatus } from "./http/status-server.ts";
import type { Report } from "./job-context.ts";
import type { StartAlarm } from "./notifications/start-alarm.ts";

interface Start {
  readonly listen: AgentSettings["listen"];
  readonly page: PreparedPage;
  readonly report: Report;
  readonly processMetrics: ProcessMetrics;
  /** Called once the agent listens. */
  readonly alarmAt: (port: number) => StartAlarm;
}

/**
 * Waits until the faults end. An agent that ended instead would be restarted for ever, without a page or an alarm.
 * Returns the port that it has used meanwhile, or undefined if it did not wait. Throws USAGE if the port is taken.
 */
export async function waitAtStart(faults: AsyncGenerator<RelightError>, start: Start): Promise<number | undefined> {
  const { listen, page, report, alarmAt } = start;
  const first = await faults.next();
  if (first.done) return undefined;
  let fault: RelightError = first.value;
  using waiting = page.openWaiting(
    () => fault,
    (text, kind = "warning") => report(kind, text),
  );
  await using server = await serveStatus(listen, {
    tls: page.tls,
    others: waiting.handle,
    metrics: () => waitingMetrics(start.processMetrics),
    health: () => ({ fault: undefined, troubles: [] }),
    readiness: () => "cannot read the repository",
  });
  const alarm = alarmAt(server.port);
  const tell = (): void =>
    report("trouble", `waiting for the repository to become available: ${fault.message}`, fault.hint);
  tell();
  for await (const next of faults) {
    const isNew = next.message !== fault.message;
    fault = next;
    if (isNew) tell();
    alarm.see(fault);
  }
  return server.port;
}

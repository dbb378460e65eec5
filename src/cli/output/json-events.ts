import type { StreamBackupEvent } from "../../backup/stream/backup-events.ts";
import type { StreamRestoreEvent } from "../../restore/plan/restore-plan.ts";
import type { EventJson } from "../../results/documents.ts";
import type { ShownRestoreEvent } from "../../results/restore-plan-json.ts";
import { restorePlanJson } from "../../results/restore-plan-json.ts";
import type { Clock } from "../../system/clock.ts";
import { systemClock } from "../../system/clock.ts";
import { printJson } from "./print-text.ts";

const progressEveryMs = 1_000;

type Event = StreamBackupEvent | StreamRestoreEvent;

/** Prints events as JSON lines. Those of the kinds in `frequent` are printed once a second. */
export function jsonEvents(frequent: readonly string[], clock: Clock = systemClock): (event: Event) => void {
  let last = { kind: "", at: 0 };
  return (event) => {
    const { kind, ...content } = event.kind === "planned" ? { ...event, plan: restorePlanJson(event.plan) } : event;
    if (frequent.includes(kind)) {
      if (kind === last.kind && clock.monotonic() - last.at < progressEveryMs) return;
      last = { kind, at: clock.monotonic() };
    }
    printJson({ type: kind, ...content } as EventJson<StreamBackupEvent | ShownRestoreEvent>);
  };
}

import type { RaisedAlarm } from "../../../src/maintenance/overview/alarm.ts";
import type { HookServer } from "../hook-server.ts";

interface Told {
  readonly began: readonly RaisedAlarm[];
  readonly ended: readonly RaisedAlarm[];
}

/** What agents told a webhook. */
export class AlarmLog {
  readonly #hooks: HookServer;

  constructor(hooks: HookServer) {
    this.#hooks = hooks;
  }

  get #told(): readonly Told[] {
    return this.#hooks.calls.map(({ body }) => JSON.parse(body) as Told);
  }

  /** Oldest first. An agent that takes over may tell one again. */
  get began(): readonly RaisedAlarm[] {
    return this.#told.flatMap(({ began }) => began);
  }

  /** Those whose end nobody told yet. Alarms about losses last until a release, and are left out. */
  get open(): readonly RaisedAlarm[] {
    const open = new Map<string, RaisedAlarm>();
    for (const { began, ended } of this.#told) {
      for (const alarm of began) if (alarm.kind !== "history" && alarm.until === null) open.set(alarm.id, alarm);
      for (const { id } of ended) open.delete(id);
    }
    return [...open.values()];
  }
}

import assert from "node:assert/strict";
import type { Site } from "./site.ts";
import { bucket, type Workload } from "./workload.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

/** What differs between two runs of the same history. */
export interface Operator {
  /** Makes a regular backup. `purged`: the stream whose loss it must report. `departed`: tenants deleted since the last one. */
  backUp(changes: { readonly purged?: string | undefined; readonly departed?: readonly string[] }): Promise<void>;
  undo(stream: string, change?: Parameters<Site["undo"]>[1]): Promise<void>;
  holdLastSnapshot(): Promise<void>;
  /** `day`: counted from 1. */
  retain(day: number): Promise<void>;
}

/** When each incident happens, as a share of the days. */
const incidents = [
  [0.15, "wrong key"],
  [0.4, "purged ledger"],
  [0.5, "manual hold"],
  [0.6, "purged log"],
  [0.96, "wrong key"],
] as const;

/**
 * Three quarters of the days lie before a New Year, so that a yearly backup outlives the daily ones. All lie in the past,
 * so that the server, whose clock is real, dates a wrong value after the backup that an undo goes back to. In ms.
 */
export function firstDay(days: number): number {
  const newYear = Date.UTC(new Date().getUTCFullYear() - 1 - Math.floor(days / 365), 0, 1);
  return newYear - Math.floor(0.75 * days) * dayMs;
}

/** Plays the days: backups at 06:00 and 18:00, incidents before noon, and retention in the following night. */
export async function playDays(site: Site, workload: Workload, operator: Operator, days: number): Promise<void> {
  await workload.start();
  for (let day = 0; day < days; day++) {
    const advanceTo = (hour: number): void => site.advanceTo(firstDay(days) + day * dayMs + hour * hourMs);
    const departed = await workload.changeTenants(day);
    await workload.publish();
    advanceTo(6);
    await operator.backUp({ departed });
    for (const [, incident] of incidents.filter(([share]) => Math.floor(share * days) === day))
      await playIncident(incident, { site, workload, operator, advanceTo });
    await workload.publish();
    advanceTo(18);
    await operator.backUp({});
    // Each run begins a little over a day after the last one, so the grace period of that run has always passed.
    advanceTo(26 + (3 * day) / days);
    await operator.retain(day + 1);
  }
}

interface Scene {
  readonly site: Site;
  readonly workload: Workload;
  readonly operator: Operator;
  readonly advanceTo: (hour: number) => void;
}

async function playIncident(incident: (typeof incidents)[number][1], scene: Scene): Promise<void> {
  const { site, workload, operator, advanceTo } = scene;
  if (incident === "manual hold") return await operator.holdLastSnapshot();
  advanceTo(11);
  if (incident === "wrong key") {
    const { repository } = site;
    const { streams } = await repository.readSnapshot((await repository.snapshots()).at(-1) ?? assert.fail());
    const at = new Date(streams.find(({ stream }) => stream === bucket)?.takenAt ?? "");
    return await operator.undo(bucket, { keys: [await workload.overwriteKey()], at });
  }
  const purged = incident === "purged ledger" ? "LEDGER" : "LOGS_APP";
  await workload.purge(purged);
  await workload.publish();
  await operator.backUp({ purged });
  advanceTo(12);
  await operator.undo(purged);
}

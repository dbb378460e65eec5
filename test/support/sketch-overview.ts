// The facts of a repository with the account APP, for tests of its overview and its alarms.
import type { Alarm, AlarmChanges, RaisedAlarm } from "../../src/maintenance/overview/alarm.ts";
import { nextAlarms } from "../../src/maintenance/overview/alarm-life.ts";
import { noFacts, type RepositoryFacts, type StreamDrills } from "../../src/maintenance/overview/facts.ts";
import type { Targets } from "../../src/repository/reports/targets.ts";
import type { StreamEntry } from "../../src/repository/snapshots/snapshot.ts";
import { sketchEntry } from "./sketch-backup.ts";

export const minute = 60_000;
export const now = new Date("2026-12-18T12:00:00.000Z");
export const ago = (minutes: number, ms = 0): string => new Date(now.getTime() - minutes * minute - ms).toISOString();

export const targets: Targets = {
  accounts: [{ label: "context app", name: "APP" }],
  streams: null,
  exclude: [],
  loseAtMostMs: 20 * minute,
  backWithinMs: 10 * minute,
  exceptions: [
    { match: "VITAL", loseAtMostMs: 5 * minute, backWithinMs: null },
    { match: "LAX", loseAtMostMs: 60 * minute, backWithinMs: null },
  ],
  verifiedWithinMs: null,
  provenWithinMs: null,
};

export const backedUp = (stream: string, takenAt = ago(1), more: Partial<StreamEntry> = {}): StreamEntry =>
  sketchEntry({ stream, takenAt, ...more });

/** The agent has stored its targets 100 minutes ago. */
export const sketchFacts = (
  streams: readonly StreamEntry[],
  { newest, ...more }: Partial<RepositoryFacts> = {},
  own: Partial<Targets> = {},
): RepositoryFacts => ({
  ...noFacts,
  streams,
  newest: { targets: { at: ago(100), content: { ...targets, ...own } }, ...newest },
  ...more,
});

export const byStream = <Value>(values: Readonly<Record<string, Value>>): ReadonlyMap<string, Value> =>
  new Map(Object.entries(values).map(([stream, value]) => [`APP/${stream}`, value]));

export function proven(restoreMs: number, more: Partial<StreamDrills["proven"]> = {}): StreamDrills {
  const proof = { at: ago(30), messages: 100, restoreMs, ...more };
  return { lastAt: proof.at, hasFailed: false, proven: proof };
}

/** One step of the alarms' state machine, with evidence for the end of every alarm that is not `found`. */
export const stepAlarms = (open: readonly RaisedAlarm[], found: readonly Alarm[], at: string): AlarmChanges =>
  nextAlarms(open, { at, found, isOver: () => true });

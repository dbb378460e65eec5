import type { RaisedAlarm } from "../../../src/maintenance/overview/alarm.ts";

/** A backup, as the store had it. Times are in ms. */
export interface SeenBackup {
  readonly visibleAt: number;
  /** What it has of each stream is from then. */
  readonly takenAt: ReadonlyMap<string, number>;
}

export interface Truth {
  readonly backups: readonly SeenBackup[];
  readonly loseAtMostMs: number;
  /** When nobody could read the store. */
  readonly outages: readonly { readonly from: number; readonly to: number }[];
  /** When streams were replaced by new ones, or purged by accident. */
  readonly replaced: readonly { readonly stream: string; readonly at: number }[];
}

/** An agent may have read the repository so long before it raised an alarm. */
const readingMs = 5_000;

/** Alarms that were not true when they were raised. Pure. */
export function falseAlarms(
  alarms: readonly RaisedAlarm[],
  { backups, loseAtMostMs, outages, replaced }: Truth,
): readonly RaisedAlarm[] {
  return alarms.filter(({ kind, stream, since }) => {
    const at = Date.parse(since);
    if (kind === "history") return !replaced.some((one) => one.stream === stream && one.at <= at);
    if (kind !== "no-backup" && kind !== "stream-not-backed-up") return true;
    const outage = outages.findLast(({ from, to }) => from <= at && at <= to + readingMs);
    const known = backups.filter(({ visibleAt }) => visibleAt <= (outage?.from ?? at) - readingMs);
    const times = known.flatMap(({ takenAt }) => {
      return [...takenAt].flatMap(([name, time]) => (stream === null || stream === name ? time : []));
    });
    // An alarm is dated to the very moment at which the target was missed.
    return at - Math.max(...times) < loseAtMostMs;
  });
}

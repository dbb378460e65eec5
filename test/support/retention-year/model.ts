// Says which backups must exist, from the rules in the manual. It shares no code with Relight.

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const safetyHoldMs = 30 * dayMs;

export interface ModelSnapshot {
  readonly id: string;
  /** In ms. */
  readonly time: number;
  /** The streams that existed then. */
  readonly streams: readonly string[];
  /** Set if it is the safety snapshot of an undo: the stream that was changed. */
  readonly undone?: string | undefined;
  readonly isHeldManually?: boolean | undefined;
}

interface Rules {
  readonly withinMs?: number;
  readonly days?: number;
  readonly years?: number;
}

/** The configuration in `simulation.ts`, read by hand. */
function rulesOf(stream: string): Rules {
  if (stream.startsWith("LOGS_")) return { withinMs: 7 * dayMs };
  if (stream === "LEDGER") return { days: 90, years: 7 };
  return { withinMs: 48 * hourMs, days: 30 };
}

/** The last snapshot of each of the last `count` periods. A period is the start of an ISO date. */
function lastOfPeriods(history: readonly ModelSnapshot[], dateLength: number, count = 0): readonly ModelSnapshot[] {
  const lastOfEach = new Map(
    history.map((snapshot) => [new Date(snapshot.time).toISOString().slice(0, dateLength), snapshot]),
  );
  return count === 0 ? [] : [...lastOfEach.values()].slice(-count);
}

export const backupName = (snapshot: string, stream: string): string => `${snapshot} ${stream}`;

/**
 * The {@link backupName}s that retention must keep at the time `now`. All others must be gone.
 *
 * `history`: every snapshot that was ever made, oldest first.
 */
export function requiredBackups(history: readonly ModelSnapshot[], now: number): ReadonlySet<string> {
  const required = new Set<string>();
  const existing = new Set(history.at(-1)?.streams);
  for (const stream of new Set(history.flatMap(({ streams }) => streams))) {
    const { withinMs = -1, days, years } = rulesOf(stream);
    const isHeld = ({ isHeldManually, undone, time }: ModelSnapshot): boolean =>
      isHeldManually === true || (undone === stream && now - time < safetyHoldMs);
    const lastBackup = history.findLast(({ streams }) => streams.includes(stream)) as ModelSnapshot;
    const isInKeptDay = ({ time }: ModelSnapshot): boolean =>
      lastOfPeriods(history, "2030-01-31".length, days).some(
        (kept) => Math.floor(kept.time / dayMs) === Math.floor(time / dayMs),
      );
    const kept = [
      ...history.filter(({ time }) => now - time <= withinMs),
      ...lastOfPeriods(history, "2030-01-31".length, days),
      ...lastOfPeriods(history, "2030".length, years),
      ...history.filter(isHeld),
      // The last backup of a deleted tenant is its backup of that day.
      ...(existing.has(stream) || isInKeptDay(lastBackup) ? [lastBackup] : []),
    ];
    for (const { id, streams } of kept) if (streams.includes(stream)) required.add(backupName(id, stream));
  }
  return required;
}

import { RelightError } from "../../errors.ts";

/** A reading of a remote clock, with the local time before and after the request. */
export interface ClockReading {
  /** Whose clock it is: "the server". */
  readonly of: string;
  readonly time: number;
  readonly before: number;
  readonly after: number;
}

/** The tolerance allows for stores that report only whole seconds. */
const toleranceMs = 2_000;

export async function readClock(of: string, read: () => Promise<Date>): Promise<ClockReading> {
  const before = Date.now();
  const time = (await read()).getTime();
  return { of, time, before, after: Date.now() };
}

/** Throws CLOCKS_DIFFER. Pure. */
export function compareClocks(readings: readonly ClockReading[]): void {
  const wrong = readings
    .map((one) => ({ of: one.of, ms: aheadMs(one) }))
    .filter(({ ms }) => Math.abs(ms) > toleranceMs);
  if (wrong.length === 0) return;
  const text = wrong.map(
    ({ of, ms }) => `${of} is ${Math.round(Math.abs(ms) / 1_000)} s ${ms > 0 ? "ahead" : "behind"}`,
  );
  throw new RelightError("CLOCKS_DIFFER", `compared with this computer's clock, ${text.join(", and ")}`, {
    context: { ahead_ms: Object.fromEntries(wrong.map(({ of, ms }) => [of, ms])) },
  });
}

/** Returns a lower bound, because the answer may have been slow. */
function aheadMs({ time, before, after }: ClockReading): number {
  return time > after ? time - after : Math.min(0, time - before);
}

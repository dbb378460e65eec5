import { RelightError } from "../../errors.ts";
import { aheadMs } from "../../jetstream/server-times.ts";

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

/** Throws CLOCKS_DIFFER. Pure. */
export function compareClocks(readings: readonly ClockReading[]): void {
  const wrong = readings
    .map((one) => ({ of: one.of, ms: aheadMs(one.time, one.before, one.after) }))
    .filter(({ ms }) => Math.abs(ms) > toleranceMs);
  if (wrong.length === 0) return;
  const text = wrong.map(
    ({ of, ms }) => `${of} is ${Math.round(Math.abs(ms) / 1_000)} s ${ms > 0 ? "ahead" : "behind"}`,
  );
  throw new RelightError("CLOCKS_DIFFER", `clock skew relative to this host: ${text.join(", and ")}`, {
    // The keys are released.
    context: { ahead_ms: Object.fromEntries(wrong.map(({ of, ms }) => [`that of ${of}`, ms])) },
  });
}

/** Clocks of different hosts may differ by this much before one of them counts as wrong. */
const clockToleranceMs = 60_000;

/** Whether a time is so far after `now` that a wrong clock must have given one of them. */
export const isInFuture = (time: Date | string, now: Date | number): boolean =>
  new Date(time).getTime() > Number(now) + clockToleranceMs;

/** The age of something, in ms. A time in the future proves nothing recent, so it counts as infinitely old. */
export const ageOf = (time: Date | string, now: Date | number): number =>
  isInFuture(time, now) ? Number.POSITIVE_INFINITY : Number(now) - new Date(time).getTime();

/** Parses a time such as "2026-12-18T03:10:00Z". Returns undefined for other text, including snapshot ids. */
export function timeIn(text: string): Date | undefined {
  const time = new Date(text);
  return /^\d{4}-\d\d-\d\d/.test(text) && !Number.isNaN(time.getTime()) ? time : undefined;
}

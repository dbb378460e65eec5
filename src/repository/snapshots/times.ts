import { beginsWithDate, tryParseMoment } from "../../time/moment.ts";

/** Clocks of different hosts may differ by this much before one of them counts as wrong. */
const clockToleranceMs = 60_000;

/** Whether a time is so far after `now` that a wrong clock must have given one of them. */
export const isInFuture = (time: Date | string, now: Date | number): boolean =>
  new Date(time).getTime() > Number(now) + clockToleranceMs;

/** The age of something, in ms. A time in the future proves nothing recent, so it counts as infinitely old. */
export const ageOf = (time: Date | string, now: Date | number): number =>
  isInFuture(time, now) ? Number.POSITIVE_INFINITY : Number(now) - new Date(time).getTime();

/** Whether the text may be a snapshot's id, or a part of one. */
export const isIdPart = (text: string): boolean => /^[0-9a-f.TZ-]+$/.test(text);

/**
 * The time that is given in place of a snapshot. Undefined for other text. "2d" is a part of an id here, and a word in
 * capitals such as "TODAY" is more likely a stream.
 */
export function timeIn(text: string): Date | undefined {
  const isName = !beginsWithDate(text) && (isIdPart(text) || /^\w*[A-Z]\w*$/.test(text));
  return isName ? undefined : tryParseMoment(text)?.time;
}

/** Whether a person's choice of a snapshot is an id or a part of one, and neither "latest" nor a time. */
export const isSnapshotId = (snapshot: string): boolean => snapshot !== "latest" && !timeIn(snapshot);

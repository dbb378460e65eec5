import { parseWrittenDuration } from "../../time/duration.ts";
import { tryParseMoment } from "../../time/moment.ts";

/** Clocks of different hosts may differ by this much before one of them counts as wrong. */
const clockToleranceMs = 60_000;

/** Whether a time is so far after `now` that a wrong clock must have given one of them. */
export const isInFuture = (time: Date | string, now: Date | number): boolean =>
  new Date(time).getTime() > Number(now) + clockToleranceMs;

/** The age of something, in ms. A time in the future proves nothing recent, so it counts as infinitely old. */
export const ageOf = (time: Date | string, now: Date | number): number =>
  isInFuture(time, now) ? Number.POSITIVE_INFINITY : Number(now) - new Date(time).getTime();

export const idPartRule = "An abbreviated ID is at least 4 characters from the start of its time or its random part.";

/**
 * Whether the text may be a snapshot's id, or at least four characters from the start of its time or its random part.
 * "d" is a hex digit, so a duration such as "365d" has to be ruled out: it would select an arbitrary snapshot.
 */
export const isIdPart = (text: string): boolean =>
  /^(?:[0-9a-f]{4,}|\d{8}T[\d.]*(?:Z(?:-[0-9a-f]*)?)?)$/.test(text) && parseWrittenDuration(text) === undefined;

/** Whether `wanted` is this id, or an abbreviation of it. */
export const matchesId = (id: string, wanted: string): boolean =>
  id === wanted || (isIdPart(wanted) && (id.startsWith(wanted) || id.startsWith(wanted, id.indexOf("-") + 1)));

/**
 * The time that is given instead of a snapshot. Undefined for other text. A word in capitals such as "TODAY" is more
 * likely a stream, and "0" has no unit.
 */
export function timeIn(text: string): Date | undefined {
  return /^(?:\w*[A-Z]\w*|0)$/.test(text) ? undefined : tryParseMoment(text)?.time;
}

/** Whether a person's choice of a snapshot is an id or a part of one, and neither "latest" nor a time. */
export const isSnapshotId = (snapshot: string): boolean => snapshot !== "latest" && !timeIn(snapshot);

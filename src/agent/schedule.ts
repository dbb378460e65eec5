import { createHash } from "node:crypto";
import { Cron } from "croner";
import { isInFuture } from "../repository/snapshots/times.ts";
import { hourMs } from "../time/duration.ts";

/** When something is done again and again. */
export type Schedule =
  /** Infinity: never. */
  | { readonly everyMs: number }
  /** Without a time zone: that of this host. */
  | { readonly cron: string; readonly timeZone: string | undefined };

export interface LastTime {
  /** When it was done last; undefined: never. */
  readonly last: Date | undefined;
  /** Things of different names with the same `every` are due at different moments. */
  readonly name: string;
}

/** Whether something is due. Late work is due once, however often it was missed. Pure. */
export function isDue(schedule: Schedule, { last, name }: LastTime, now: Date): boolean {
  if ("everyMs" in schedule && schedule.everyMs === Number.POSITIVE_INFINITY) return false;
  // A time in the future says nothing about when it was done.
  if (last === undefined || isInFuture(last, now)) return true;
  if ("cron" in schedule) return last < lastMoment(schedule, now);
  return now.getTime() >= slotAfter(last, schedule.everyMs, name);
}

/** When something is due next: `now` if it is due, and undefined if it never will be. Pure. */
export function nextDue(schedule: Schedule, { last, name }: LastTime, now: Date): Date | undefined {
  if (isDue(schedule, { last, name }, now)) return now;
  if ("cron" in schedule) {
    const { cron, timeZone } = schedule;
    return new Cron(cron, timeZone === undefined ? {} : { timezone: timeZone }).nextRun(now) ?? undefined;
  }
  return last && Number.isFinite(schedule.everyMs) ? new Date(slotAfter(last, schedule.everyMs, name)) : undefined;
}

function slotAfter(last: Date, everyMs: number, name: string): number {
  const offset = Math.floor(everyMs * shareOf(name));
  const slot = (Math.floor((last.getTime() - offset) / everyMs) + 1) * everyMs + offset;
  // What was done late is not done again at once.
  return Math.max(slot, last.getTime() + everyMs / 2);
}

/** Each stream asks with the same schedule and time, and evaluating a cron pattern is slow. */
const lastAnswers = new WeakMap<Schedule, { readonly now: number; readonly moment: Date }>();

function lastMoment(schedule: Extract<Schedule, { cron: string }>, now: Date): Date {
  const known = lastAnswers.get(schedule);
  if (known?.now === now.getTime()) return known.moment;
  const { cron, timeZone } = schedule;
  const [moment = new Date(0)] = new Cron(cron, timeZone === undefined ? {} : { timezone: timeZone }).previousRuns(
    1,
    now,
  );
  lastAnswers.set(schedule, { now: now.getTime(), moment });
  return moment;
}

/** From 0 to 1, always the same for a name. */
const shareOf = (name: string): number => createHash("sha256").update(name).digest().readUInt32BE() / 2 ** 32;

/** The longest time between two moments of a schedule, in ms. */
export function longestGap(schedule: Schedule, now: Date): number {
  // The next one may be skipped after a late one.
  if ("everyMs" in schedule) return 1.5 * schedule.everyMs;
  const { cron, timeZone } = schedule;
  const pattern = new Cron(cron, timeZone === undefined ? {} : { timezone: timeZone });
  const moments = pattern.nextRuns(50, now).map(Number);
  const gaps = moments.slice(1).map((moment, index) => moment - (moments[index] as number));
  // A frequent pattern may pause at night or on weekends, long after its next 50 moments.
  for (let time = moments.at(-1) ?? Infinity; time < now.getTime() + 8 * 24 * hourMs; time += hourMs) {
    const [before] = pattern.previousRuns(1, new Date(time));
    if (before) gaps.push(Number(pattern.nextRun(before) ?? before) - Number(before));
  }
  return Math.max(0, ...gaps);
}

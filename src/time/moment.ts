import { RelightError } from "../errors.ts";
import { dayMs, parseWrittenDuration, spanText } from "./duration.ts";
import { instantsOf, localZone, offsetText, type Zone, zoneNamed } from "./time-zone.ts";

/** A time that somebody has typed. */
export interface Moment {
  readonly time: Date;
  /** Since 1970. Messages have finer times than a Date can hold. */
  readonly nanoseconds: bigint;
  /** The same text means another time later: "2h", "14:02". */
  readonly isRelative: boolean;
  /** What else the text could have meant, in a sentence. */
  readonly doubt?: string | undefined;
}

export const momentExamples = '"10m ago", 2h, 14:02, "yesterday 14:00", now or 2026-12-18T03:10:00Z';

/**
 * The one parser of times; docs/browsing.md and docs/design/repository.md list what it takes. Returns undefined for
 * other text. `local` is the zone of a time that names none.
 */
export function tryParseMoment(typed: string, now = new Date(), local = localZone): Moment | undefined {
  if (typed.length > 100) return undefined;
  const text = typed.trim().replace(/\s+/g, " ");
  const parts = calendarPattern.exec(text)?.groups;
  if (parts?.day || parts?.hour) return onCalendar(parts, now.getTime(), local);
  if (!beginsWithDate(text)) return beforeNow(text, now.getTime());
  // The engine knows further endings, such as Go's "+0000 UTC".
  return momentAt(Date.parse(text), false);
}

/** The same, but throws USAGE. */
export function requireMoment(text: string): Moment {
  const moment = tryParseMoment(text);
  if (moment) return moment;
  throw new RelightError("USAGE", `invalid time "${text}": expected a value such as ${momentExamples}`);
}

export const beginsWithDate = (text: string): boolean => /^\d{4}-\d\d-\d\d/.test(text);

function beforeNow(text: string, now: number): Moment | undefined {
  // A zone changes nothing here.
  const [, rest = "", last = ""] = /^(.+) (\S+)$/.exec(text) ?? [];
  const words = zoneNamed(last) ? rest : text;
  const span = words.replace(/^-| ?ago$/i, "").replace(/^an? /i, "1 ");
  const ms = /^now$/i.test(words) ? 0 : (parseWrittenDuration(span) ?? -1);
  return ms < 0 ? undefined : momentAt(now - Math.round(ms), true);
}

const dayPattern = /(?<day>today|yesterday|\d{4}-\d\d-\d\d)(?:T(?=\d)|,? (?:at )?|$)/;
const clockPattern =
  /(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?(?: ?(?<half>[ap])m\b)?/;
const zonePattern = /(?<zone>[a-z+-][\w/:+-]*)/;
const calendarPattern = new RegExp(
  `^(?:${dayPattern.source})?(?:${clockPattern.source} ?)?${zonePattern.source}?$`,
  "i",
);

type Parts = Readonly<Record<string, string | undefined>>;

/** Somebody who reads the time off another clock may be a little ahead, and does not mean yesterday. */
const aheadMs = 60_000;

function onCalendar(parts: Parts, now: number, local: Zone): Moment | undefined {
  const { day = "", hour, fraction = "" } = parts;
  const isDated = beginsWithDate(day);
  // A date alone is in UTC, as in JavaScript.
  const defaultZone = isDated && !hour ? () => 0 : local;
  const zone = parts.zone ? zoneNamed(parts.zone) : defaultZone;
  const clock = clockMs(parts);
  if (!zone || clock === undefined) return undefined;
  const today = Math.floor((now + zone(now)) / dayMs) * dayMs;
  const relativeDay = /yesterday/i.test(day) ? today - dayMs : today;
  const midnight = isDated ? dateMs(day) : relativeDay;
  if (midnight === undefined) return undefined;
  const days = day ? [midnight] : [midnight - dayMs, midnight, midnight + dayMs];
  const found = days.flatMap((one) => {
    const instants = instantsOf(one + clock, zone);
    return instants.map((ms) => ({
      ms,
      other: instants.find((it) => it !== ms),
      isSkipped: ms + zone(ms) !== one + clock,
    }));
  });
  // Without a day it is the last time that the clock showed this.
  const chosen = day ? found[0] : found.findLast(({ ms }) => ms <= now + aheadMs);
  const moment = chosen && momentAt(chosen.ms, !isDated);
  if (!chosen || !moment) return undefined;
  const nanoseconds = moment.nanoseconds + BigInt(fraction.slice(3, 9).padEnd(6, "0"));
  if (chosen.isSkipped)
    return {
      ...moment,
      nanoseconds,
      doubt: "This local time does not exist because of a daylight saving time change.",
    };
  if (chosen.other === undefined) return { ...moment, nanoseconds };
  const doubt = `This local time is ambiguous because of a daylight saving time change. To select the other occurrence, append ${offsetText(zone(chosen.other))}.`;
  return { ...moment, nanoseconds, doubt };
}

/** Since midnight. Undefined for a time that no clock shows. */
function clockMs({ hour = "0", minute = "0", second = "0", fraction = "", half }: Parts): number | undefined {
  const hours = half ? (Number(hour) % 12) + (/p/i.test(half) ? 12 : 0) : Number(hour);
  const ms =
    ((hours * 60 + Number(minute)) * 60 + Number(second)) * 1_000 + Number(fraction.slice(0, 3).padEnd(3, "0"));
  const isShown = Number(minute) < 60 && Number(second) < 60 && ms <= dayMs && !(half && Number(hour) > 12);
  return isShown ? ms : undefined;
}

/** Undefined for a day that no month has: Date would take 30 February for a day in March. */
function dateMs(date: string): number | undefined {
  const ms = Date.parse(date);
  return !Number.isNaN(ms) && new Date(ms).toISOString().startsWith(date) ? ms : undefined;
}

function momentAt(ms: number, isRelative: boolean): Moment | undefined {
  const time = new Date(ms);
  const year = time.getUTCFullYear();
  return year >= 0 && year <= 9999 ? { time, nanoseconds: BigInt(ms) * 1_000_000n, isRelative } : undefined;
}

/** "2026-12-18 04:10:00", as the clocks of a zone show it. */
export const clockText = (time: Date, zone = localZone): string =>
  new Date(time.getTime() + zone(time.getTime())).toISOString().slice(0, 19).replace("T", " ");

/** "2026-12-18 04:10:00 +01:00", which can be typed again. */
export const localTimeText = (time: Date, zone = localZone): string =>
  `${clockText(time, zone)} ${offsetText(zone(time.getTime()))}`;

/** "2026-12-18 04:10:00 +01:00 local time, 2026-12-18 03:10:00 UTC (10 minutes ago)". */
export function momentText(time: Date, now = new Date(), zone = localZone): string {
  const age = now.getTime() - time.getTime();
  const span = spanText(Math.abs(age), { inWords: true });
  const distance = age < 0 ? `${span} in the future` : `${span} ago`;
  return `${localTimeText(time, zone)} local time, ${clockText(time, () => 0)} UTC (${distance})`;
}

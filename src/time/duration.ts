import { RelightError } from "../errors.ts";

const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;
export const dayMs = 24 * hourMs;

/** Milliseconds in each unit. */
type Units = Readonly<Record<string, number>>;

/** What Go takes, and so what a server takes. */
export const goUnits: Units = { ns: 1e-6, us: 1e-3, µs: 1e-3, μs: 1e-3, ms: 1, s: 1_000, m: minuteMs, h: hourMs };

const weekMs = 7 * dayMs;
const yearMs = 365 * dayMs;
/** The nats CLI adds days, weeks, months and years. */
const cliUnits: Units = { ...goUnits, d: dayMs, D: dayMs, w: weekMs, W: weekMs, M: 30 * dayMs, y: yearMs, Y: yearMs };

/** Milliseconds of "5s", "1m30s", "1.5h", "-2d" or "0". Undefined for any other text: a number needs its unit. */
export function parseDuration(text: string, units = cliUnits): number | undefined {
  const trimmed = text.trim();
  if (trimmed === "0") return 0;
  let rest = trimmed.replace(/^-/, "");
  let ms = 0;
  do {
    const [part = "", amount, unit = ""] = /^(\d+(?:\.\d*)?|\.\d+)([^\d.]+)/.exec(rest) ?? [];
    if (!Object.hasOwn(units, unit)) return undefined;
    ms += Number(amount) * (units[unit] as number);
    rest = rest.slice(part.length);
  } while (rest !== "");
  return trimmed.startsWith("-") ? -ms : ms;
}

/** The same, but throws USAGE. `source` says in the message where the text came from. */
export function requireDuration(text: string, source: string): number {
  const ms = parseDuration(text);
  if (ms !== undefined) return ms;
  throw new RelightError("USAGE", `${source}: invalid duration "${text}"`, {
    hint: 'Specify a number with a unit, such as "5s", "1m30s" or "500ms".',
  });
}

const wordUnits = [
  [/^(?:ms|msecs?|milliseconds?)$/i, "ms"],
  [/^(?:s|secs?|seconds?)$/i, "s"],
  [/^M$/, "M"],
  [/^(?:m|mins?|minutes?)$/i, "m"],
  [/^(?:h|hrs?|hours?)$/i, "h"],
  [/^(?:d|days?)$/i, "d"],
  [/^(?:w|wks?|weeks?)$/i, "w"],
  [/^(?:mos?|months?)$/i, "M"],
  [/^(?:y|yrs?|years?)$/i, "y"],
] as const;

/** Like {@link parseDuration}, and also "1 hour", "1 h 30 min", "2 days and 3 hours", and ISO 8601: "PT5M". */
export function parseWrittenDuration(text: string): number | undefined {
  const [iso, date = "", time = ""] =
    /^P((?:[\d.]+[YMWD])*)(?:T((?:[\d.]+[HMS])+))?$/.exec(text.trim().toUpperCase()) ?? [];
  if (iso) return parseDuration(date + time.toLowerCase());
  const part = /([\d.]+)\s*([a-zµμ]+)(?:,?\s*(?:and\s+)?(?=[\d.]))?/gi;
  const short = (word: string): string => wordUnits.find(([pattern]) => pattern.test(word))?.[1] ?? word;
  return text.length > 100 ? undefined : parseDuration(text.replace(part, (_, count, word) => count + short(word)));
}

/** The "m" or "M" of a duration that a reader may take for either minutes or months, as tools differ in that. */
export interface AmbiguousUnit {
  readonly unit: "m" | "M";
  readonly count: number;
  /** How to write each meaning. */
  readonly advice: string;
}

/** Undefined for "1h30m", "6min", "PT5M" and others that leave no doubt. */
export function ambiguousUnit(text: string): AmbiguousUnit | undefined {
  const [, count, unit] = /(\d+(?:\.\d+)?)\s*([mM])(?![a-zA-Z])/.exec(text) ?? [];
  const isClear = /^\s*P/i.test(text) || (unit === "m" && /h\s*[\d.]+\s*m|m\s*[\d.]+\s*s/i.test(text));
  if ((unit !== "m" && unit !== "M") || isClear) return undefined;
  return { unit, count: Number(count), advice: `use ${count}min for minutes or ${count}mo for months` };
}

/** A setting in words, to the second: "15 minutes", "1 hour 30 minutes", "450 days", "7 years". */
export function durationWords(ms: number): string {
  const years = ms / (365 * dayMs);
  if (years >= 1 && Number.isInteger(years)) return `${years} year${years === 1 ? "" : "s"}`;
  let rest = Math.round(ms / 1_000) * 1_000;
  const parts = spanUnits.flatMap(([size, , word]) => {
    const count = Math.floor(rest / size);
    rest %= size;
    return count === 0 ? [] : `${count} ${word}${count === 1 ? "" : "s"}`;
  });
  return parts.join(" ") || "0 seconds";
}

/** A setting, exactly and as it can be typed: "500ms", "1m30s", "7d0h0m0s". */
export function formatDuration(ms: number): string {
  if (ms < 0) return `-${formatDuration(-ms)}`;
  let rest = Math.round(ms);
  if (rest > 0 && rest < 1_000) return `${rest}ms`;
  let text = "";
  for (const [unit, size] of Object.entries({ d: dayMs, h: hourMs, m: minuteMs })) {
    if (rest >= size || text !== "") text += `${Math.floor(rest / size)}${unit}`;
    rest %= size;
  }
  return `${text}${rest / 1_000}s`;
}

/** A measured time: "0.42 s", "1.7 s", "12 s", "3 min 05 s", "2 h 07 min". `digits` is for less than 10 s. */
export function formatSeconds(seconds: number, digits = seconds < 1 ? 2 : 1): string {
  if (seconds < 10) return `${seconds.toFixed(digits)} s`;
  const whole = Math.round(seconds);
  if (whole < 60) return `${whole} s`;
  const pad = (value: number): string => String(value).padStart(2, "0");
  if (whole < 3600) return `${Math.floor(whole / 60)} min ${pad(whole % 60)} s`;
  return `${Math.floor(whole / 3600)} h ${pad(Math.floor((whole % 3600) / 60))} min`;
}

const spanUnits = [
  [dayMs, "days", "day"],
  [hourMs, "h", "hour"],
  [minuteMs, "min", "minute"],
  [1_000, "s", "second"],
] as const;

/** A rough time, in its largest unit: "3 days", "5 h", "40 s". With `roundUp` it is never less than the real one. */
export function spanText(ms: number, { roundUp = false, inWords = false } = {}): string {
  const [size, short, word] = spanUnits.find(([unit]) => ms >= 2 * unit) ?? spanUnits[3];
  const count = roundUp ? Math.max(1, Math.ceil(ms / size)) : Math.max(0, Math.round(ms / size));
  return inWords ? `${count} ${word}${count === 1 ? "" : "s"}` : `${count} ${short}`;
}

/** "today", "yesterday", "3 days ago", by the calendar of this host. */
export function dayWords(time: Date, now: Date): string {
  const midnight = (date: Date): number => new Date(date).setHours(0, 0, 0, 0);
  const days = Math.round((midnight(now) - midnight(time)) / dayMs);
  if (days < 1) return "today";
  return days === 1 ? "yesterday" : `${days} days ago`;
}

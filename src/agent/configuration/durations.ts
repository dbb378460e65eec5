import { ambiguousUnit, durationWords, parseWrittenDuration } from "../../time/duration.ts";
import { type Kind, scalar, switchOf } from "./kinds.ts";

interface DurationRule {
  /** The most months that can be meant by "M". A larger number is a slip for "m". */
  readonly months: number;
  /** "never" and "false" are Infinity. */
  readonly orNever?: boolean;
}

/** In milliseconds. */
function duration(wanted: string, { months, orNever = false }: DurationRule): Kind<number> {
  const written = { type: "string", pattern: "\\d" };
  return scalar(wanted, orNever ? { anyOf: [written, { enum: ["never", false] }] } : written, (typed, text, node) => {
    if (orNever && switchOf(typed) === false) return Number.POSITIVE_INFINITY;
    const ms = parseWrittenDuration(typed);
    if (ms === undefined && /^[\d.]+$/.test(typed))
      throw new TypeError(`missing unit in duration "${typed}"; add s, m, h or d`);
    if (ms === undefined || ms <= 0) return undefined;
    if (ms < 1_000) throw new RangeError(`"${typed}" is shorter than one second; use m for minutes`);
    const { unit, count = 0, advice } = ambiguousUnit(typed) ?? {};
    const meaning = `"${typed}" means ${durationWords(ms)}; ${advice}`;
    if (unit === "M" && count > months) throw new RangeError(meaning);
    // Where months are usual, it is the "m" that may be a slip.
    if (unit === (months === Number.POSITIVE_INFINITY ? "m" : "M")) text.doubt(node, meaning);
    return ms;
  });
}

/** A target, or the time between two backups. A stream that hardly changes may have a month. */
export const short = duration("a duration such as 5m or 1 hour", { months: 1 });

/** The time between other work. */
export const long = duration("a duration such as 24h or 7 days", { months: 12 });

export const longOrNever = duration("a duration such as 24h or 7 days, or never", { months: 12, orNever: true });

/** How long backups stay. */
export const age = duration("a duration such as 48h or 6 months", { months: Number.POSITIVE_INFINITY });

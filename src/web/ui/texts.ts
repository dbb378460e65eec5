import { timeText } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";

/** A span for a table, as the headline counts it: "40 s", "4 min", "5 h". */
export const tableSpan = (ms: number): string => spanText(ms, { roundUp: true });

const months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const two = (value: number): string => String(value).padStart(2, "0");

/** In the browser's time zone. Of today "14:32:10", of this year "18 Dec, 14:32", else "18 Dec 2025". */
export function shortTimeText(time: string, now = new Date()): string {
  const at = new Date(time);
  if (at.toDateString() === now.toDateString()) return fullTimeText(time).slice(-8);
  return at.getFullYear() === now.getFullYear()
    ? fullTimeText(time).replace(/ \d{4}(, .{5}).*/, "$1")
    : fullTimeText(time).slice(0, -10);
}

/** "18 Dec 2026, 14:32:10", in the browser's time zone. */
export function fullTimeText(time: string): string {
  const at = new Date(time);
  const clock = [at.getHours(), at.getMinutes(), at.getSeconds()].map(two).join(":");
  return `${at.getDate()} ${months[at.getMonth()]} ${at.getFullYear()}, ${clock}`;
}

/** The name of the browser's time zone: "CET", "GMT+5:30". */
export const zoneName = (): string =>
  new Intl.DateTimeFormat(undefined, { timeZoneName: "short" })
    .formatToParts()
    .find(({ type }) => type === "timeZoneName")?.value ?? "";

/** "2026-12-18 03:10:00 to 03:10:20 UTC" */
const span = /(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d) to (?:(\d{4}-\d\d-\d\d) )?(\d\d:\d\d:\d\d) UTC/g;

/** An RFC 3339 time in a sentence. The value of a flag and an example of input must stay as they can be typed. */
const rfc3339 = /(?<=[\s(])(?<!--[\w-]+ |such as |for example,? )\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z(?!\.?\w)/g;

/** Converts the times in a text of the server to the browser's time zone. `display-text.ts` applies it to all text. */
export const inOwnZone = (text: string): string =>
  text
    .replace(rfc3339, timeText)
    .replace(span, (_, day, from, endDay = day, to) => `${day} ${from} UTC to ${endDay} ${to} UTC`)
    .replace(/(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d) UTC/g, (_, day, clock) => {
      const time = `${day}T${clock}Z`;
      return new Date(time).toDateString() === new Date().toDateString() ? shortTimeText(time) : fullTimeText(time);
    });

/** A text of the server as a sentence. Names and paths at its beginning keep their case. */
export function sentence(text: string, { isContinued = false } = {}): string {
  const ended = text.replace(/(?<![.!?])$/, ".");
  return isContinued ? ended : ended.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());
}

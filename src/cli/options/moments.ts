import { InvalidArgumentError } from "commander";
import { idPartRule, isIdPart, timeIn } from "../../repository/snapshots/times.ts";
import { type Moment, momentExamples, momentText, requireMoment, tryParseMoment } from "../../time/moment.ts";
import { printMessage } from "../output/print-text.ts";

/** The times on the command line, by their text. Each is read once, so the time that is printed is the one that is used. */
const typedMoments = new Map<string, Moment>();

/** Call it before a command line is parsed. */
export function forgetMoments(): void {
  typedMoments.clear();
}

function typedMoment(text: string): Moment {
  const moment = typedMoments.get(text) ?? tryParseMoment(text);
  if (!moment) throw new InvalidArgumentError(`"${text}" is not a valid time. Examples: ${momentExamples}.`);
  typedMoments.set(text, moment);
  return moment;
}

/** Parses the value of a flag such as `--at`. Throws commander's InvalidArgumentError. */
export const parseMoment = (text: string): Date => typedMoment(text).time;

/** The same in nanoseconds since 1970, for flags that select messages. */
export const parseMessageTime = (text: string): bigint => typedMoment(text).nanoseconds;

/** Parses "latest", a part of a snapshot's id, or a time. A time is returned in RFC 3339. */
export function snapshotName(name: string): string {
  if (timeIn(name)) return parseMoment(name).toISOString();
  if (isSnapshotName(name)) return name;
  const rule = /^[\da-f.TZ-]+$/.test(name) ? ` ${idPartRule}` : "";
  throw new InvalidArgumentError(
    `"${name}" is not a snapshot. Use "latest", an ID from relight snapshots, or a time such as ${momentExamples}.${rule}`,
  );
}

export const isSnapshotName = (name: string): boolean => name === "latest" || isIdPart(name) || !!timeIn(name);

/** A word of the command line as it must be typed later: "2h" becomes the time that it means in this run. */
export function fixedTime(word: string): string {
  const moment = typedMoments.get(word);
  return moment?.isRelative ? moment.time.toISOString() : word;
}

/**
 * Gives a word such as "2h" the meaning that it had in an interrupted run, if there was one. Returns what it means in
 * this run, in RFC 3339. Undefined for a word whose meaning does not move.
 */
export function keepMoment(word: string, earlier: string | undefined, by?: "another shard"): string | undefined {
  if (!typedMoments.get(word)?.isRelative) return undefined;
  const doubt = "Reusing the time from the interrupted run. To use a different time, specify a full timestamp.";
  if (earlier) typedMoments.set(word, { ...requireMoment(earlier), isRelative: true, ...(!by && { doubt }) });
  return fixedTime(word);
}

/** Says on stderr how each time was understood. */
export function printMoments(): void {
  for (const [text, { time, doubt }] of typedMoments) {
    printMessage(`"${text}" is ${momentText(time)}.${doubt ? ` ${doubt}` : ""}\n`);
  }
}

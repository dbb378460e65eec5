import { InvalidArgumentError } from "commander";
import { isStreamName } from "../../formats/directory/backup-json.ts";
import { isSiteName } from "../../repository/known-site.ts";
import { sizeIn } from "../../text/size.ts";
import { shownName } from "../../text/visible-text.ts";
import { ambiguousUnit, dayMs, durationWords, parseWrittenDuration } from "../../time/duration.ts";

/**
 * Parses a size as the `nats` CLI takes it: "131072", "128K", "128KB", "128KiB", "1M". All units are binary.
 * Throws commander's InvalidArgumentError.
 */
export function parseSize(text: string): number {
  const size = sizeIn(text);
  if (size === undefined) {
    throw new InvalidArgumentError(`Expected a size, e.g. 131072, 128K or 1MiB.`);
  }
  return size;
}

/**
 * Parses "10MiB" or "10MiB/s". Throws commander's InvalidArgumentError. A bare number is rejected, because other tools
 * read it as kibibytes.
 */
export function parseRate(text: string): number {
  if (!/^\s*[\d.]+\s*$/.test(text)) return parseSize(text.replace(/\/s\s*$/, ""));
  throw new InvalidArgumentError(`"${text}" has no unit. Use ${text.trim()}KiB or ${text.trim()}MiB.`);
}

/** Parses a whole number of 1 or more. Throws commander's InvalidArgumentError. */
export function parsePositive(text: string): number {
  const number = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(number) || number < 1) throw new InvalidArgumentError(`Expected a positive integer.`);
  return number;
}

/** Collects the values of a repeatable option. One value may contain several, separated by commas. */
export function collect(value: string, previous: readonly string[] | undefined): string[] {
  return [
    ...(previous ?? []),
    ...value
      .split(",")
      .map((part) => part.trim())
      .filter(Boolean),
  ];
}

/**
 * Parses a duration in Go's syntax ("5s", "1m30s", "500ms") into milliseconds. `usual`: the flag's default, if it has
 * one. Throws commander's InvalidArgumentError.
 */
export function parseDurationFlag(text: string, usual: string | undefined): number {
  const ms = parseSpan(text);
  const slip = ambiguousUnit(text);
  // Nobody waits for months where the default is less than a day.
  if (usual === undefined || slip?.unit !== "M" || (parseSpan(usual) >= dayMs && slip.count <= 12)) return ms;
  throw new InvalidArgumentError(`This value means ${durationWords(ms)}; ${slip.advice}.`);
}

function parseSpan(text: string): number {
  const ms = parseWrittenDuration(text) ?? -1;
  if (ms < 0) throw new InvalidArgumentError("Expected a duration, e.g. 5s, 1m30s or 500ms.");
  return ms;
}

/** Other tools take these words as subcommands, but `relight backup` takes stream names. */
const otherTools = ["stream", "account", "restore", "info", "edit", "lookup", "validate", "verify"];

/**
 * Parses "ORDERS", "APP/ORDERS" or "APP/*". Throws commander's InvalidArgumentError, so that the syntax of other tools
 * gets a correction.
 */
export function streamInRepository(typed: string, previous: readonly string[] | undefined): readonly string[] {
  const name = shownName(typed);
  const parts = name.split("/");
  // The account is empty if the server did not report it. A leading dot means a path.
  const isName = isStreamName((parts.at(-1) ?? "").replaceAll("*", "_"));
  if (parts.length > 2 || !isName || name.startsWith(".")) {
    throw new InvalidArgumentError(`"${name}" is not a valid stream name.`);
  }
  return [...(previous ?? []), name];
}

/** The same for `relight backup`. A stream that is named like a subcommand needs its account there. */
export function streamToBackUp(name: string, previous: readonly string[] | undefined): readonly string[] {
  if (otherTools.includes(name)) throw new InvalidArgumentError(`"${name}" is not a valid stream name.`);
  return streamInRepository(name, previous);
}

/** Parses a stream's name. For an invalid one the server sends no answer, as if JetStream were off. */
export function streamName(typed: string): string {
  const text = shownName(typed);
  if (isStreamName(text)) return text;
  throw new InvalidArgumentError("Stream names cannot contain spaces, dots, wildcards or slashes.");
}

/** Parses the values of a flag that names streams and may be repeated. */
export const streamNames = (typed: string, previous: readonly string[] = []): readonly string[] => [
  ...previous,
  shownName(typed),
];

export const siteNameRule = `Site names may contain only letters, digits, ".", "_" and "-", e.g. prod-eu.`;

export function parseSiteName(name: string): string {
  if (isSiteName(name)) return name;
  throw new InvalidArgumentError(siteNameRule);
}

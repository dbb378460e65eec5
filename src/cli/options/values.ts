import { InvalidArgumentError, Option } from "commander";
import { parseDuration } from "../../duration.ts";

const powers: Readonly<Record<string, number>> = { "": 0, k: 1, m: 2, g: 3, t: 4 };

/**
 * Parses a size as the `nats` CLI takes it: "131072", "128K", "128KB", "128KiB", "1M". All units are binary.
 * Throws commander's InvalidArgumentError.
 */
export function parseSize(text: string): number {
  const match = /^\s*(\d+(?:\.\d+)?)\s*([kmgt]?)(?:i?b)?\s*$/i.exec(text);
  const size = match
    ? Math.round(Number(match[1]) * 1024 ** (powers[(match[2] ?? "").toLowerCase()] ?? 0))
    : Number.NaN;
  if (!Number.isSafeInteger(size) || size <= 0) {
    throw new InvalidArgumentError(`"${text}" is not a size such as 131072, 128K or 1MiB.`);
  }
  return size;
}

/**
 * Parses "10MiB" or "10MiB/s". Throws commander's InvalidArgumentError. A bare number is rejected, because other tools
 * read it as kibibytes.
 */
export function parseRate(text: string): number {
  if (!/^\s*[\d.]+\s*$/.test(text)) return parseSize(text.replace(/\/s\s*$/, ""));
  throw new InvalidArgumentError(`"${text}" has no unit. Write ${text.trim()}KiB or ${text.trim()}MiB.`);
}

/** Parses a whole number of 1 or more. Throws commander's InvalidArgumentError. */
export function parsePositive(text: string): number {
  const number = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(number) || number < 1)
    throw new InvalidArgumentError(`"${text}" is not a whole number of 1 or more.`);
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
 * An option that takes a duration in Go's syntax ("5s", "1m30s", "500ms"). The command gets milliseconds.
 *
 * @example
 * command.addOption(durationOption("--idle-timeout <duration>", "Longest silence of the server", "15s"));
 */
export function durationOption(flags: string, description: string, defaultText?: string): Option {
  const option = new Option(flags, description).argParser(parseSpan);
  return defaultText === undefined ? option : option.default(parseSpan(defaultText), defaultText);
}

function parseSpan(text: string): number {
  const ms = parseDuration(text) ?? -1;
  if (ms < 0) throw new InvalidArgumentError('It must be a duration such as "5s", "1m30s" or "500ms".');
  return ms;
}

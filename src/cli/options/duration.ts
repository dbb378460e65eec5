import { InvalidArgumentError, Option } from "commander";
import { parseDuration } from "../../duration.ts";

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

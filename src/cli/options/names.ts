import { InvalidArgumentError } from "commander";
import { isStreamName } from "../../formats/directory/backup-json.ts";
import { timeIn } from "../../repository/times.ts";
import { shownName } from "../../visible-text.ts";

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
    throw new InvalidArgumentError(`"${name}" is not the name of a stream.`);
  }
  return [...(previous ?? []), name];
}

/** The same for `relight backup`. A stream that is named like a subcommand needs its account there. */
export function streamToBackUp(name: string, previous: readonly string[] | undefined): readonly string[] {
  if (otherTools.includes(name)) throw new InvalidArgumentError(`"${name}" is not the name of a stream.`);
  return streamInRepository(name, previous);
}

/** "latest", a part of a snapshot's id, or a time. */
export function snapshotName(name: string): string {
  if (/^(?:latest|[0-9a-f.TZ-]+)$/.test(name) || timeIn(name)) return name;
  throw new InvalidArgumentError(
    `"${name}" is not a snapshot. Use "latest", an id of relight snapshots, or a time such as 2026-12-18T03:10:00Z.`,
  );
}

/** Parses the value of `--at`. */
export function parseMoment(text: string): Date {
  const time = timeIn(text);
  if (time) return time;
  throw new InvalidArgumentError(`"${text}" is not a time such as 2026-12-18T03:10:00Z.`);
}

/** Parses a stream's name. For an invalid one the server sends no answer, as if JetStream were off. */
export function streamName(typed: string): string {
  const text = shownName(typed);
  if (isStreamName(text)) return text;
  throw new InvalidArgumentError("A stream's name has no spaces, dots, wildcards or slashes.");
}

/** Parses the values of a flag that names streams and may be repeated. */
export const streamNames = (typed: string, previous: readonly string[] = []): readonly string[] => [
  ...previous,
  shownName(typed),
];

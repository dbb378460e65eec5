import { InvalidArgumentError } from "commander";
import { isStreamName } from "../../formats/directory/backup-json.ts";
import { shownName } from "../../visible-text.ts";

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

import { countText } from "../../text/text.ts";
import type { DrilledStream } from "./restore-drill-report.ts";

/** Says what a drill has only read. Undefined if it restored everything. Pure. */
export function partialText(streams: readonly DrilledStream[]): string | undefined {
  const parts = streams.flatMap(({ partial }) => partial ?? []);
  if (parts.length === 0) return undefined;
  const read = parts.reduce((sum, part) => sum + part.read.messages, 0);
  return `${countText(parts.length, "stream")} exceeded the drill's disk space, so ${countText(read, "older message")} ${read === 1 ? "was" : "were"} verified but not restored`;
}

/** What a passed drill has shown, as part of a sentence. Pure. */
export function passedText(streams: readonly DrilledStream[]): string {
  const partial = partialText(streams);
  return partial === undefined
    ? "all restored data matches the backup"
    : `the restored messages match the backup; ${partial}`;
}

/** The time to restore a whole stream. It is an estimate if the stream has `partial`. Pure. */
export const wholeSeconds = ({ partial, restoreSeconds }: DrilledStream): number =>
  partial?.estimatedSeconds ?? restoreSeconds;

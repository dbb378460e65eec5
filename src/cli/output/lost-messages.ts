import type { LostJson } from "../../results/summary-json.ts";
import type { LostMessages } from "../../source/stream-reader.ts";
import { countText } from "../../text.ts";
import { printText } from "./print-text.ts";

export const lostJson = ({ error, ...range }: LostMessages): LostJson[number] => ({ ...range, text: error.message });

/** Prints what `--salvage` has left out. */
export function printLost(lost: readonly LostMessages[]): void {
  for (const { stream, first, last, messages, error } of lost) {
    printText(`LOST    ${stream}: ${countText(messages, "message")} from ${first} to ${last}: ${error.message}\n`);
  }
}

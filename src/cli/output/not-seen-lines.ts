import type { BlindSpot } from "../../cluster/state/blind-spots.ts";

/** A line for each thing that could not be seen, with its hint. */
export function notSeenLines(spots: readonly BlindSpot[]): readonly string[] {
  return spots.map(({ what, cure, detail }) => `Not seen: ${what}${detail ? ` (${detail})` : ""}. To see it, ${cure}.`);
}

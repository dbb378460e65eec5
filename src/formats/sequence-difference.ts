import type { SequenceRanges } from "./sequence-ranges.ts";

/** The most places that are listed. */
const most = 5;

export const countMessages = (messages: number): string => `${messages} ${messages === 1 ? "message" : "messages"}`;

/** "missing: 3 messages (sequence 4, 8-9)", as a list; empty if there are none. Pure. */
export function sequenceDifference(sequences: SequenceRanges, what: string): readonly string[] {
  if (sequences.count === 0) return [];
  const places: string[] = [];
  for (const [first, last] of sequences) {
    places.push(first === last ? `${first}` : `${first}-${last}`);
    if (places.length === most) break;
  }
  const more = sequences.runs > most ? ", ..." : "";
  return [`${what}: ${countMessages(sequences.count)} (sequence ${places.join(", ")}${more})`];
}

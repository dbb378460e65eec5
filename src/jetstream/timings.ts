import type { Patience } from "../system/until.ts";

/** How long servers need for what they do by themselves. Each wait for a server takes its limit from here. */
export const timings = {
  /** A group without a leader elects one within 4 to 9 s. A split vote or a busy machine takes several rounds. */
  election: { withinMs: 30_000, everyMs: 50, longestPauseMs: 250 },
  /** A server gives up a restore 5 s after its last chunk, and then removes or completes the stream. */
  cutOffRestore: { withinMs: 7_000, everyMs: 250 },
} as const satisfies Record<string, Patience>;

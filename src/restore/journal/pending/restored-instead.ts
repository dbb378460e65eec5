import { resolve } from "node:path";
import type { PreparedRestore } from "../../plan/prepare-restore.ts";
import type { RestoredInstead } from "./pending-restore.ts";

/** What a note says about the new content of the stream. Pure. */
export function restoredInstead({ plan, facts, source, backup, content }: PreparedRestore): RestoredInstead {
  const isTimeKnown = content.basis === "verified" && facts.messages > 0;
  return {
    backup: backup.archive ? resolve(source.location) : source.location,
    lastSequence: facts.lastSequence,
    // Published messages get new times. While the stream is half-made, its description says so.
    lastTime: plan.route === "by-message" || !isTimeKnown ? null : facts.lastTime,
    streamLastSequence: facts.streamLastSequence,
  };
}

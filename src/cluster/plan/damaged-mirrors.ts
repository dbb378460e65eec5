import { shellCommand } from "../../hints/shell-command.ts";
import { countText } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { Blocker } from "./cluster-plan.ts";

/**
 * The number of messages that a mirror counts beyond its range of sequences. Pure.
 *
 * Before 2.12.9, a mirror that reconnects to a re-created origin resets its last sequence to the origin's. A mirror of 25
 * messages may then report 27 messages in sequences 1 to 3. The server still stores the older messages but does not
 * serve them, so every backup of that mirror fails.
 */
function countUnreadable(mirror: StreamHealth | null | undefined): number {
  if (!mirror?.settings?.mirror || !mirror.state) return 0;
  const { messages, firstSeq, lastSeq } = mirror.state;
  return Math.max(0, messages - Math.max(0, lastSeq - firstSeq + 1));
}

export const isDamagedMirror = (mirror: StreamHealth | null | undefined): boolean => countUnreadable(mirror) > 0;

export const mirrorDamageText = (mirror: StreamHealth): string =>
  `mirror ${mirror.key} was corrupted by the server: at least ${countText(countUnreadable(mirror), "message")} ` +
  "cannot be read or backed up";

/** A damaged mirror gets no safety backup, so only the operator can decide to delete it. Pure. */
export function damagedMirrorBlocker(mirror: StreamHealth): Blocker {
  const { key } = mirror;
  return {
    code: "damaged-mirror",
    text: mirrorDamageText(mirror),
    hint:
      `To delete the mirror and restore it from backup, rerun with ${shellCommand`--allow-loss ${key}`}. ` +
      "Messages that exist only in the mirror will be lost. " +
      "To keep its files, copy its store directory first.",
  };
}

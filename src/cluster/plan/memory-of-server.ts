import { spanText } from "../../duration.ts";
import type { ServerHealth } from "../diagnose/server-health.ts";
import type { View } from "./view.ts";

/** How well Relight knows what was on a server that does not answer any more. */
export interface MemoryOfServer {
  /** Relight looked at the server shortly before it fell silent, so it knows what was on it. */
  readonly young: boolean;
  /** For a person. */
  readonly text: string;
}

/** Relight cannot know what was written to a server between its last probe and the server's death. */
export function memoryOfServer(view: View, { name, lastSeen, aliveUntil }: ServerHealth): MemoryOfServer {
  if (lastSeen === null) {
    return { young: false, text: `Relight never saw ${name} alive: only the accounts' own lists tell what was on it` };
  }
  const gapMs = Math.max(0, Date.parse(aliveUntil) - Date.parse(lastSeen));
  const young = gapMs <= view.request.thresholds.stuckMs;
  const seen = `Relight last saw ${name} on ${lastSeen}`;
  if (young) return { young, text: `${seen}, shortly before it fell silent` };
  const missed = "Relight does not know what was written to it after that";
  return { young, text: `${seen}, up to ${spanText(gapMs)} before it fell silent: ${missed}` };
}

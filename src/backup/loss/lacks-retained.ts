import { parseServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { StreamChange } from "./stream-change.ts";

/** A backup may have caught a few empty messages, which the server deletes a moment later. */
const fewest = 10;

/**
 * Whether MQTT's retained messages were purged. A client that replaces or clears one uses up a sequence, and a purge does
 * not. Pure.
 */
export function lacksRetained({ known, gone, added }: StreamChange, evenSmall = false): boolean {
  const version = parseServerVersion(known.serverVersion);
  if (!version || !versionRules(version).storesClearedRetained) return false;
  return gone.count - added >= (evenSmall ? 1 : Math.max(fewest, known.live.count / 2));
}

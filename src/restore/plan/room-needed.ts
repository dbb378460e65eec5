import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";

/** What each server of a live stream needs beyond what the stream takes now, in bytes. */
export interface Room {
  /** For good. It counts for `max_file_store` or `max_memory_store`. */
  readonly grows: number;
  /** For a moment, on its disk: older servers keep the archive beside the stream that they build from it. */
  readonly stages: number;
}

/** A server with less room than this is full whatever a restore does, so it is not worth a test. */
export const smallRoomBytes = 256 * 1024;

/** The room for a swap, and for putting the old stream back. Pure. */
export function roomForSwap(version: ServerVersion, { config, state }: StreamInfo, facts: ArchiveFacts): Room {
  const bytes = facts.bytes ?? facts.decodedBytes;
  const isStaged = versionRules(version).stagesArchive && config.storage !== "memory";
  return { grows: Math.max(0, bytes - state.bytes), stages: isStaged ? Math.max(bytes, state.bytes) : 0 };
}

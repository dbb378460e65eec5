import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { formatBytes } from "../../text/text.ts";
import type { Remark } from "./remarks.ts";

/** What each server of a live stream needs beyond what the stream takes now, in bytes. */
export interface Room {
  /** For good. It counts for `max_file_store` or `max_memory_store`. */
  readonly grows: number;
  /** For a moment, on its disk: older servers keep the archive beside the stream that they build from it. */
  readonly stages: number;
  /** A restore needs all its bytes within what no `max_bytes` has reserved. Undefined for a publish, which needs none. */
  readonly unreserved?: number | undefined;
}

/** A server with less room than this is full whatever a restore does, so it is not worth a test. */
export const smallRoomBytes = 256 * 1024;

/** Nobody is asked to check a disk for less than this. */
export const notableRoomBytes = 16 * 1024 * 1024;

/** The room for a swap, and for putting the old stream back. Pure. */
export function roomForSwap(version: ServerVersion, { config, state }: StreamInfo, facts: ArchiveFacts): Room {
  const bytes = facts.bytes ?? facts.decodedBytes;
  const isStaged = versionRules(version).stagesArchive && config.storage !== "memory";
  return {
    grows: Math.max(0, bytes - state.bytes),
    stages: isStaged ? Math.max(bytes, state.bytes) : 0,
    unreserved: Math.max(bytes, state.bytes),
  };
}

/** What a plan says of the room that it needs beyond the live stream's. Undefined if that is too little to test. Pure. */
export function roomText(bytes: number, config: StreamConfig, isClustered: boolean): string | undefined {
  if (bytes < smallRoomBytes) return undefined;
  const size = formatBytes(bytes);
  const servers = isClustered ? "each server that hosts the stream" : "the server";
  if (config.storage === "memory")
    return `${servers} requires an additional ${size} of memory, which will be checked first`;
  const advice = `Make sure ${size} is available on ${servers}`;
  return isClustered
    ? `cannot check free disk space, only JetStream limits. ${advice}`
    : `cannot check free disk space. ${advice}, because a full disk can stop other streams`;
}

/** For the plan of a replacement. Pure. */
export function roomWarnings(
  api: Pick<JetStreamApi, "hostVersion" | "topology">,
  live: StreamInfo,
  facts: ArchiveFacts,
): readonly Remark[] {
  const { grows, stages } = roomForSwap(api.hostVersion, live, facts);
  const bytes = grows + stages;
  const text = roomText(bytes, live.config, api.topology === "cluster");
  if (!text) return [];
  if (live.config.storage === "memory") return [text];
  return [{ code: "disk-space", text, detail: formatBytes(bytes), isDetail: bytes < notableRoomBytes }];
}

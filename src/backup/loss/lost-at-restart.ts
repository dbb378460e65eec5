import type { Unexpected } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { countText } from "../../text/text.ts";
import type { LossKind } from "./compare-states.ts";

export interface MemoryCase {
  readonly kind: LossKind;
  /** The stream's server process. Unknown behind a hub, whose own restarts say nothing about a leaf node. */
  readonly serverId: string | undefined;
  /** RFC 3339. */
  readonly now: string;
}

/**
 * A stream in memory is meant to end with its server, so that is no accident. Returns what a backup says of it, or
 * undefined if it is an accident. Pure.
 */
export function lostAtRestart(
  record: StreamRecord,
  { kind, serverId, now }: MemoryCase,
): readonly Pick<Unexpected, "code" | "text">[] | undefined {
  const { config, state, live, cluster } = record;
  if (config.storage !== "memory" || kind === "messages-lost") return undefined;
  const ageNs = (Date.parse(now) - Date.parse(state.last_ts)) * 1e6;
  if (live.count === 0 || ageNs > (config.max_age || Number.POSITIVE_INFINITY)) return [];
  const isNewProcess = record.serverId !== undefined && serverId !== undefined && record.serverId !== serverId;
  // A cluster makes the same stream again, and empty. No command does that.
  const isRestart = cluster ? kind === "went-back" : isNewProcess;
  if (!isRestart) return undefined;
  const text = `a server restart emptied this in-memory stream. \`relight undo\` can restore ${countText(live.count, "message")} from the last backup`;
  return [{ code: "restarted", text }];
}

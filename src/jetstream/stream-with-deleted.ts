import type { StreamInfo } from "./api-types.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
import { isLeaderResponse } from "./leader-response.ts";
import { linkLimit } from "./link-limit.ts";

/** A server lists all deleted sequences in one answer, so we ask only up to this count. */
const maxDeleted = 1_000_000;
/** The list may grow this many times as much before the server makes it, as it did during the last request. */
const growthReserve = 8;

/**
 * Returns the stream as its leader has it now, with all deleted sequences in `state.deleted`. Returns undefined if that
 * answer could be too large, or if the stream has no leader. Throws what the API throws.
 */
export async function streamWithDeleted(api: JetStreamApi, { config }: StreamInfo): Promise<StreamInfo | undefined> {
  if (!(await mayListDeleted(api, await api.streamInfo(config.name)))) return undefined;
  const info = await api.request<StreamInfo>(`STREAM.INFO.${config.name}`, { deleted_details: true });
  return isLeaderResponse(info) ? info : undefined;
}

const deletedCount = ({ state }: StreamInfo): number =>
  state.messages === 0 ? 0 : state.last_seq - state.first_seq + 1 - state.messages;

/** Whether the list of deleted sequences is small enough to request. `before`: the stream a moment ago. */
export async function mayListDeleted(api: JetStreamApi, before: StreamInfo): Promise<boolean> {
  if (deletedCount(before) > maxDeleted) return false;
  const limit = linkLimit(api, before);
  if (limit === Number.POSITIVE_INFINITY) return true;
  const now = await api.streamInfo(before.config.name);
  const growth = Math.max(0, now.state.last_seq - before.state.last_seq, deletedCount(now) - deletedCount(before));
  const listBytes = (deletedCount(now) + growthReserve * growth) * `${now.state.last_seq},`.length;
  // Half of the room stays free for a burst or a purge.
  return Buffer.byteLength(JSON.stringify(now)) + listBytes <= limit / 2;
}

import { isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { captureHeaders, planCapture } from "../../jetstream/capture/capture-stream.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { mayListDeleted } from "../../jetstream/stream-with-deleted.ts";
import { hasSnapshots } from "../../jetstream/version-rules.ts";

export type ReadingRoute = "consumer" | "message-get" | "snapshot";

/**
 * Finds out how a backup into a repository would read a stream now. Throws SNAPSHOT_UNSUPPORTED if it could not, and
 * what `captureStream` throws.
 */
export async function readingRoutes(api: JetStreamApi, info: StreamInfo): Promise<readonly ReadingRoute[]> {
  const snapshot = hasSnapshots(api.serverVersion, info.config) ? (["snapshot"] as const) : [];
  try {
    const { methods } = await planCapture(api, info, { inboxPrefix: api.inboxPrefix });
    if (!methods.includes("consumer") || !(await acceptsConsumer(api, info))) return ["message-get", ...snapshot];
    return (await mayListDeleted(api, info)) ? ["consumer"] : ["consumer", ...snapshot];
  } catch (error) {
    if (isRelightError(error, "SNAPSHOT_UNSUPPORTED") && snapshot.length > 0) return snapshot;
    // The missing permission is reported together with the others.
    if (isRelightError(error, "PERMISSION_DENIED")) return ["consumer"];
    throw error;
  }
}

/** Only the server knows all limits. So this creates the backup's consumer, behind the last message. */
async function acceptsConsumer(api: JetStreamApi, info: StreamInfo): Promise<boolean> {
  const through = info.state.last_seq + 1;
  const behind = { ...info, state: { ...info.state, first_seq: through, messages: 1 } };
  const sink = { take: () => {}, room: () => Promise.resolve() };
  try {
    await captureHeaders(api, behind, { sink, through, inboxPrefix: api.inboxPrefix });
    return true;
  } catch (error) {
    if (isRelightError(error, "SNAPSHOT_UNSUPPORTED")) return false;
    throw error;
  }
}

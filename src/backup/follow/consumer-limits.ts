import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";

/** A stream whose limits remove messages of this age would lose some between two polls. */
const shortLifeMs = 10_000;

/** Whether polls would miss messages that a consumer gets. Pure. */
export function needsConsumer({ config, state }: Pick<StreamInfo, "config" | "state">): boolean {
  const hasLimit = [config.max_msgs, config.max_bytes, config.max_age].some((limit) => Number(limit) > 0);
  const isShortLived = state.first_seq > 1 && Date.parse(state.last_ts) - Date.parse(state.first_ts) < shortLifeMs;
  return overwritesMessages(config) || (hasLimit && isShortLived);
}

/**
 * Calls `heard` with each request to update a stream, until the returned function is called. The server has answered it by
 * then. A user without the permission hears nothing.
 */
export function hearUpdates(
  { api }: Session,
  heard: (stream: string, limits: StreamConfig["consumer_limits"]) => void,
): () => void {
  const subscription = api.connection.subscribe(`${api.prefix}.STREAM.UPDATE.*`, {
    callback: (error, message) => {
      if (error) return;
      try {
        heard(message.subject.split(".").at(-1) ?? "", message.json<StreamConfig>().consumer_limits);
      } catch {
        // The server refuses a request that is no JSON object, whatever consumers there are.
      }
    },
  });
  return () => subscription.unsubscribe();
}

/** Whether an old server refuses this change for a consumer's sake: see `consumersBlockLimits`. Pure. */
export const isRefusedChange = (now: StreamConfig["consumer_limits"], next: StreamConfig["consumer_limits"]): boolean =>
  !next?.inactive_threshold && !isSameLimits(now, next);

export const isSameLimits = (a: StreamConfig["consumer_limits"], b: StreamConfig["consumer_limits"]): boolean =>
  (a?.inactive_threshold ?? 0) === (b?.inactive_threshold ?? 0) &&
  (a?.max_ack_pending ?? 0) === (b?.max_ack_pending ?? 0);

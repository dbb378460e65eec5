import { archivedConsumers } from "../../archive/captured-state.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { setAside } from "../../jetstream/aside.ts";
import type { History } from "../../source/merge/history.ts";
import { limitsFor } from "../plan/account-limits.ts";
import type { PlannedMerge } from "./plan-merge.ts";

/**
 * The configuration that a swap restores with. A server needs room for `max_bytes` and the archive together, so the
 * limit is lifted once the note of the merge has the real one.
 */
export function closedConfig({ config, prepared }: PlannedMerge, isSaved: boolean): StreamConfig {
  const isLifted = isSaved && !config.mirror && !limitsFor(prepared.target.account, config).max_bytes_required;
  return {
    ...setAside(config, "restored"),
    ...(config.sealed && { sealed: false }),
    ...(isLifted && { max_bytes: -1 }),
  };
}

/** Newer messages may push returning ones out, and the restore must allow for that. */
export const withoutLimits = (config: StreamConfig): StreamConfig => ({
  ...config,
  max_bytes: -1,
  max_msgs_per_subject: -1,
});

/** The latest positions. Only a backup knows which messages are unacknowledged, so it counts where there are some. */
export function withConsumers(saved: History, reported: readonly ConsumerInfo[]): History {
  const exact = new Map(
    saved.consumers.filter(({ state }) => state?.pending.length).map((one) => [one.name, one.state]),
  );
  const consumers = archivedConsumers(reported, saved.lastSequence).map((one, at) => {
    const state = exact.get(one.name);
    return state && (reported[at]?.num_ack_pending ?? 0) > 0 ? { ...one, state } : one;
  });
  return { ...saved, consumers };
}

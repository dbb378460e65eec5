import { isBucketName } from "../../archive/read/bucket-content.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { type Limits, limitNames, limitOf, removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { LoweredLimits, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { dayMs } from "../../time/duration.ts";
import { evicted, type RunClock } from "./evicted.ts";
import { type CurrentStream, changeOf } from "./stream-change.ts";

/** A limit that has stayed low for this long was meant. */
const rememberedMs = 30 * dayMs;

/**
 * The last lowering of a stream's limits, if it is recent. `last`: its last backup. A queue has
 * none, because a limit and a worker remove its messages alike. Pure.
 */
export function limitsLowered(
  last: { readonly record: StreamRecord; readonly entry: Pick<StreamEntry, "takenAt"> },
  config: StreamConfig,
  now: string,
): LoweredLimits | undefined {
  if (removesAcknowledged(config)) return undefined;
  const before = last.record.config;
  // No undo writes the older revisions of a key again.
  const counted = limitNames.filter((name) => name !== "max_msgs_per_subject" || !isBucketName(config.name));
  const names = counted.filter((name) => limitOf(config[name]) < limitOf(before[name]));
  const valuesIn = (settings: StreamConfig): Limits =>
    Object.fromEntries(names.map((name) => [name, Number(settings[name] ?? (name === "max_age" ? 0 : -1))]));
  if (names.length > 0) return { backup: last.entry.takenAt, from: valuesIn(before), to: valuesIn(config) };
  const { lowered } = last.record;
  return lowered && Date.parse(now) - Date.parse(lowered.backup) < rememberedMs ? lowered : undefined;
}

/** Whether the new limits have removed messages of the backup `before` that the old limits would have kept. Pure. */
export function hasRemovedMessages(
  { from, to }: LoweredLimits,
  before: StreamRecord,
  { info, live }: CurrentStream,
  clock: RunClock,
): boolean {
  const gone = before.live.difference(live);
  // The undo of an earlier loss may have brought back messages that are older than those.
  const newer = live.above(gone.last);
  const removedUnder = (limits: Limits): number =>
    evicted(changeOf(before, { live: newer, info: { ...info, config: { ...info.config, ...limits } } }), clock);
  const removed = "max_msgs_per_subject" in to ? gone.count : removedUnder(to);
  return gone.count > 0 && removed > removedUnder(from);
}

/** The old values of the limits that are still lower than they were. Pure. */
export const limitsToSetBack = ({ from }: LoweredLimits, config: StreamConfig): Limits =>
  Object.fromEntries(
    limitNames.flatMap((name) =>
      name in from && limitOf(config[name]) < limitOf(from[name]) ? [[name, from[name]]] : [],
    ),
  );

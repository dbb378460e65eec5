import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isMqttStream, MqttStream } from "../../jetstream/mqtt-streams.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { oldest } from "../../source/apply-limits.ts";
import { evicted, type RunClock } from "./evicted.ts";
import { lacksRetained } from "./lacks-retained.ts";
import { isLargeLoss } from "./loss-threshold.ts";
import { notReplaced, type Shortfall } from "./not-replaced.ts";
import { type CurrentStream, changeOf, strictest } from "./stream-change.ts";

/** The messages that a stream has now, and how to judge those that are gone. */
export interface LaterMessages {
  readonly stream: CurrentStream;
  readonly times: RunClock;
  /** A few messages count too, although programs delete some every day. */
  readonly evenSmall?: boolean | undefined;
}

/** Whether more messages of a backup are gone than the stream's limits explain. Always false for a queue. Pure. */
export function lacksMessages(known: StreamRecord, { stream, times, evenSmall }: LaterMessages): boolean {
  const { info, live } = stream;
  const { config } = info;
  if (config.name === MqttStream.retained && ![config, known.config].some(leavesNoTrace))
    return lacksRetained(changeOf(known, stream), evenSmall);
  const mayDelete = !(config.deny_delete && config.deny_purge);
  // Only certain losses are counted, which may be a small part of a purge. Expiry can do the rest of the halving.
  const isHalved = live.count < known.live.count / 2 && live.countUpTo(known.through) === 0 && !stream.expired?.count;
  const isLoss = ({ lost, of }: Shortfall): boolean =>
    lost > 0 && (evenSmall || !mayDelete || isHalved || isLargeLoss(lost, of));
  return findShortfalls(known, stream, times).some(isLoss);
}

/** Lower bounds for what is gone from a backup although no limit, TTL or newer message explains it. Pure. */
export function findShortfalls(known: StreamRecord, stream: CurrentStream, times: RunClock): readonly Shortfall[] {
  const { info, expired } = stream;
  const { config } = info;
  const configs = [config, known.config].map((each) => (expired ? { ...each, allow_msg_ttl: false } : each));
  if (configs.some(leavesNoTrace)) return [];
  // The server deletes their entries when clients leave or finish an exchange, which looks like a purge.
  if (isMqttStream(config.name) && config.name !== MqttStream.messages) return [];
  const change = changeOf(known, stream);
  const { gone, unseen } = change;
  const byLimits = evicted(change, times);
  if (byLimits === gone.count) return [];
  const shortfalls = notReplaced(change, byLimits);
  if (!expired) return shortfalls;

  // A message that came and expired between the two states may have replaced older ones of its subject.
  const perSubject = strictest(change, "max_msgs_per_subject");
  const mayReplace = unseen > 0 && (Number.isFinite(perSubject) || configs.some((each) => each.allow_rollup_hdrs));
  const byTtl = expired.difference(oldest(gone, byLimits)).count + (mayReplace ? unseen * perSubject : 0);
  return shortfalls.map(({ lost, of }) => ({ lost: lost - byTtl, of }));
}

const isQueue = ({ retention = "limits" }: StreamConfig): boolean => retention !== "limits";

/** Acknowledgements and lifetimes of single messages leave no trace among the messages. */
export const leavesNoTrace = (config: StreamConfig): boolean =>
  isQueue(config) || Boolean(config.allow_msg_ttl || config.allow_msg_schedules);

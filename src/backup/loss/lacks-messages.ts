import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isMqttStream, MqttStream } from "../../jetstream/mqtt-streams.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { evicted, type RunClock } from "./evicted.ts";
import { lacksRetained } from "./lacks-retained.ts";
import { isLargeLoss } from "./loss-threshold.ts";
import { notReplaced, type Shortfall } from "./not-replaced.ts";
import { type CurrentStream, changeOf } from "./stream-change.ts";

/** The messages that a stream has now, and how to judge those that are gone. */
export interface LaterMessages {
  readonly stream: CurrentStream;
  readonly times: RunClock;
  /** A few messages count too, although programs delete some every day. */
  readonly evenSmall?: boolean | undefined;
}

/** Whether more messages of a backup are gone than the stream's limits explain. Always false for a queue. Pure. */
export function lacksMessages(known: StreamRecord, { stream, times, evenSmall }: LaterMessages): boolean {
  const { config } = stream.info;
  if ([config, known.config].some(leavesNoTrace)) return false;
  const change = changeOf(known, stream);
  if (config.name === MqttStream.retained) return lacksRetained(change, evenSmall);
  // The server deletes their entries when clients leave or finish an exchange, which looks like a purge.
  if (isMqttStream(config.name) && config.name !== MqttStream.messages) return false;
  const { gone, live } = change;
  const byLimits = evicted(change, times);
  if (byLimits === gone.count) return false;
  const mayDelete = !(config.deny_delete && config.deny_purge);
  // Only certain losses are counted, which may be a small part of a purge.
  const isHalved = live.count < known.live.count / 2 && live.countUpTo(known.through) === 0;
  const isLoss = ({ lost, of }: Shortfall): boolean =>
    lost > 0 && (evenSmall || !mayDelete || isHalved || isLargeLoss(lost, of));
  return notReplaced(change, byLimits).some(isLoss);
}

const isQueue = ({ retention = "limits" }: StreamConfig): boolean => retention !== "limits";

/** Acknowledgements and lifetimes of single messages leave no trace among the messages. */
export const leavesNoTrace = (config: StreamConfig): boolean =>
  isQueue(config) || Boolean(config.allow_msg_ttl || config.allow_msg_schedules);

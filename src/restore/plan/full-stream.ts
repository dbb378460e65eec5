import type { StreamConfig } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";

interface Size {
  readonly messages: number;
  readonly bytes: number;
}

/** The limit that leaves no room for one more message of the usual size. Pure. */
export function fullLimit(config: StreamConfig, { messages, bytes }: Size): "max_msgs" | "max_bytes" | undefined {
  if (messages >= limitOf(config.max_msgs)) return "max_msgs";
  return bytes + bytes / Math.max(1, messages) > limitOf(config.max_bytes) ? "max_bytes" : undefined;
}

/** For a plan that fills a stream to a limit. `areBehindLive`: the old messages come after live ones. Pure. */
export function fullWarnings(config: StreamConfig, size: Size, areBehindLive = false): readonly string[] {
  const limit = fullLimit(config, size);
  const full = `the stream will reach its ${limit} limit`;
  if (limit && config.discard === "new")
    return [`${full} and reject new messages until space is freed. Raise the limit first`];
  if (config.discard === "new" && config.discard_new_per_subject)
    return ["subjects that reach max_msgs_per_subject with the restored messages will reject new messages"];
  if (!areBehindLive) {
    const dropsJobs = limit !== undefined && config.retention === "workqueue";
    return dropsJobs ? [`${full}, so each new job will evict an old job. Raise the limit first`] : [];
  }
  const effect = "new messages will evict existing messages before the older, restored ones. Raise the limit first";
  if (limit) return [`${full}, so ${effect}`];
  const mayFillSubject = size.messages >= limitOf(config.max_msgs_per_subject);
  return mayFillSubject ? [`once a subject reaches max_msgs_per_subject, ${effect}`] : [];
}

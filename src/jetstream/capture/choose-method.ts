import type { StreamInfo } from "../api-types.ts";
import { isAtLeast, type ServerVersion } from "../server-version.ts";

/**
 * Methods to read a stream message by message. The last one works everywhere and is the slowest. `single-direct-get`
 * sends one request for each message and is for streams without a leader.
 */
export type CaptureMethod = "consumer" | "direct-get" | "single-direct-get" | "message-get";

/** Below this number `message-get` takes as long as the others, and it is exact on every server. */
const fewMessages = 500;
/** It reads this many in a fraction of a second. */
const sparedMessages = 2_000;

/**
 * Returns the methods that suit a stream, the best one first. Pure.
 *
 * A consumer is by far the fastest. But a work queue does not allow a second consumer, and on an interest stream it
 * would count as interest: removing it can delete messages that no other consumer waits for. Batches of direct gets are
 * answered by any replica, and the answer does not say by which. So they are used only for streams with one replica.
 */
export function chooseMethods(info: StreamInfo, version: ServerVersion, options: ChooseOptions): CaptureMethod[] {
  const { config, state } = info;
  const methods: CaptureMethod[] = [];
  const maxConsumers = Number(config.max_consumers ?? -1);
  // Our consumer takes no slot, but servers before 2.15 refuse it if none is free.
  const roomForOne = maxConsumers <= 0 || state.consumer_count < maxConsumers || isAtLeast(version, 2, 15);
  const limits = config.retention === undefined || config.retention === "limits";
  if (limits && roomForOne && !options.imported) methods.push("consumer");
  const isOnlyCopy = (config.num_replicas ?? 1) === 1 && !info.cluster?.replicas?.length;
  const batches = config.allow_direct === true && isAtLeast(version, 2, 11) && isOnlyCopy;
  if (batches && !options.exact && state.messages >= fewMessages) methods.push("direct-get");
  return options.sparesConsumer && state.messages < sparedMessages
    ? ["message-get", ...methods]
    : [...methods, "message-get"];
}

/** Whether an API with this prefix is imported from another account. */
export const isImported = (prefix: string): boolean => !/^\$JS\.(?:[^.]+\.)?API$/.test(prefix);

export interface ChooseOptions {
  /** The API is imported from another account, so messages arrive only as answers to requests. */
  readonly imported: boolean;
  /** Use no direct gets. */
  readonly exact: boolean;
  /** A consumer is in the way, so it is only for many messages. */
  readonly sparesConsumer?: boolean | undefined;
}

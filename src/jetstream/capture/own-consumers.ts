import type { ConsumerConfig, StreamConfig } from "../api-types.ts";
import { knownClustering } from "../clustering.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import { versionRules } from "../version-rules.ts";

/** Whether a reader's consumer can make the server refuse a change of `consumer_limits`. A cluster does not look at ours. */
export const consumersBlockLimits = (api: JetStreamApi): boolean =>
  api.info?.jetstream === true &&
  knownClustering(api.connection, api.info) === false &&
  versionRules(api.hostVersion).takesNoLimitForZero;

/** Marks the consumers of backups that read message by message. */
export const captureConsumerDescription = "reads the stream for a backup by relight";

/** Marks the consumers of verifications. */
export const verifyConsumerDescription = "reads one replica of the stream for relight cluster verify";

/** Marks the consumer that makes an interest stream keep its messages after a swap. */
export const keeperDescription = "keeps messages for the stream's copies after a swap by relight";

/**
 * Whether a consumer is one of Relight's short-lived readers: of this run, a parallel run, or one that was cut off.
 * Backups leave them out.
 */
export const isOwnConsumer = ({ description }: { readonly [key: string]: unknown }): boolean =>
  [captureConsumerDescription, verifyConsumerDescription, keeperDescription].includes(description as string);

interface ReaderOptions {
  /** The first sequence to read. */
  readonly from: number;
  /** The server removes the consumer when it was unused for this long, or sooner if the stream demands that. */
  readonly inactiveNs: number;
}

/** The settings that all of Relight's short-lived consumers share. They suit every limit of a stream. Pure. */
export function readerConfig(
  limits: StreamConfig["consumer_limits"],
  { from, inactiveNs }: ReaderOptions,
): ConsumerConfig {
  return {
    ...(from > 1 ? { deliver_policy: "by_start_sequence", opt_start_seq: from } : { deliver_policy: "all" }),
    ack_policy: "none",
    // Otherwise the server fills in the limit of the stream or the account, and refuses that without acknowledgements.
    max_ack_pending: -1,
    replay_policy: "instant",
    inactive_threshold: Math.min(inactiveNs, limits?.inactive_threshold || inactiveNs),
    mem_storage: true,
    num_replicas: 1,
  };
}

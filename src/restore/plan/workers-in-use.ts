import { isRelightError } from "../../errors.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import { isHeld, withoutHold } from "../../jetstream/held-consumer.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { timings } from "../../jetstream/timings.ts";
import { currentDate } from "../../system/context.ts";
import { formatConsumerNames } from "./consumer-names.ts";
import { isOrdered } from "./plan-consumers.ts";
import type { Remark } from "./remarks.ts";

/** A worker that is busy with its last batch has no pull waiting. */
const recentMs = 60_000;

/** The server itself makes and removes the consumers of mirrors and sources. */
export const isReader = ({ config }: ConsumerInfo): boolean =>
  !isOwnConsumer(config) && !isOrdered({ config }) && !config.sourcing && !config.direct;

export const isListening = ({ num_waiting, push_bound }: ConsumerInfo): boolean =>
  num_waiting > 0 || push_bound === true;

/** The pull consumers that a client seems to use. Ordered ones are created again by their clients. Pure. */
export const consumersInUse = (consumers: readonly ConsumerInfo[], now: number): ConsumerInfo[] =>
  consumers.filter((one) => {
    const { last_active } = one.delivered as { readonly last_active?: string };
    const isRecent = (Date.parse(String(one.ts)) || now) - Date.parse(last_active ?? "") < recentMs;
    return isReader(one) && !one.config.deliver_subject && (one.num_waiting > 0 || isRecent || isHeld(one.config));
  });

/** The names of the consumers that seem to have workers, with pulls or by push. Pure. */
export const withWorkers = (consumers: readonly ConsumerInfo[], now: number): string[] =>
  [
    ...new Set([...consumersInUse(consumers, now), ...consumers.filter((one) => isReader(one) && isListening(one))]),
  ].map(({ name }) => name);

/** The names of the consumers for which a pull waits. Pure. */
export const withWaitingPulls = (consumers: readonly ConsumerInfo[]): string[] =>
  consumersInUse(consumers, 0).flatMap(({ name, num_waiting }) => (num_waiting > 0 ? name : []));

/** A consumer with a shorter `inactive_threshold` could expire before its worker has pulled again. */
const safeThresholdNs = timings.workersReturn.withinMs * 1e6;

/** Whether the server would delete it sooner than a worker may need to return. Pure. */
export function isShortLived({ config }: Pick<ConsumerInfo, "config">): boolean {
  const threshold = Number(withoutHold(config).inactive_threshold ?? 0);
  return threshold > 0 && threshold < safeThresholdNs && !config.deliver_subject;
}

/** The longest `inactive_threshold` that a stream allows its consumers, in ns. Pure. */
export const thresholdLimit = ({ consumer_limits: limits }: StreamConfig): number =>
  (limits as { readonly inactive_threshold?: number } | undefined)?.inactive_threshold || Number.POSITIVE_INFINITY;

/** Whether a swap can keep it from expiring until its worker is back. Pure. */
export const canBeKept = (consumer: ConsumerInfo, stream: StreamConfig): boolean =>
  thresholdLimit(stream) >= safeThresholdNs || !isShortLived(consumer);

/** Without the permission, a server behind a leaf connection says nothing. */
const answerMs = 2_000;

/** Names the consumers with workers, and says what a swap means for those. It changes nothing. */
export async function workerWarnings(
  api: JetStreamApi,
  config: StreamConfig,
  consumers: readonly ConsumerInfo[],
): Promise<Remark[]> {
  const stream = config.name;
  const names = withWorkers(consumers, currentDate().getTime());
  if (names.length === 0) return [];
  const inUse = formatConsumerNames(names.map((name) => ({ name })));
  const [first] = withWaitingPulls(consumers);
  // The server refuses an empty request.
  const mayUpdate =
    first === undefined ||
    (await api.request(`CONSUMER.CREATE.${stream}.${first}`, undefined, { timeoutMs: answerMs }).then(
      () => true,
      (error: unknown) => isRelightError(error, "API_ERROR"),
    ));
  const pullConsumers = consumersInUse(consumers, currentDate().getTime());
  const expiring = pullConsumers.filter((one) => !canBeKept(one, config));
  const limit = "Raise the stream's consumer_limits.inactive_threshold to 1 min first";
  const pulling = formatConsumerNames(pullConsumers);
  const pause: Remark = {
    code: "paused-clients",
    text: `clients of ${inUse} may pause for about a minute`,
    detail: inUse,
    // The warning about a restart implies it.
    isDetail: pullConsumers.length === names.length,
  };
  // Some pull clients do not resume by themselves, and the server does not tell which library a client uses.
  const restart: Remark = {
    code: "stalled-workers",
    text: `restart workers of ${pulling} that stall for over a minute`,
    detail: pulling,
    consumers: pullConsumers.map(({ name }) => name),
  };
  return [
    mayUpdate
      ? pause
      : `clients of ${inUse} may stall until they are restarted, because this user has no permission to update consumers`,
    ...(mayUpdate && pullConsumers.length > 0 ? [restart] : []),
    ...(expiring.length > 0
      ? [`the server may delete ${formatConsumerNames(expiring)} before a client reconnects. ${limit}`]
      : []),
  ];
}

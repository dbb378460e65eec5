import { ignoring, RelightError } from "../../errors.ts";
import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import { gotNoAnswer, isUnansweredList } from "../../jetstream/api-error.ts";
import type { AccountInfo, ConsumerInfo, StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import { versionInAccountInfo, versionInStreamInfo } from "../../jetstream/host-versions.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { holderOf, isUnopened } from "../../jetstream/name-holder.ts";
import { isAtLeast } from "../../jetstream/server-version.ts";
import { timings } from "../../jetstream/timings.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { until } from "../../system/until.ts";
import { lateConsumers } from "../plan/interest-last.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { recreateConsumers, recreatedConsumer } from "./publish/recreate-consumers.ts";

// A 2.15 server asks the meta leader to assign the consumers that it has restored, and an older meta leader ignores that.
// They then exist on that server, but the cluster does not know them. `chooseReceiver` avoids that for a replicated stream,
// unless an election comes during the transfer, or only 2.15 servers can hold the stream.
// Source: nats-server `server/jetstream_cluster.go` (`requestConsumerAssignment`).

const concurrency = 16;
/** Nobody answers during an election, so a request is repeated soon. */
const timeoutMs = 1_000;
/** A meta leader that is elected later than this after the transfer has usually inherited the assignments. */
const watchMs = 2_000;

/**
 * Makes the cluster assign the restored consumers that its meta leader ignores. Returns the names of those that had to be
 * recreated at their ack floors. Failures are left to the read-back. With `failsIfIgnored`, it throws RESTORE_MISMATCH
 * instead if the stream is replicated and no publisher can have reached it.
 */
export async function assignIgnoredConsumers(
  context: Context,
  api: JetStreamApi,
  prepared: PreparedRestore,
  stream: StreamConfig,
  { failsIfIgnored }: { readonly failsIfIgnored?: boolean | undefined },
): Promise<Set<string>> {
  const { plan, facts } = prepared;
  const late = new Set(lateConsumers(prepared).map(({ name }) => name));
  const sent = facts.consumers.filter(({ name }) => plan.expected.consumers.includes(name) && !late.has(name));
  if (sent.length === 0 || !mayBeClustered(api)) return new Set();
  const ignored = await findIgnored(context, api, stream.name, sent);
  if (ignored.length > 0 && failsIfIgnored && canResend(stream)) throw consumersIgnored(stream.name);
  const consumers: ConsumerFacts[] = [];
  await inParallel(ignored, concurrency, async (consumer) => {
    if (!(await adopt(api, stream, consumer))) consumers.push(consumer);
  });
  await recreateConsumers(context, api, stream, { ...facts, consumers }).catch(ignoring());
  return new Set(consumers.map(({ name }) => name));
}

/** Whether another transfer gives better consumers than recreating them, and loses no publish. Pure. */
const canResend = (config: StreamConfig): boolean => (config.num_replicas ?? 1) > 1 && isUnopened(holderOf({ config }));

const consumersIgnored = (stream: string): RelightError =>
  new RelightError("RESTORE_MISMATCH", `the meta leader did not assign the restored consumers of "${stream}"`, {
    context: { stream, areConsumersIgnored: true },
  });

/** Asks the current leaders instead of trusting the plan, because an election can happen at any time. */
async function findIgnored(
  context: Context,
  api: JetStreamApi,
  stream: string,
  consumers: readonly ConsumerFacts[],
): Promise<readonly ConsumerFacts[]> {
  const clock = clockOf(context);
  let watchUntil: number | undefined;
  const probe = async (): Promise<readonly ConsumerFacts[] | undefined> => {
    const assigned = new Set(await api.consumerNames(stream, { timeoutMs }));
    const missing = consumers.filter(({ name }) => !assigned.has(name));
    if (missing.length === 0) return [];
    const [info, account] = await Promise.all([
      api.request<StreamInfo>(`STREAM.INFO.${stream}`, undefined, { timeoutMs }),
      api.request<AccountInfo>("INFO", undefined, { timeoutMs }),
    ]);
    if (!info.cluster?.name || !isAtLeast(versionInStreamInfo(info), 2, 15)) return [];
    if (!isAtLeast(versionInAccountInfo(account), 2, 15)) return missing;
    watchUntil ??= clock.monotonic() + watchMs;
    return clock.monotonic() < watchUntil ? undefined : [];
  };
  const patience = { ...timings.twoElections, everyMs: 5, longestPauseMs: 100 };
  const ask = () =>
    probe().catch((error: unknown) => {
      if (!gotNoAnswer(error) && !isUnansweredList(error)) throw error;
      return undefined;
    });
  return (await until(context, patience, ask).catch(ignoring())) ?? [];
}

/**
 * A request to create the consumer assigns the restored one, with its position. Returns whether that was enough. Other
 * replicas would start without the position, so such a consumer is deleted again, which only an assigned one can be.
 */
async function adopt(api: JetStreamApi, stream: StreamConfig, consumer: ConsumerFacts): Promise<boolean> {
  const subject = `${stream.name}.${consumer.name}`;
  const request = { stream_name: stream.name, config: recreatedConsumer(consumer, stream, api.hostVersion) };
  const info = await api.request<ConsumerInfo>(`CONSUMER.CREATE.${subject}`, request).catch(ignoring());
  const hasPosition =
    info !== undefined && info.delivered.consumer_seq >= (consumer.state?.delivered.consumer_seq ?? 0);
  if (hasPosition && (stream.num_replicas ?? 1) === 1) return true;
  // An interest stream would drop the consumer's backlog.
  if (stream.retention !== "interest") await api.request(`CONSUMER.DELETE.${subject}`).catch(ignoring());
  return false;
}

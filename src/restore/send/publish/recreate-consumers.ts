import { ignoring, isRelightError } from "../../../errors.ts";
import type { ArchiveFacts, ConsumerFacts } from "../../../formats/directory/archive-facts.ts";
import { adaptConsumer, withFields } from "../../../jetstream/adapt-consumer.ts";
import { gotNoAnswer } from "../../../jetstream/api-error.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import { isLongLivedConsumer } from "../../../jetstream/held-consumer.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { ServerVersion } from "../../../jetstream/server-version.ts";
import { timings } from "../../../jetstream/timings.ts";
import { versionRules } from "../../../jetstream/version-rules.ts";
import { retry } from "../../../system/until.ts";
import { formatConsumerNames } from "../../plan/consumer-names.ts";
import type { PreparedRestore } from "../../plan/prepare-restore.ts";
import { startWithin } from "./start-within.ts";

/**
 * The configuration that recreates a consumer. A create request cannot set a position, so a consumer that had started
 * gets a start sequence after its ack floor. If the acknowledged messages are gone, as in a work queue, it keeps its
 * deliver policy, so that its application's updates still succeed. Pure.
 */
export function recreatedConsumer(
  { name, config, state }: ConsumerFacts,
  stream: StreamConfig,
  version: ServerVersion,
  firstSequence = 1,
): Readonly<Record<string, unknown>> {
  const { metadata, ...rest } = config as { readonly metadata?: Readonly<Record<string, string>> | null };
  const fields: Record<string, unknown> = { ...rest, name };
  const userMetadata = Object.entries(metadata ?? {}).filter(([key]) => !key.startsWith("_nats."));
  if (userMetadata.length > 0) fields.metadata = Object.fromEntries(userMetadata);
  const adapted = withFields(fields, adaptConsumer(fields, { stream, version }).fields);
  const floor = state?.ack_floor.stream_seq ?? 0;
  // A consumer of new messages may have started without receiving any yet.
  const hasStarted = floor >= firstSequence || (state !== undefined && (config.deliver_policy ?? "all") !== "all");
  if (hasStarted && stream.retention !== "workqueue") {
    return {
      ...withFields(adapted, { opt_start_time: null }),
      deliver_policy: "by_start_sequence",
      opt_start_seq: floor + 1,
    };
  }
  return adapted;
}

/** Creates the consumers of an archive. Returns a note if another client had created any first. Throws API errors. */
export async function recreateConsumers(
  api: JetStreamApi,
  stream: StreamConfig,
  facts: Pick<ArchiveFacts, "consumers" | "streamLastSequence" | "messages" | "firstSequence">,
): Promise<string[]> {
  const { consumers, streamLastSequence } = facts;
  const first = facts.messages > 0 ? facts.firstSequence : Number.POSITIVE_INFINITY;
  const replaced: string[] = [];
  for (const consumer of consumers) {
    const config = startWithin(recreatedConsumer(consumer, stream, api.hostVersion, first), streamLastSequence);
    const attempts = await createConsumer(api, stream.name, consumer.name, config);
    if (attempts > 1) replaced.push(consumer.name);
  }
  return overtakenNotes(replaced);
}

export function overtakenNotes(names: readonly string[]): string[] {
  if (names.length === 0) return [];
  const which = formatConsumerNames(names.map((name) => ({ name })));
  return [
    `a client or a leader election reset ${which} during the restore, so there may be more duplicates than estimated`,
  ];
}

/** A controller may win the race again after each deletion. */
const maxAttempts = 5;

/**
 * Creates a consumer, and returns the number of attempts. A controller may have created it first, at the start of the
 * stream. No update can move that consumer, so it is deleted.
 */
async function createConsumer(api: JetStreamApi, stream: string, name: string, config: object): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    try {
      await api.request(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config });
      return attempt;
    } catch (error) {
      if (attempt === maxAttempts || !isRelightError(error) || error.context.errCode === undefined) throw error;
      await api.request(`CONSUMER.DELETE.${stream}.${name}`).catch(() => Promise.reject(error));
    }
  }
}

/** Whether the server can set a consumer to a sequence, as long as that is not before its start. Pure. */
export const canBeReset = (config: ConsumerFacts["config"], version: ServerVersion): boolean =>
  versionRules(version).resetsConsumers && /^(all|by_start_.*)$/.test(String(config.deliver_policy ?? "all"));

/** A durable consumer in memory forgets its position in a restore, unless its server can be told where it was. Pure. */
export const losesPosition = (config: ConsumerFacts["config"], version: ServerVersion): boolean =>
  config.mem_storage === true && !canBeReset(config, version);

/**
 * Resets the chosen consumers to their ack floors, where the server supports it. Returns whether it sent any request.
 * Failures are ignored here, because the verification of the stream reports them.
 */
export async function resetToFloors(
  api: JetStreamApi,
  { plan, facts }: PreparedRestore,
  isChosen: (consumer: ConsumerFacts) => boolean,
): Promise<boolean> {
  const chosen = facts.consumers.filter(isChosen).filter(({ name, config, state }) => {
    const isKept = isLongLivedConsumer(config) && plan.expected.consumers.includes(name);
    return isKept && Boolean(state?.ack_floor.stream_seq) && canBeReset(config, api.hostVersion);
  });
  for (const { name, state } of chosen) {
    const seq = (state?.ack_floor.stream_seq ?? 0) + 1;
    // In a cluster, nobody listens until the consumer has a leader.
    const reset = (): Promise<unknown> => api.request(`CONSUMER.RESET.${plan.stream}.${name}`, { seq });
    await retry({}, timings.assignment, reset, gotNoAnswer).catch(ignoring());
  }
  return chosen.length > 0;
}

/** Creates consumers that a server has dropped. Those that {@link resetToFloors} can move keep their deliver policy. */
export async function recreateDropped(
  api: JetStreamApi,
  stream: StreamConfig,
  { facts }: PreparedRestore,
  names: readonly string[],
): Promise<void> {
  const consumers = facts.consumers
    .filter(({ name }) => names.includes(name))
    .map((consumer) =>
      isLongLivedConsumer(consumer.config) && canBeReset(consumer.config, api.hostVersion)
        ? { ...consumer, state: undefined }
        : consumer,
    );
  await recreateConsumers(api, stream, { ...facts, consumers });
}

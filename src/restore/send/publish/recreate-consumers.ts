import { createInbox, nuid } from "@nats-io/nats-core";
import { ignoring, isRelightError, RelightError } from "../../../errors.ts";
import type { ArchiveFacts, ConsumerFacts } from "../../../formats/directory/archive-facts.ts";
import { adaptConsumer, withFields } from "../../../jetstream/adapt-consumer.ts";
import { gotNoAnswer } from "../../../jetstream/api-error.ts";
import type { ConsumerConfig, ConsumerInfo, StreamConfig } from "../../../jetstream/api-types.ts";
import { captureConsumerDescription, readerConfig } from "../../../jetstream/capture/own-consumers.ts";
import { held } from "../../../jetstream/held-consumer.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { ServerVersion } from "../../../jetstream/server-version.ts";
import { timings } from "../../../jetstream/timings.ts";
import { versionRules } from "../../../jetstream/version-rules.ts";
import type { Context } from "../../../system/context.ts";
import { retry } from "../../../system/until.ts";
import { formatConsumerNames } from "../../plan/consumer-names.ts";
import {
  chooseRecreationMethod,
  floorOf,
  type RecreationMethod,
  type StreamBounds,
} from "../../plan/consumer-positions.ts";
import { thresholdLimit } from "../../plan/workers-in-use.ts";
import { advanceConsumer, notAdvanced, readConsumer } from "./advance-consumer.ts";
import { startWithin } from "./start-within.ts";

/** The consumer's own configuration, as this server accepts it in a request. Pure. */
export function recreatedConsumer(
  { name, config }: ConsumerFacts,
  stream: StreamConfig,
  version: ServerVersion,
): ConsumerConfig {
  const { metadata, ...rest } = config as { readonly metadata?: Readonly<Record<string, string>> | null };
  const fields: Record<string, unknown> = { ...rest, name };
  const userMetadata = Object.entries(metadata ?? {}).filter(([key]) => !key.startsWith("_nats."));
  if (userMetadata.length > 0) fields.metadata = Object.fromEntries(userMetadata);
  return withFields(fields, adaptConsumer(fields, { stream, version }).fields);
}

type RecreatedFacts = StreamBounds & Pick<ArchiveFacts, "consumers">;

export interface Recreated {
  readonly notes: readonly string[];
  /** The sequence at which each moved consumer stands. It is below the ack floor if no matching message lies between. */
  readonly positions: ReadonlyMap<string, number>;
}

/** Creates the consumers of a stream that has all its messages. Throws API errors. */
export const recreateConsumers = (
  context: Context,
  api: JetStreamApi,
  stream: StreamConfig,
  facts: RecreatedFacts,
): Promise<Recreated> => new ConsumerRecreation(context, api, stream, facts, { isRepublished: false }).finish();

/**
 * Creates consumers by request, at their ack floors and with their own configurations. A consumer that has to be moved
 * is closed to its application until it is in position. If the move fails, the consumer gets a start sequence instead,
 * and the read-back reports the changed configuration.
 */
export class ConsumerRecreation {
  readonly #context: Context;
  readonly #api: JetStreamApi;
  readonly #stream: StreamConfig;
  readonly #facts: RecreatedFacts;
  readonly #methods: ReadonlyMap<ConsumerFacts, RecreationMethod>;
  /** The consumers to create while messages are published, by ascending ack floor. */
  readonly #waiting: ConsumerFacts[];
  /** The closed consumers that are in position. */
  readonly #moved = new Map<ConsumerFacts, ConsumerInfo>();
  /** The consumers that this run has created. Any other one of the same name belongs to a controller. */
  readonly #created = new Set<string>();
  readonly #overtaken = new Set<string>();

  constructor(
    context: Context,
    api: JetStreamApi,
    stream: StreamConfig,
    facts: RecreatedFacts,
    { isRepublished }: { readonly isRepublished: boolean },
  ) {
    this.#context = context;
    this.#api = api;
    this.#stream = stream;
    this.#facts = facts;
    const input = { stream, bounds: facts, version: api.hostVersion, isRepublished };
    this.#methods = new Map(facts.consumers.map((consumer) => [consumer, chooseRecreationMethod(consumer, input)]));
    this.#waiting = facts.consumers
      .filter((consumer) => this.#methods.get(consumer) === "while-publishing")
      .sort((a, b) => floorOf(a) - floorOf(b));
  }

  /** Whether {@link createDue} must run before the stream grows beyond `lastSequence`. */
  isDue(lastSequence: number): boolean {
    const next = this.#waiting[0];
    return next !== undefined && floorOf(next) <= lastSequence;
  }

  /** All replicas of the stream must end at `lastSequence`. */
  async createDue(lastSequence: number): Promise<void> {
    while (this.isDue(lastSequence)) await this.#createClosed(this.#waiting.shift() as ConsumerFacts);
  }

  /** Creates the remaining consumers, and opens all. The stream must have all its messages. */
  async finish(): Promise<Recreated> {
    await this.createDue(Number.POSITIVE_INFINITY);
    const positions = new Map<string, number>();
    for (const [consumer, method] of this.#methods) {
      if (method === "reset" || method === "fetch") await this.#createClosed(consumer);
      const moved = this.#moved.get(consumer);
      const isOpen = moved !== undefined && (await this.#open(consumer, moved).then(() => true, ignoringFailedMove));
      if (isOpen) positions.set(consumer.name, moved.delivered.stream_seq);
      else if (method === "create") await this.#create(consumer.name, this.#ownConfig(consumer));
      else await this.#create(consumer.name, this.#configWithStartSequence(consumer));
    }
    return { notes: overtakenNotes([...this.#overtaken]), positions };
  }

  #ownConfig(consumer: ConsumerFacts): ConsumerConfig {
    const config = recreatedConsumer(consumer, this.#stream, this.#api.hostVersion);
    // The server moves the start of such a consumer itself, and `#open` verifies that.
    const isPositionedByServer = this.#methods.get(consumer) === "while-publishing";
    return isPositionedByServer ? config : startWithin(config, this.#facts.streamLastSequence);
  }

  #configWithStartSequence(consumer: ConsumerFacts): ConsumerConfig {
    const start = Math.min(floorOf(consumer), this.#facts.streamLastSequence) + 1;
    const fields = { deliver_policy: "by_start_sequence", opt_start_seq: start, opt_start_time: null };
    return withFields(this.#ownConfig(consumer), fields);
  }

  async #createClosed(consumer: ConsumerFacts): Promise<void> {
    const moved = await this.#move(consumer).catch(ignoringFailedMove);
    if (moved) this.#moved.set(consumer, moved);
  }

  async #move(consumer: ConsumerFacts): Promise<ConsumerInfo> {
    const method = this.#methods.get(consumer);
    const floor = floorOf(consumer);
    // This comes first, because `max_consumers` may leave no room for it afterwards.
    const backlog = method === "fetch" ? await this.#countBacklog(consumer) : 0;
    const closedConfig = closedToClients(this.#ownConfig(consumer), this.#stream, this.#api.inboxPrefix);
    const info = await this.#create(consumer.name, closedConfig, "create");
    if (method !== "reset") return await advanceConsumer(this.#context, this.#api, { info, floor, backlog });
    await resetConsumerTo(this.#context, this.#api, this.#stream.name, consumer, this.#facts);
    return await readConsumer(this.#context, this.#api, info);
  }

  /** Lets the server count the messages after the ack floor that match the consumer's filters. */
  async #countBacklog(consumer: ConsumerFacts): Promise<number> {
    const { name: stream, consumer_limits: limits } = this.#stream;
    if (floorOf(consumer) >= this.#facts.streamLastSequence) return 0;
    const { filter_subject, filter_subjects } = consumer.config;
    const name = `relight_${nuid.next()}`;
    const reader = readerConfig(limits, { from: floorOf(consumer) + 1, inactiveNs: readerIdleNs });
    // An interest stream requires as many consumer replicas as it has itself.
    const replicas = this.#stream.retention === "interest" && { num_replicas: 0 };
    const config = {
      ...reader,
      ...replicas,
      name,
      description: captureConsumerDescription,
      filter_subject,
      filter_subjects,
    };
    const { num_pending } = await this.#put(name, config);
    await this.#api.request(`CONSUMER.DELETE.${stream}.${name}`);
    return num_pending;
  }

  async #open(consumer: ConsumerFacts, moved: ConsumerInfo): Promise<void> {
    const { delivered } = await readConsumer(this.#context, this.#api, moved);
    // A filtered consumer can start past its floor. After a fetch, its counted backlog proves that it has missed nothing.
    const lastProven = this.#methods.get(consumer) === "fetch" ? moved.delivered.stream_seq : 0;
    // The server may have moved it without a delivery, for example when the fillers were purged.
    const lastSkippable = Math.max(floorOf(consumer), this.#facts.firstSequence - 1, lastProven);
    const hasSkipped = delivered.consumer_seq === moved.delivered.consumer_seq && delivered.stream_seq > lastSkippable;
    if (hasSkipped) throw notAdvanced(moved, floorOf(consumer));
    const config = this.#ownConfig(consumer);
    // An update ignores `pause_until`.
    const { pause_until } = config;
    if (pause_until) await this.#api.request(`CONSUMER.PAUSE.${this.#stream.name}.${consumer.name}`, { pause_until });
    await this.#put(consumer.name, config);
  }

  /**
   * A controller may have created the consumer first. No update can move that one, so it is deleted if the server refuses
   * the request. With `create`, it refuses every update.
   */
  async #create(name: string, config: ConsumerConfig, action?: "create"): Promise<ConsumerInfo> {
    const subject = `${this.#stream.name}.${name}`;
    const remove = (): Promise<unknown> => this.#api.request(`CONSUMER.DELETE.${subject}`);
    if (this.#created.has(name)) await remove().catch(ignoring("API_ERROR"));
    for (let attempt = 1; ; attempt++) {
      try {
        const info = await this.#put(name, config, action);
        this.#created.add(name);
        return info;
      } catch (error) {
        if (attempt === maxAttempts || !isRelightError(error) || error.context.errCode === undefined) throw error;
        await remove().catch(() => Promise.reject(error));
        this.#overtaken.add(name);
      }
    }
  }

  #put(name: string, config: ConsumerConfig, action?: "create"): Promise<ConsumerInfo> {
    const stream = this.#stream.name;
    return this.#api.request(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config, action });
  }
}

/** A controller may win the race again after each deletion. */
const maxAttempts = 5;
const resetTimeoutMs = 2_000;
const readerIdleNs = 30_000_000_000;
/** A closed consumer is idle, and must outlive the restore. */
const closedIdleNs = 3_600_000_000_000;

const ignoringFailedMove = ignoring("API_ERROR", "PERMISSION_DENIED", "RESTORE_FAILED", "TIMEOUT");

/** Settings that would slow down or block the move, or publish advisories about it. An update sets them afterwards. */
const postponedFields = Object.fromEntries(
  "max_ack_pending max_batch max_bytes rate_limit_bps sample_freq pause_until priority_groups priority_policy priority_timeout"
    .split(" ")
    .map((field) => [field, null]),
);

/** A pull consumer refuses pulls that wait, as in a swap, and a push consumer delivers to an inbox. Pure. */
function closedToClients(own: ConsumerConfig, stream: StreamConfig, inboxPrefix: string | undefined): ConsumerConfig {
  const config: ConsumerConfig = withFields(own, {
    ...postponedFields,
    // Otherwise the server fills in a limit, and refuses that without acknowledgements.
    ...(own.ack_policy === "none" && { max_ack_pending: own.max_ack_pending ?? null }),
  });
  const idleNs = Math.min(closedIdleNs, thresholdLimit(stream));
  if (!own.deliver_subject) return held(config, idleNs);
  const threshold = own.inactive_threshold ? { inactive_threshold: idleNs } : {};
  return { ...config, ...threshold, deliver_subject: createInbox(inboxPrefix) };
}

/** Resets a consumer to its ack floor. Throws API errors, and RESTORE_FAILED if a replica might crash. */
export async function resetConsumerTo(
  context: Context,
  api: JetStreamApi,
  stream: string,
  consumer: ConsumerFacts,
  { firstSequence }: Pick<StreamBounds, "firstSequence">,
): Promise<void> {
  // The plan could not know where the cluster would place the replicas.
  const { cluster } = await retry(context, timings.twoElections, () => api.streamInfo(stream), gotNoAnswer);
  if (cluster?.replicas?.length && !versionRules(api.hostVersionIn(cluster.name)).resetsConsumers) {
    const message = `cannot reset consumer "${consumer.name}": a replica may be on a nats-server before 2.14`;
    throw new RelightError("RESTORE_FAILED", message, { context: { stream } });
  }
  // A `by_start_time` consumer starts at an existing message, and the server refuses any earlier sequence.
  const seq = Math.max(floorOf(consumer) + 1, firstSequence);
  const reset = (): Promise<unknown> =>
    api.request(`CONSUMER.RESET.${stream}.${consumer.name}`, { seq }, { timeoutMs: resetTimeoutMs });
  // In a cluster, a request before or during the consumer's election gets no response. Repeating a reset is harmless.
  await retry(context, timings.twoElections, reset, gotNoAnswer);
}

export function overtakenNotes(names: readonly string[]): string[] {
  if (names.length === 0) return [];
  const which = formatConsumerNames(names.map((name) => ({ name })));
  return [
    `a client or a leader election reset ${which} during the restore, so there may be more duplicates than estimated`,
  ];
}

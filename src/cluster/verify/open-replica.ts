import { isRelightError, RelightError } from "../../errors.ts";
import type { AccountInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { answerOverhead, largestPossible, linkLimit } from "../../jetstream/link-limit.ts";
import { isAtLeast } from "../../jetstream/server-version.ts";
import type { Context } from "../../system/context.ts";
import { pause } from "../../system/until.ts";
import { clusterRules } from "../state/version-hazards.ts";
import { AimedConsumer, type AimOptions, aimConsumer } from "./aim-consumer.ts";
import { directGet } from "./direct-get.ts";
import { fetchBatch } from "./fetch-batch.ts";
import { batchBytes, type Fetched, type OpenReplica, type ReplicaAccess, UnreadableReplica } from "./replica-access.ts";

export interface OpenReplicaOptions extends Context {
  readonly api: JetStreamApi;
  readonly info: StreamInfo;
  /** The number of the stream's replicas. */
  readonly replicas: number;
}

/** Why a stream's replicas cannot be read one by one. Continues the sentence "its content was not read: ". */
export interface NotReadable {
  readonly reason: string;
}

const withoutConsumer = {
  workqueue: "work queue streams do not allow an additional consumer",
  limits: "temporary consumers would use up max_consumers",
  interest: "a temporary consumer would affect interest-based retention",
} as const;

/**
 * Chooses how to read a stream's replicas without changing the stream. Consumers would affect which messages some
 * streams keep, and others have too few slots for them. These are read by direct gets.
 */
export async function replicasOf(options: OpenReplicaOptions): Promise<OpenReplica | NotReadable> {
  const { api, info, replicas, signal, clock } = options;
  const { config } = info;
  const { name: stream, retention = "limits", consumer_limits: limits } = config;
  const maxPayload = linkLimit(api, info);
  if (retention === "limits" && (await roomForConsumers(api, info)) >= replicas) {
    return (server) => new ConsumerAccess({ api, stream, limits, server, replicas, maxPayload, signal, clock });
  }
  const why = withoutConsumer[retention];
  if (!clusterRules([api.hostVersion.text]).batchDirectGet) {
    return { reason: `${why}, and reading replicas by direct get requires nats-server 2.11 or later` };
  }
  if (!config.allow_direct) {
    return { reason: `${why}, and direct get is disabled (allow_direct)` };
  }
  if (largestPossible(info) + answerOverhead > maxPayload) {
    return { reason: `${why}, and direct get responses may be too large for the leaf node connection` };
  }
  const reads = new DirectReads({ api, stream, replicas, signal, clock });
  return (server) => reads.open(server);
}

/** What servers allow from 2.15 on, if neither the stream nor the account has a limit. */
const defaultMaxConsumers = 1_000;

/** Each account is asked once, since a user without the permission would get an error in the server's log each time. */
const accounts = new WeakMap<JetStreamApi, Promise<AccountInfo | undefined>>();

/**
 * How many consumers may be added to a stream so that one slot stays free for the application. The limit of an account
 * or a tier applies to each of its streams. It is unknown to a user who may not ask for it.
 */
export async function roomForConsumers(api: JetStreamApi, { config, state }: StreamInfo): Promise<number> {
  const asked = accounts.get(api) ?? accountOf(api);
  accounts.set(api, asked);
  const account = await asked;
  const tier = account?.tiers?.[`R${config.num_replicas ?? 1}`] as Pick<AccountInfo, "limits"> | undefined;
  const limit = Math.min(limitOf(config.max_consumers), limitOf((tier ?? account)?.limits.max_consumers));
  const byDefault = !Number.isFinite(limit) && isAtLeast(api.hostVersion, 2, 15);
  // With more consumers than the default, the server must have another limit.
  const most = byDefault && state.consumer_count <= defaultMaxConsumers ? defaultMaxConsumers : limit;
  return most - state.consumer_count - 1;
}

async function accountOf(api: JetStreamApi): Promise<AccountInfo | undefined> {
  try {
    return await api.accountInfo();
  } catch (error) {
    if (isRelightError(error, "PERMISSION_DENIED")) return undefined;
    accounts.delete(api);
    throw error;
  }
}

interface ConsumerAccessOptions extends Omit<AimOptions, "from"> {
  /** The size of the largest message that the link to the server carries. */
  readonly maxPayload: number;
  /** A request ends after this much silence, in ms. Default: 5000. */
  readonly silenceMs?: number | undefined;
}

/** The most requests to a consumer that does not answer yet. */
const asks = 20;

/** Reads a replica through short-lived consumers on its server; see {@link aimConsumer}. */
class ConsumerAccess implements ReplicaAccess {
  readonly #options: ConsumerAccessOptions;
  #consumer: AimedConsumer | undefined;
  /** The next sequence that the consumer delivers. */
  #at = 0;

  constructor(options: ConsumerAccessOptions) {
    this.#options = options;
  }

  async fetch(from: number, batch: number): Promise<Fetched> {
    if (from !== this.#at) await this.renew();
    this.#consumer ??= await this.#aim(from);
    this.#at = from;
    const fetched = await this.#ask(this.#consumer, batch);
    this.#at = (fetched.sequences.at(-1) ?? from - 1) + 1;
    return fetched;
  }

  async renew(): Promise<void> {
    await this.#consumer?.remove();
    this.#consumer = undefined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.renew();
  }

  /** Requests messages. Retries, because a new consumer may not be known to all servers yet. */
  async #ask(consumer: AimedConsumer, batch: number): Promise<Fetched> {
    const { silenceMs = 5_000, signal, clock, stream, maxPayload } = this.#options;
    // Without a limit, a single message may be larger than a batch.
    const maxBytes = Math.min(batch > 1 ? batchBytes : Number.POSITIVE_INFINITY, maxPayload);
    for (let attempt = 1; ; attempt++) {
      const fetched = await fetchBatch(consumer, { batch, maxBytes, silenceMs, signal, clock });
      if (signal?.aborted) throw new RelightError("CANCELLED", `reading "${stream}" was cancelled`);
      if (fetched.end === "large" && batch === 1) {
        throw new UnreadableReplica("refused", "a message is too large for the leaf node connection");
      }
      if (fetched.end !== "gone" || fetched.sequences.length > 0 || attempt === asks) return fetched;
      await pause(this.#options, 50);
    }
  }

  async #aim(from: number): Promise<AimedConsumer> {
    const aimed = await aimConsumer({ ...this.#options, from });
    if (aimed instanceof AimedConsumer) return aimed;
    throw new UnreadableReplica(aimed.kind, aimed.reason);
  }
}

interface DirectReadsOptions extends Context {
  readonly api: JetStreamApi;
  readonly stream: string;
  /** The number of the stream's replicas. */
  readonly replicas: number;
  /** A request ends after this much silence, in ms. Default: 5000. */
  readonly silenceMs?: number | undefined;
}

/** The most requests until the wanted server answers, for each replica. The chance of a failure is 1 in 100,000. */
const triesPerReplica = 12;
const silencesBorne = 2;

/**
 * Reads a stream's replicas by direct gets. Any replica may answer, so requests are repeated until the wanted one does.
 * Answers of the others are kept for their own readers. Sends one request at a time.
 */
class DirectReads {
  readonly #options: DirectReadsOptions;
  /** The last answer of each server, with its request. */
  readonly #kept = new Map<string, { readonly question: string; readonly fetched: Fetched }>();
  #turn: Promise<unknown> = Promise.resolve();

  constructor(options: DirectReadsOptions) {
    this.#options = options;
  }

  /** Opens the replica on a server. */
  open(server: string): ReplicaAccess {
    const renew = async (): Promise<void> => {
      this.#kept.delete(server);
    };
    const fetch = (from: number, batch: number): Promise<Fetched> => {
      const answer = this.#turn.then(() => this.#draw(server, from, batch));
      this.#turn = answer.catch(() => {});
      return answer;
    };
    return { fetch, renew, [Symbol.asyncDispose]: renew };
  }

  async #draw(wanted: string, from: number, batch: number): Promise<Fetched> {
    const { api, stream, replicas, signal, clock, silenceMs = 5_000 } = this.#options;
    const question = `${from} ${batch}`;
    const others = new Set<string>();
    let silences = 0;
    for (let attempt = 0; attempt < triesPerReplica * replicas; attempt++) {
      const kept = this.#kept.get(wanted);
      this.#kept.delete(wanted);
      if (kept?.question === question) return kept.fetched;
      const { server, fetched } = await directGet({ api, stream, from, batch, silenceMs, signal, clock });
      if (signal?.aborted) throw new RelightError("CANCELLED", `reading "${stream}" was cancelled`);
      if (server === wanted) return fetched;
      // It is not known which server was silent.
      if (fetched.end === "silent" && ++silences > silencesBorne) return fetched;
      if (server !== null) this.#kept.set(server, { question, fetched });
      others.add(server ?? "an unknown server");
    }
    throw new UnreadableReplica(
      "missed",
      `the replica did not respond to direct get requests (responses came from ${[...others].sort().join(", ")})`,
    );
  }
}

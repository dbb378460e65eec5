import { isRelightError } from "../../errors.ts";
import type { AccountInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { answerOverhead, largestPossible, linkLimit } from "../../jetstream/link-limit.ts";
import { isAtLeast } from "../../jetstream/server-version.ts";
import { clusterRules } from "../state/version-hazards.ts";
import { ConsumerAccess } from "./consumer-access.ts";
import { DirectReads } from "./direct-reads.ts";
import type { OpenReplica } from "./replica-access.ts";

export interface OpenReplicaOptions {
  readonly api: JetStreamApi;
  readonly info: StreamInfo;
  /** The number of the stream's replicas. */
  readonly replicas: number;
  readonly signal?: AbortSignal | undefined;
}

/** Why a stream's replicas cannot be read one by one. Continues the sentence "its content was not read: ". */
export interface NotReadable {
  readonly reason: string;
}

const withoutConsumer = {
  workqueue: "a work queue does not allow another consumer",
  limits: "a consumer for each replica would leave no slot of max_consumers free",
  interest: "a new consumer would count as interest and change which messages the stream keeps",
} as const;

/**
 * Chooses how to read a stream's replicas without changing the stream. Consumers would affect which messages some
 * streams keep, and others have too few slots for them. These are read by direct gets.
 */
export async function replicasOf(options: OpenReplicaOptions): Promise<OpenReplica | NotReadable> {
  const { api, info, replicas, signal } = options;
  const { config } = info;
  const { name: stream, retention = "limits", consumer_limits: limits } = config;
  const maxPayload = linkLimit(api, info);
  if (retention === "limits" && (await roomForConsumers(api, info)) >= replicas) {
    return (server) => new ConsumerAccess({ api, stream, limits, server, replicas, maxPayload, signal });
  }
  const why = withoutConsumer[retention];
  if (!clusterRules([api.serverVersion.text]).batchDirectGet) {
    return { reason: `${why}, and servers before 2.11 do not say which replica answered a direct get` };
  }
  if (!config.allow_direct) {
    return { reason: `${why}, and its configuration does not allow direct gets (allow_direct)` };
  }
  if (largestPossible(info) + answerOverhead > maxPayload) {
    return { reason: `${why}, and the answer to a direct get may be too large for a leaf connection` };
  }
  const reads = new DirectReads({ api, stream, replicas, signal });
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
  const byDefault = !Number.isFinite(limit) && isAtLeast(api.serverVersion, 2, 15);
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

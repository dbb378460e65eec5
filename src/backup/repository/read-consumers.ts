import { isUnansweredList } from "../../jetstream/api-error.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import type { ConsumerList } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import { withCarriedState } from "../../repository/snapshots/carried-state.ts";
import type { StoredConsumer } from "../../repository/snapshots/stream-record.ts";
import { isSameJson } from "./same-json.ts";

export interface ListedConsumers {
  readonly consumers: readonly StoredConsumer[];
  /** Consumers that do not respond. They keep their stored state. */
  readonly missing: readonly string[];
  /** How many more consumers the stream has, whose names could not be listed. */
  readonly unlistedConsumers?: number | undefined;
}

export interface ConsumerRequest {
  readonly stream: string;
  /** From the stream's state. */
  readonly consumerCount: number;
  /** The consumers in the last backup. It is called only if they matter, because it may have to read a record. */
  readonly readStored: () => Promise<readonly StoredConsumer[]>;
  /** A restore deletes the stream after its safety backup, so that backup must have every consumer. */
  readonly isSafety?: boolean | undefined;
}

/** Lists the consumers of a stream. Throws what the API throws. */
export async function readConsumers({ api }: Pick<Session, "api">, request: ConsumerRequest): Promise<ListedConsumers> {
  const { stream, consumerCount, readStored, isSafety } = request;
  // A server that restarts without a meta leader may not know its consumers yet, so only a list proves a deletion.
  if (consumerCount === 0 && (await readStored()).length === 0) return { consumers: [], missing: [] };
  let list: ConsumerList;
  let unlistedConsumers = 0;
  try {
    list = await api.consumers(stream);
  } catch (error) {
    if (isSafety || !isUnansweredList(error)) throw error;
    // Only the meta leader lists consumers. Without one, the stored consumers are requested by name.
    const names = (await readStored()).map(({ name }) => name);
    list = await api.consumersByName(stream, names);
    unlistedConsumers = consumerCount - names.length;
  }
  const { missing } = list;
  const live = list.consumers.filter(({ config }) => !isOwnConsumer(config)).map(stableFields);
  const needsStored = missing.length > 0 || live.some(({ num_ack_pending }) => num_ack_pending > 0);
  const stored = new Map((needsStored ? await readStored() : []).map((consumer) => [consumer.name, consumer]));
  const consumers = [
    ...live.map((consumer) => withStoredState(consumer, stored.get(consumer.name))),
    ...[...stored.values()].filter(({ name }) => missing.includes(name)),
  ];
  return { consumers, missing, ...(unlistedConsumers > 0 && { unlistedConsumers }) };
}

/**
 * `exactState` lists a consumer's pending messages, which the API does not report. It stays valid if the consumer has
 * not moved. Otherwise it may be kept as `carriedState`, because what was acknowledged then is still acknowledged.
 */
function withStoredState(live: ConsumerInfo, stored: StoredConsumer | undefined): StoredConsumer {
  if (stored === undefined || live.num_ack_pending === 0) return live;
  const { exactState, carriedState: _carried, beforeFilterChange, stateRequestedAt, ...storedInfo } = stored;
  const current = stateRequestedAt === undefined ? live : { ...live, stateRequestedAt };
  const isUnmoved = exactState !== undefined && hasSamePending(storedInfo, live);
  return isUnmoved
    ? { ...current, exactState, ...(beforeFilterChange && { beforeFilterChange }) }
    : withCarriedState(current, stored);
}

/**
 * A NAK with a delay changes a timer but no counter. Only `delivered.last_active` shows it, so that must be compared too.
 *
 * That time also identifies the consumer, so its configuration and `created` may differ. A swap changes both when it holds
 * the consumer, and would otherwise need a snapshot while publishers are blocked.
 */
function hasSamePending(stored: ConsumerInfo, live: ConsumerInfo): boolean {
  const updated = live.delivered.last_active ? { config: live.config, created: live.created } : {};
  return isSameJson({ ...stored, ...updated, num_pending: live.num_pending }, live);
}

/** Removes fields that differ between two answers although nothing has changed. */
function stableFields(info: ConsumerInfo): ConsumerInfo {
  const { ts: _ts, cluster: _cluster, pause_remaining: _pause, push_bound: _bound, ...consumer } = info;
  return { ...consumer, num_waiting: 0 } as ConsumerInfo;
}

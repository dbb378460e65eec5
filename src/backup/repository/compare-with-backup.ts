import { isDeepStrictEqual } from "node:util";
import { isUnansweredList } from "../../jetstream/api-error.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import { comparedStream } from "../../jetstream/compared-config.ts";
import type { ConsumerList } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import type { StoredConsumer, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { stateDisagrees } from "./disagreement.ts";
import { listedState, type SeenStream, seeStream } from "./live-messages.ts";
import type { StoreContext } from "./store-context.ts";

/** A stream's current state, and whether it matches the last backup. */
export interface ComparedStream {
  readonly seen: SeenStream;
  readonly consumers: readonly StoredConsumer[];
  /** The stream before its consumers were asked. */
  readonly beforeConsumers: StreamInfo;
  /** Consumers that do not answer. They keep their state from the last record. */
  readonly missing: readonly string[];
  /** How many more consumers the stream has, whose names could not be listed. */
  readonly unlistedConsumers?: number | undefined;
  readonly isUnchanged: boolean;
  /** The state does not confirm the backup, so all its messages have to be compared. */
  readonly disagrees: boolean;
}

/** Reading a stream of this size again costs no more than a long list of its gaps. */
const smallBytes = 4 * 1024 * 1024;

/**
 * `listed` comes from the account's stream list, which was made when the run began. That is recent enough to detect an
 * unchanged stream. Throws if a request to the server fails.
 */
export async function compareWithBackup(
  { session, started, now, isSafety }: Pick<StoreContext, "session" | "started" | "now" | "isSafety">,
  listed: StreamInfo,
  known: StreamRecord | undefined,
): Promise<ComparedStream> {
  const isStill = known !== undefined && isSameStream(known, listed);
  const asked = isStill ? { info: listed, takenAt: started } : await seeStream(session, listed.config.name, now);
  const ofConsumers = {
    ...(await readConsumers(session, asked.info, known, { isSafety })),
    beforeConsumers: asked.info,
  };
  const { consumers } = ofConsumers;
  if (known === undefined) return { seen: asked, ...ofConsumers, isUnchanged: false, disagrees: false };
  const exact = await listedState(session, asked, now);
  const seen = exact ?? asked;
  const hasSameMessages = isSameStream(known, seen.info) && known.live.count === seen.info.state.messages;
  return {
    seen,
    ...ofConsumers,
    isUnchanged: hasSameMessages && (exact?.live.equals(known.live) ?? true) && isSame(known.consumers, consumers),
    disagrees: stateDisagrees(known, seen.info, exact?.live) || (!exact && seen.info.state.bytes <= smallBytes),
  };
}

/** Consumers that do not answer keep their state from `known`. Throws what the API throws. */
export async function readConsumers(
  session: Session,
  { config, state }: Pick<StreamInfo, "config" | "state">,
  known: Pick<StreamRecord, "consumers"> | undefined,
  { isSafety }: Pick<StoreContext, "isSafety"> = {},
): Promise<Pick<ComparedStream, "consumers" | "missing" | "unlistedConsumers">> {
  const stored = new Map(known?.consumers.map((one) => [one.name, one]));
  // A server that restarts without a meta leader may not know its consumers yet, so only a list proves a deletion.
  if (state.consumer_count === 0 && stored.size === 0) return { consumers: [], missing: [] };
  const { consumers, missing, isPartial } = await listConsumers(session, config.name, {
    knownNames: [...stored.keys()],
    isSafety,
  });
  const unlistedConsumers = isPartial ? state.consumer_count - stored.size : 0;
  const keepingState = (now: ConsumerInfo): StoredConsumer => {
    const was = stored.get(now.name);
    const isUnmoved =
      was?.exactState !== undefined && isSame({ ...was, exactState: undefined, num_pending: now.num_pending }, now);
    return isUnmoved ? { ...now, exactState: was.exactState } : now;
  };
  const own = consumers
    .filter((consumer) => !isOwnConsumer(consumer.config))
    .map(stableFields)
    .map(keepingState);
  const before = (known?.consumers ?? []).filter(({ name }) => missing.includes(name));
  return { consumers: [...own, ...before], missing, ...(unlistedConsumers > 0 && { unlistedConsumers }) };
}

/** Only the meta leader lists consumers. Without one, the known consumers are requested by name. */
async function listConsumers(
  { api }: Session,
  stream: string,
  { knownNames, isSafety }: { readonly knownNames: readonly string[] } & Pick<StoreContext, "isSafety">,
): Promise<ConsumerList & { readonly isPartial?: true }> {
  try {
    return await api.consumers(stream);
  } catch (error) {
    // A restore deletes the stream after its safety backup, so that backup must have every consumer.
    if (isSafety || !isUnansweredList(error)) throw error;
    return { ...(await api.consumersByName(stream, knownNames)), isPartial: true };
  }
}

/** Removes fields that differ between two answers although nothing has changed. */
function stableFields(info: ConsumerInfo): ConsumerInfo {
  const { ts: _ts, cluster: _cluster, pause_remaining: _pause, push_bound: _bound, ...consumer } = info;
  return { ...consumer, num_waiting: 0 } as ConsumerInfo;
}

const countedFields = ["messages", "bytes", "first_seq", "last_seq", "num_deleted", "consumer_count"] as const;

/** Compares only fields that the list of streams has too. */
const isSameStream = ({ created, cluster, config, state }: StreamRecord, now: StreamInfo): boolean =>
  created === now.created &&
  // A restore returns the stream to the cluster in its record.
  (cluster === undefined || !now.cluster?.name || cluster === now.cluster.name) &&
  // After a crash, other messages can fill the same sequences and give the same counts.
  state.last_ts === now.state.last_ts &&
  countedFields.every((field) => (state[field] ?? 0) === (now.state[field] ?? 0)) &&
  isSame(comparedStream(config), comparedStream(now.config));

/** Compares as JSON, so that undefined and missing fields are equal. */
const isSame = (one: unknown, other: unknown): boolean =>
  isDeepStrictEqual(JSON.parse(JSON.stringify(one)), JSON.parse(JSON.stringify(other)));

// The API reports only how many messages a consumer has pending, not which ones. That exact state is only in a server
// snapshot, which transfers the whole stream. This file decides when a snapshot is worth it, and extracts the states.

import { isRelightError } from "../../errors.ts";
import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import { idleV1, idleV2 } from "../../formats/archive/archive-sink.ts";
import { ArchiveWalk } from "../../formats/archive/archive-walk.ts";
import { encodeConsumerState } from "../../formats/filestore/consumer-state.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { requestSnapshot } from "../../jetstream/request-snapshot.ts";
import type { Session } from "../../jetstream/session.ts";
import { snapshotDesyncsQueue, snapshotDisturbsDeletes } from "../../jetstream/snapshot-hazards.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { StoredConsumer } from "../../repository/snapshots/stream-record.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { needsCapture } from "../stream/capture-archive.ts";
import { isWorthRefreshing, maxStreamBytes, refreshIntervalMs } from "./state-budget.ts";

/** A snapshot of such a stream costs no more than reading its new messages. */
const smallBytes = 4 * 1024 * 1024;
/** Up to this size a snapshot is worth it, if messages would be delivered again or early without it. */
const mediumBytes = 64 * 1024 * 1024;

type ArchivedState = NonNullable<ArchivedConsumer["state"]>;
type StateContext = Context & { readonly session: Session; readonly isSafety?: boolean | undefined };

/**
 * Adds each consumer's unacknowledged messages and their timers, if that is worth a server snapshot. Without them, a
 * restored consumer resumes from an older exact state (`carriedState`), or from its acknowledgement floor. `hasMoved`:
 * the consumers differ from those of the last backup.
 */
export async function readConsumerStates(
  context: StateContext,
  info: StreamInfo,
  consumers: readonly StoredConsumer[],
  hasMoved: boolean,
): Promise<readonly StoredConsumer[]> {
  const { session, isSafety } = context;
  const inexact = consumers.filter(lacksExactState);
  if (inexact.length === 0 || !canReadStates(session, info)) return consumers;
  // The stream is about to be deleted, so this is the last chance.
  if (isSafety) return await fetchExactStates(context, info, consumers);
  if (info.state.bytes > mediumBytes) return await refreshLargeStream(context, info, consumers);
  // If nothing has moved, the last run has already tried to get the missing states.
  if (!hasMoved) return consumers;
  const isHarmless = info.state.bytes <= smallBytes || !snapshotDisturbsDeletes(info.config, session.api.hostVersion);
  return isHarmless || inexact.some(hasAcksAboveFloor) ? await fetchExactStates(context, info, consumers) : consumers;
}

/** Whether a snapshot has the states of a stream's consumers, and a safety backup may take one. */
export function canReadStates(session: Session, info: StreamInfo): boolean {
  const { config, state, cluster } = info;
  const { hostVersion } = session.api;
  if (!snapshotHasStates(session, info, cluster?.name) || snapshotDesyncsQueue(config, hostVersion)) return false;
  return state.bytes <= mediumBytes || (state.bytes <= maxStreamBytes && !snapshotDisturbsDeletes(config, hostVersion));
}

/** The time of the request is stored even if the snapshot fails, so that the rate limit holds across runs. */
async function refreshLargeStream(
  context: StateContext,
  info: StreamInfo,
  consumers: readonly StoredConsumer[],
): Promise<readonly StoredConsumer[]> {
  const now = clockOf(context).now();
  const isRateLimited = consumers.some(
    ({ stateRequestedAt }) =>
      stateRequestedAt !== undefined && Math.abs(now - Date.parse(stateRequestedAt)) < refreshIntervalMs(info),
  );
  if (isRateLimited || !isWorthRefreshing(info, consumers, context.session.api.hostVersion)) return consumers;
  const stateRequestedAt = new Date(now).toISOString();
  const refreshed = await fetchExactStates(context, info, consumers);
  return refreshed.map((consumer) => (consumer.num_ack_pending > 0 ? { ...consumer, stateRequestedAt } : consumer));
}

/** Takes a server snapshot for the consumers' states. Returns them unchanged if the server refuses it. */
export async function fetchExactStates(
  context: StateContext,
  info: Pick<StreamInfo, "config" | "state">,
  consumers: readonly StoredConsumer[],
): Promise<readonly StoredConsumer[]> {
  try {
    return withExactStates(consumers, await archivedConsumers(context, info));
  } catch (error) {
    // Best effort: a missing permission or a busy server must not stop the backup of the messages.
    if (context.signal?.aborted || !isRelightError(error)) throw error;
    return consumers;
  }
}

const lacksExactState = ({ num_ack_pending, exactState }: StoredConsumer): boolean =>
  num_ack_pending > 0 && exactState === undefined;

const hasAcksAboveFloor = ({ delivered, ack_floor: floor, num_ack_pending: pending }: ConsumerInfo): boolean =>
  delivered.consumer_seq - floor.consumer_seq > pending;

/** Clusters of 2.15 omit consumer states from their snapshots. */
export const snapshotHasStates = (
  session: Session,
  info: Pick<StreamInfo, "config">,
  cluster: string | undefined,
): boolean => !needsCapture(session, info) && !(cluster && versionRules(session.api.hostVersion).writes === "v2");

async function archivedConsumers(
  { session, signal, isSafety }: StateContext,
  info: Pick<StreamInfo, "config" | "state">,
): Promise<readonly ArchivedConsumer[]> {
  const consumers: ArchivedConsumer[] = [];
  const consumer = (archived: ArchivedConsumer): void => void consumers.push(archived);
  // A v2 archive has its consumers before its messages, and a v1 archive after them. The server logs a snapshot that is
  // stopped early as failed, so that is done only where publishers may be waiting for it.
  const mayStopEarly = isSafety && info.state.bytes > smallBytes;
  let hasAllConsumers = false;
  const messages = (): void => {
    hasAllConsumers = true;
  };
  const walk = new ArchiveWalk({
    v1: () => ({ ...idleV1, consumer }),
    v2: () => ({ ...idleV2, consumer, messages }),
  });
  const connection = await session.dedicate();
  try {
    const snapshot = await requestSnapshot(session, connection, info, { signal });
    for await (const chunk of snapshot.chunks) {
      walk.push(chunk);
      if (!(mayStopEarly && hasAllConsumers)) continue;
      snapshot.cancel();
      return consumers;
    }
    walk.end();
    return consumers;
  } finally {
    await connection.close();
  }
}

/** Gives consumers with unacknowledged messages their states from an archive, unless those are older. Pure. */
export function withExactStates(
  consumers: readonly StoredConsumer[],
  archived: readonly ArchivedConsumer[],
): readonly StoredConsumer[] {
  const states = new Map(archived.map(({ name, state }) => [name, state]));
  return consumers.map((info) => {
    const state = info.num_ack_pending > 0 ? states.get(info.name) : undefined;
    if (state === undefined || state.delivered.consumer < info.delivered.consumer_seq) return info;
    return withExactState(info, state);
  });
}

function withExactState(consumer: StoredConsumer, state: ArchivedState): StoredConsumer {
  const { carriedState: _superseded, ...info } = consumer;
  const isSamePosition =
    state.delivered.consumer === info.delivered.consumer_seq && state.pending.length === info.num_ack_pending;
  const isPendingAboveFloor = (state.pending.stream[0] as number) > info.ack_floor.stream_seq;
  if (isSamePosition && isPendingAboveFloor) {
    // Prefer the API's sequences. The files may not reflect messages that a filter skipped or limits removed.
    const delivered = { ...state.delivered, stream: info.delivered.stream_seq };
    const ackFloor = { consumer: info.ack_floor.consumer_seq, stream: info.ack_floor.stream_seq };
    return { ...info, exactState: toBase64({ ...state, delivered, ackFloor }) };
  }

  // The consumer has moved since it was listed, so its position must come from the snapshot too.
  return {
    ...info,
    delivered: { consumer_seq: state.delivered.consumer, stream_seq: state.delivered.stream },
    ack_floor: { consumer_seq: state.ackFloor.consumer, stream_seq: state.ackFloor.stream },
    num_ack_pending: state.pending.length,
    exactState: toBase64(state),
  };
}

const toBase64 = (state: ArchivedState): string => Buffer.from(encodeConsumerState(state)).toString("base64");

import { nuid } from "@nats-io/nats-core";
import { isRelightError, RelightError } from "../../../errors.ts";
import type { EntryBatch } from "../../../formats/archive/archive-sink.ts";
import { type Message, messagesOf } from "../../../formats/message-batches.ts";
import { ApiErrorCode } from "../../../jetstream/api-error-codes.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { interimNames } from "../../../jetstream/restore-leftovers.ts";
import type { Session } from "../../../jetstream/session.ts";
import { timings } from "../../../jetstream/timings.ts";
import { readEdited } from "../../../source/read-edited.ts";
import { type Context, type EventContext, uncancelled } from "../../../system/context.ts";
import { until } from "../../../system/until.ts";
import type { PreparedRestore } from "../../plan/prepare-restore.ts";
import { inHomeCluster } from "../../plan/prepare-restore.ts";
import type { StreamRestoreEvent } from "../../plan/restore-plan.ts";
import { leftOutByMirrors, RemovedHeaders, withoutActedUpon } from "./acted-upon-headers.ts";
import { copyByMirror } from "./copy-by-mirror.ts";
import { gapConfig, type Interim, interimConfig } from "./interim-config.ts";
import { MessagePublisher } from "./message-publisher.ts";
import { recreateConsumers } from "./recreate-consumers.ts";

const emptyBytes = new Uint8Array(0);

/**
 * Restores a stream in memory to a server that cannot restore its archive: creates the stream, adds the messages with
 * their sequences, and then sets its configuration and consumers. Returns the differences from the backup, as
 * sentences.
 *
 * With the route `through-mirror` the server copies the messages from a temporary file stream, with their times. With
 * `by-message` they are published, and gaps are filled with messages that are deleted again.
 *
 * Throws RESTORE_FAILED, STREAM_EXISTS, TIMEOUT, CONNECTION_LOST, CANCELLED. It then removes what it created, if the
 * server can be reached.
 */
export async function publishRestore(
  session: Session,
  prepared: PreparedRestore,
  context: EventContext<StreamRestoreEvent>,
): Promise<string[]> {
  const { api } = session;
  const { plan, facts } = prepared;
  const { config } = plan;
  const id = nuid.next();
  const interim = interimConfig(inHomeCluster(prepared, config), api.serverVersion, id);
  try {
    const wantsMirror = plan.route === "through-mirror" && facts.messages > 0;
    const { fallbackReason, removed = new RemovedHeaders() } = wantsMirror
      ? await tryMirrorCopy(context, session, prepared, id)
      : {};
    const isMirrored = wantsMirror && fallbackReason === undefined;
    if (!isMirrored) await api.createStream(interim.config);
    await publishRemaining(context, session, prepared, { interim, removed, isMirrored });
    context.onEvent?.({ kind: "finishing", stream: config.name });
    const consumers = facts.consumers.filter(({ name }) => plan.expected.consumers.includes(name));
    const notes = await finalizeStream(session, config, () => recreateConsumers(api, config, { ...facts, consumers }));
    if (isMirrored) await api.deleteStream(interimNames.origin(config.name, id));
    const fallbackNote = `messages were republished with new timestamps because ${fallbackReason}`;
    return [...(fallbackReason === undefined ? [] : [fallbackNote]), ...removed.notes(), ...notes];
  } catch (error) {
    await removeInterim(session, config.name, id);
    throw toRestoreError(config.name, error);
  }
}

interface PublishOptions {
  /** The temporary configuration of the stream, and the subjects to publish to. */
  readonly interim: Interim;
  readonly removed: RemovedHeaders;
  readonly isMirrored: boolean;
}

/** What a server says if it has no room for the temporary stream. Its own limits are not visible beforehand. */
const capacityErrorCodes: ReadonlySet<unknown> = new Set([
  ApiErrorCode.storageExceeded,
  ApiErrorCode.insufficientResources,
  ApiErrorCode.streamsLimit,
  ApiErrorCode.noPeers,
]);

/** Returns the reason if the server has no room for the copy. Nothing is left of it then. */
async function tryMirrorCopy(
  context: EventContext<StreamRestoreEvent>,
  session: Session,
  prepared: PreparedRestore,
  id: string,
): Promise<{ readonly fallbackReason?: string; readonly removed: RemovedHeaders }> {
  const { plan, facts, source, edit, content } = prepared;
  const droppedHeaders = new RemovedHeaders();
  const refusal = await copyByMirror(context, session, {
    source,
    cut: edit?.spec,
    watch: {
      begin: () => (batch) => {
        for (const { headers } of messagesOf(batch)) droppedHeaders.add(leftOutByMirrors(headers));
      },
    },
    config: inHomeCluster(prepared, plan.config),
    id,
    messages: facts.messages,
    lastSequence: facts.lastSequence,
    onProgress: (messages) => context.onEvent?.(progressEvent(prepared, messages)),
  }).catch(async (error: unknown) => {
    if (!isRelightError(error) || !capacityErrorCodes.has(error.context.errCode)) throw error;
    // There is no fallback if a message cannot be published.
    if (content.unpublishable) throw error;
    return error;
  });
  if (!refusal) return { removed: droppedHeaders };
  return {
    fallbackReason: `there was no capacity for a temporary file stream (${refusal.message})`,
    removed: new RemovedHeaders(),
  };
}

/** Copies of the messages, a part at a time. */
async function* messagesToPublish(
  { signal }: Context,
  { source, plan, edit }: PreparedRestore,
): AsyncGenerator<Message[]> {
  const pending: Message[] = [];
  const begin = () => (batch: EntryBatch) => void pending.push(...messagesOf(batch));
  for await (const _part of readEdited(source, { format: "v2", config: plan.config, cut: edit?.spec, signal, begin })) {
    yield pending.splice(0);
  }
  yield pending;
}

/** Publishes the missing messages: all of them, or after a mirror only the gap after the last message. */
async function publishRemaining(
  context: EventContext<StreamRestoreEvent>,
  session: Session,
  prepared: PreparedRestore,
  { interim, removed, isMirrored }: PublishOptions,
): Promise<void> {
  const { api } = session;
  const { plan, facts } = prepared;
  const { name } = plan.config;
  const last = facts.streamLastSequence;
  if (isMirrored && facts.lastSequence === last) return;
  if (isMirrored) await api.updateStream(gapConfig(interim));
  else {
    // On every version, a purge up to a future sequence makes that the next sequence.
    const first = facts.messages > 0 ? facts.firstSequence : last + 1;
    if (first > 1) await api.request(`STREAM.PURGE.${name}`, { seq: first });
    if (facts.messages === 0) return;
  }
  const publisher = new MessagePublisher(context, api.connection, {
    stream: name,
    first: isMirrored ? facts.lastSequence + 1 : facts.firstSequence,
    inboxPrefix: session.apiOptions.inboxPrefix,
  });
  const rules = {
    version: api.serverVersion,
    stream: name,
    allowRollups: plan.config.allow_rollup_hdrs === true,
    allowTtl: plan.config.allow_msg_ttl === true,
  };
  // After a mirror copy, the stream has no subject transform, so fillers are published to their stored subject.
  const gapTo = isMirrored ? interim.gapStored : interim.gapTo;
  try {
    let gaps = 0;
    const fillUpTo = async (sequence: number): Promise<void> => {
      for (; publisher.next < sequence; gaps++) await publisher.publish(gapTo, emptyBytes, emptyBytes);
    };
    let published = 0;
    for await (const messages of isMirrored ? [] : messagesToPublish(context, prepared)) {
      for (const message of messages) {
        await fillUpTo(message.sequence);
        const { block, removed: names } = withoutActedUpon(message.headers, message.sequence, rules);
        removed.add(names);
        await publisher.publish(interim.publishTo(message.subject), block, message.payload);
      }
      published += messages.length;
      context.onEvent?.(progressEvent(prepared, published));
    }
    await fillUpTo(last + 1);
    await publisher.drained();
    if (gaps > 0) {
      await api.request(`STREAM.PURGE.${name}`, { filter: interim.gapStored }, { timeoutMs: 60_000 });
      await awaitPublishedReplicas(uncancelled(context), api, name);
    }
  } finally {
    publisher.close();
  }
}

/**
 * Sets the final configuration and creates the consumers. Retention `interest` comes last: without consumers the server
 * would delete the messages.
 */
async function finalizeStream<Result>(
  { api }: Session,
  config: StreamConfig,
  consumers: () => Promise<Result>,
): Promise<Result> {
  const interest = config.retention === "interest";
  const { sealed, ...open } = config;
  const first = interest ? { ...open, retention: "limits" as const } : open;
  await api.updateStream(first);
  const result = await consumers();
  if (interest || sealed) await api.updateStream(config);
  return result;
}

function progressEvent({ plan, backup, facts }: PreparedRestore, messages: number): StreamRestoreEvent {
  const { storedBytes: archiveBytes } = backup;
  const bytes = Math.round((archiveBytes * messages) / Math.max(1, facts.messages));
  return { kind: "sending", stream: plan.stream, bytes, totalBytes: archiveBytes };
}

/** Removes only what this run created. The caller looks for leftovers that could not be removed. */
async function removeInterim({ api }: Session, stream: string, id: string): Promise<void> {
  try {
    await api.deleteStream(interimNames.origin(stream, id));
    const info = await api.findStream(stream);
    if (info?.config.description === interimNames.description(id)) await api.deleteStream(stream);
  } catch {
    // The connection may be gone.
  }
}

function toRestoreError(stream: string, error: unknown): unknown {
  if (!isRelightError(error, "API_ERROR")) return error;
  if (error.context.errCode === ApiErrorCode.streamNameInUse) {
    return new RelightError("STREAM_EXISTS", `Stream "${stream}" already exists`, {
      cause: error,
      context: { stream },
    });
  }
  return new RelightError("RESTORE_FAILED", `failed to restore "${stream}": ${error.message}`, {
    cause: error,
    context: { ...error.context, stream },
  });
}

/**
 * Waits until the replicas of a stream have caught up, and checks three times, because a replica receives a change
 * shortly before it applies it. A consumer that starts on a replica with a deleted message counts that message forever.
 */
export async function awaitPublishedReplicas(context: Context, api: JetStreamApi, stream: string): Promise<void> {
  let consecutiveCleanPolls = 0;
  const haveCaughtUp = ({ cluster }: StreamInfo): boolean => {
    const others = cluster?.replicas ?? [];
    consecutiveCleanPolls = others.every(({ current, lag }) => current && (lag ?? 0) === 0)
      ? consecutiveCleanPolls + 1
      : 0;
    return others.length === 0 || consecutiveCleanPolls >= 3;
  };
  await until(context, timings.replication, () => api.streamInfo(stream), haveCaughtUp);
}

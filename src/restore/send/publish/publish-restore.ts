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
import { whyNoMirrorPromotion } from "../../../jetstream/version-rules.ts";
import { readEdited } from "../../../source/read-edited.ts";
import type { Context, EventContext } from "../../../system/context.ts";
import { until } from "../../../system/until.ts";
import type { PreparedRestore } from "../../plan/prepare-restore.ts";
import { inHomeCluster } from "../../plan/prepare-restore.ts";
import type { StreamRestoreEvent } from "../../plan/restore-plan.ts";
import { leftOutByMirrors, RemovedHeaders, withoutActedUpon } from "./acted-upon-headers.ts";
import { compactRaftLog } from "./compact-raft-log.ts";
import { copyByMirror } from "./copy-by-mirror.ts";
import { gapConfig, type Interim, interimConfig } from "./interim-config.ts";
import { MessagePublisher } from "./message-publisher.ts";
import { ConsumerRecreation, type Recreated } from "./recreate-consumers.ts";

const emptyBytes = new Uint8Array(0);

/**
 * Restores a stream in memory to a server that cannot restore its archive: creates the stream, adds the messages with
 * their sequences, and then sets its consumers and configuration. The notes of the result are the differences from the
 * backup.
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
): Promise<Recreated> {
  const { api } = session;
  const { plan, facts } = prepared;
  const { config } = plan;
  const id = nuid.next();
  const interim = interimConfig(inHomeCluster(prepared, config), api.hostVersion, id);
  try {
    const wantsMirror = plan.route === "through-mirror" && facts.messages > 0;
    const mirror = wantsMirror ? await tryMirrorCopy(context, session, prepared, id) : { isCopied: false, notes: [] };
    const notes = [...mirror.notes];
    const consumers = facts.consumers.filter(({ name }) => plan.expected.consumers.includes(name));
    const isRepublished = !mirror.isCopied;
    const recreation = new ConsumerRecreation(context, api, config, { ...facts, consumers }, { isRepublished });
    const destination = { context, session, prepared, interim, recreation };
    if (mirror.isCopied) await fillTrailingGap(destination);
    else notes.push(...(await createAndPublish(destination)));
    context.onEvent?.({ kind: "finishing", stream: config.name });
    // Until the final update the stream is marked as incomplete, so a kill cannot leave a closed consumer or an
    // uncompacted log behind.
    if ((config.num_replicas ?? 1) > 1) {
      const { streamLastSequence: lastSequence } = facts;
      const hasPublished = mirror.isCopied ? facts.lastSequence < lastSequence : facts.messages > 0;
      const published = { stream: config.name, lastSequence, unusedSubject: interim.gapStored };
      if (hasPublished) await compactRaftLog(context, api, published);
      else if (consumers.length > 0) await awaitPublishedReplicas(context, api, config.name);
    }
    const recreated = await recreation.finish();
    await finalizeStream(session, config);
    if (mirror.isCopied) await api.deleteStream(interimNames.origin(config.name, id));
    return { ...recreated, notes: [...notes, ...recreated.notes] };
  } catch (error) {
    await removeInterim(session, config.name, id);
    throw toRestoreError(config.name, error);
  }
}

interface Destination {
  readonly context: EventContext<StreamRestoreEvent>;
  readonly session: Session;
  readonly prepared: PreparedRestore;
  /** The temporary configuration of the stream, and the subjects to publish to. */
  readonly interim: Interim;
  readonly recreation: ConsumerRecreation;
}

/** What a server says if it has no room for the temporary stream. Its own limits are not visible beforehand. */
const capacityErrorCodes: ReadonlySet<unknown> = new Set([
  ApiErrorCode.storageExceeded,
  ApiErrorCode.insufficientResources,
  ApiErrorCode.streamsLimit,
  ApiErrorCode.noPeers,
]);

/**
 * If the server has no capacity for the copy, or the versions of the servers rule it out, nothing is left of it, and the
 * caller must publish the messages.
 */
async function tryMirrorCopy(
  context: EventContext<StreamRestoreEvent>,
  session: Session,
  prepared: PreparedRestore,
  id: string,
): Promise<{ readonly isCopied: boolean; readonly notes: readonly string[] }> {
  const { api } = session;
  const { plan, facts, source, edit, content } = prepared;
  const config = inHomeCluster(prepared, plan.config);
  const fallBack = (reason: string) => {
    if (!content.unpublishable)
      return { isCopied: false, notes: [`messages were republished with new timestamps because ${reason}`] };
    throw new RelightError("RESTORE_FAILED", `failed to restore "${plan.stream}": ${reason}`, {
      context: { stream: plan.stream },
      hint: "Finish the upgrade of the cluster, then rerun the command.",
    });
  };
  // Responses since the plan may have shown another server. The first gap that the mirror copies could crash it.
  const obstacle = whyNoMirrorPromotion(api.hostVersionIn(config.placement?.cluster), config.num_replicas);
  if (obstacle) return fallBack(obstacle);

  const droppedHeaders = new RemovedHeaders();
  const refusal = await copyByMirror(context, session, {
    source,
    cut: edit?.spec,
    watch: {
      begin: () => (batch) => {
        for (const { headers } of messagesOf(batch)) droppedHeaders.add(leftOutByMirrors(headers));
      },
    },
    config,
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
  if (refusal) return fallBack(`there was no capacity for a temporary file stream (${refusal.message})`);

  // A single replica may be on a server that only now has shown its version.
  const { cluster } = await api.streamInfo(config.name);
  const oldServer = whyNoMirrorPromotion(api.hostVersionIn(cluster?.name));
  if (!oldServer) return { isCopied: true, notes: droppedHeaders.notes() };
  await removeInterim(session, config.name, id);
  return fallBack(oldServer);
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

/** A mirror stops at the last message. If later ones had been deleted, this advances the stream past their sequences. */
async function fillTrailingGap(destination: Destination): Promise<void> {
  const { session, prepared, interim } = destination;
  const { lastSequence: lastMessageSequence, streamLastSequence } = prepared.facts;
  if (lastMessageSequence === streamLastSequence) return;
  await session.api.updateStream(gapConfig(interim));
  // The stream has no subject transform, so fillers are published to their stored subject.
  await publishWithFillers(destination, {
    firstSequence: lastMessageSequence + 1,
    fillerSubject: interim.gapStored,
    batches: [],
  });
}

/** Creates the stream and publishes all its messages. Returns notes for the operator. */
async function createAndPublish(destination: Destination): Promise<readonly string[]> {
  const { context, session, prepared, interim } = destination;
  const { plan, facts } = prepared;
  await session.api.createStream(interim.config);
  // On every version, a purge up to a future sequence makes that the next sequence.
  const firstSequence = facts.messages > 0 ? facts.firstSequence : facts.streamLastSequence + 1;
  if (firstSequence > 1) await session.api.request(`STREAM.PURGE.${plan.config.name}`, { seq: firstSequence });
  if (facts.messages === 0) return [];
  const batches = messagesToPublish(context, prepared);
  return await publishWithFillers(destination, { firstSequence, fillerSubject: interim.gapTo, batches });
}

interface PublishRequest {
  readonly firstSequence: number;
  readonly fillerSubject: string;
  readonly batches: AsyncIterable<Message[]> | Iterable<Message[]>;
}

/**
 * Publishes each message at its original sequence. Every unused sequence up to the end of the stream gets an empty
 * filler, which is purged afterwards. Returns notes about the headers that had to be removed.
 */
async function publishWithFillers(
  { context, session, prepared, interim, recreation }: Destination,
  { firstSequence, fillerSubject, batches }: PublishRequest,
): Promise<readonly string[]> {
  const { api } = session;
  const { plan, facts } = prepared;
  const { name } = plan.config;
  const publisher = new MessagePublisher(context, api.connection, {
    stream: name,
    first: firstSequence,
    inboxPrefix: session.apiOptions.inboxPrefix,
  });
  const headerRules = {
    version: api.hostVersion,
    stream: name,
    allowRollups: plan.config.allow_rollup_hdrs === true,
    allowTtl: plan.config.allow_msg_ttl === true,
  };
  const removedHeaders = new RemovedHeaders();
  try {
    let fillerCount = 0;
    const createDueConsumers = async (): Promise<void> => {
      await publisher.drained();
      if ((plan.config.num_replicas ?? 1) > 1) await awaitPublishedReplicas(context, api, name);
      await recreation.createDue(publisher.next - 1);
    };
    const fillUpTo = async (sequence: number): Promise<void> => {
      for (; ; fillerCount++) {
        if (recreation.isDue(publisher.next - 1)) await createDueConsumers();
        if (publisher.next >= sequence) return;
        await publisher.publish(fillerSubject, emptyBytes, emptyBytes);
      }
    };
    let messageCount = 0;
    for await (const messages of batches) {
      for (const message of messages) {
        await fillUpTo(message.sequence);
        const { block: headers, removed } = withoutActedUpon(message.headers, message.sequence, headerRules);
        removedHeaders.add(removed);
        await publisher.publish(interim.publishTo(message.subject), headers, message.payload);
      }
      messageCount += messages.length;
      context.onEvent?.(progressEvent(prepared, messageCount));
    }
    await fillUpTo(facts.streamLastSequence + 1);
    await publisher.drained();
    if (fillerCount > 0)
      await api.request(`STREAM.PURGE.${name}`, { filter: interim.gapStored }, { timeoutMs: 60_000 });
    return removedHeaders.notes();
  } finally {
    publisher.close();
  }
}

/** Sets the final configuration. Retention `interest` and the seal come last, once the stream is an ordinary one. */
async function finalizeStream({ api }: Session, config: StreamConfig): Promise<void> {
  const isInterest = config.retention === "interest";
  const { sealed, ...unsealed } = config;
  await api.updateStream(isInterest ? { ...unsealed, retention: "limits" } : unsealed);
  if (isInterest || sealed) await api.updateStream(config);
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

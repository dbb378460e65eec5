import { nuid } from "@nats-io/nats-core";
import { ignoring } from "../../errors.ts";
import { SubjectPattern } from "../../formats/subjects/subject-pattern.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { getMessage } from "../../jetstream/capture/read-by-message-get.ts";
import { mayGetMessages } from "../../jetstream/link-limit.ts";
import { ackIn } from "../../jetstream/permission-denied.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutSideSubject, withSideSubject } from "../../jetstream/set-aside-config.ts";
import { timings } from "../../jetstream/timings.ts";
import type { Context } from "../../system/context.ts";
import { until } from "../../system/until.ts";
import { rawHeaders } from "../send/publish/message-publisher.ts";
import { openStream } from "./block-publishers.ts";
import type { PlainPublish } from "./publish-spool.ts";

export interface StoredPublishes {
  /** The stream afterwards. */
  readonly info: StreamInfo;
  /** How many the stream has confirmed. */
  readonly stored: number;
  /** How many it has rejected or not confirmed, and the first reason. */
  readonly unconfirmed: number;
  readonly reason: string | undefined;
  /** They went to their own subjects, so that subscribers received them again. */
  readonly wasRepublished: boolean;
}

export interface Storing {
  /** The open stream. */
  readonly info: StreamInfo;
  readonly publishes: AsyncIterable<PlainPublish>;
  /** Whether to try a private subject first. */
  readonly isPrivate: boolean;
  /** The stream's last sequence before it was opened. */
  readonly openedAfter: number;
}

const maxBatch = { messages: 500, bytes: 4 * 1024 * 1024 };
const ackTimeoutMs = 30_000;

/**
 * Appends the publishes that a blocked stream has missed, in their order. None is sent twice: after a timeout, it may
 * have been stored. Throws what the API and `publishes` throw.
 */
export async function storePublishes(context: Context, session: Session, storing: Storing): Promise<StoredPublishes> {
  const { name } = storing.info.config;
  const patterns = storing.info.config.subjects?.map((subject) => new SubjectPattern(subject)) ?? [];
  const isSuperseded = supersededFinder(session, storing);
  const result = { info: storing.info, stored: 0, unconfirmed: 0, reason: undefined as string | undefined };
  let prefix: string | undefined;
  let batch: PlainPublish[] = [];
  let batchBytes = 0;
  const send = async (): Promise<void> => {
    prefix ??= storing.isPrivate ? await addSideSubject(session, name) : "";
    for (const reason of await sendBatch(context, session, storing.info, batch, prefix)) {
      if (reason === undefined) result.stored++;
      else result.unconfirmed++;
      result.reason ??= reason;
    }
    batch = [];
    batchBytes = 0;
  };
  try {
    for await (const publish of storing.publishes) {
      // A replacement can have other subjects than the stream that it has replaced.
      if (!patterns.some((pattern) => pattern.covers(publish.subject)) || (await isSuperseded(publish))) continue;
      batch.push(publish);
      batchBytes += publish.payload.length;
      if (batch.length >= maxBatch.messages || batchBytes >= maxBatch.bytes) await send();
    }
    if (batch.length > 0) await send();
  } finally {
    if (prefix !== undefined && storing.isPrivate) result.info = await removeSideSubject(session, name);
  }
  return { ...result, wasRepublished: prefix === "" };
}

/** Returns the prefix of the private subjects, or "" if the server refuses them. */
async function addSideSubject(session: Session, stream: string): Promise<string> {
  const { config, prefix } = withSideSubject((await session.api.streamInfo(stream)).config, nuid.next());
  return (await openStream(session, config).catch(ignoring("API_ERROR"))) ? prefix : "";
}

/** Also cleans up after a killed run. Throws what the API throws. */
export async function removeSideSubject(session: Session, stream: string): Promise<StreamInfo> {
  const info = await session.api.streamInfo(stream);
  const config = withoutSideSubject(info.config);
  return config === info.config ? info : await openStream(session, config);
}

/** Where a stream keeps one message for each subject, an older publish must not overwrite one made since the opening. */
function supersededFinder(
  { api }: Session,
  { info, openedAfter }: Storing,
): (publish: PlainPublish) => Promise<boolean> {
  const { name, max_msgs_per_subject, subject_transform } = info.config;
  const keepsLast = max_msgs_per_subject === 1 && !subject_transform && mayGetMessages(api, info);
  const bySubject = new Map<string, boolean>();
  return async ({ subject, headers }) => {
    const isRollup = headers.length > 0 && Buffer.from(headers).includes("\r\nNats-Rollup:");
    if (!keepsLast && !isRollup) return false;
    if (!bySubject.has(subject)) {
      const last = await getMessage(api, name, { last_by_subj: subject });
      bySubject.set(subject, (last?.seq ?? 0) > openedAfter);
    }
    return bySubject.get(subject) === true;
  };
}

/** Returns for each publish why it is not confirmed, or undefined. */
async function sendBatch(
  context: Context,
  { api }: Session,
  { config }: StreamInfo,
  batch: readonly PlainPublish[],
  prefix: string,
): Promise<readonly (string | undefined)[]> {
  const { connection } = api;
  if (!config.no_ack) {
    const request = async ({ subject, headers, payload }: PlainPublish): Promise<string | undefined> => {
      const options = { timeout: ackTimeoutMs, ...rawHeaders(headers) };
      const ack = ackIn((await connection.request(prefix + subject, payload, options)).data);
      return ack.error?.description ?? (ack.stream === config.name ? undefined : "another subscriber answered");
    };
    return await Promise.all(batch.map((publish) => request(publish).catch((error: Error) => error.message)));
  }
  // A service would carry out a republished request a second time.
  const sendable = batch.filter(({ isRequest }) => prefix !== "" || !isRequest);
  const lastSequence = async (): Promise<number> => (await api.streamInfo(config.name)).state.last_seq;
  const before = await lastSequence();
  for (const { subject, headers, payload } of sendable)
    connection.publish(prefix + subject, payload, rawHeaders(headers));
  const after = await until(context, timings.assignment, lastSequence, (last) => last >= before + sendable.length);
  return batch.map((_, index) => {
    if (index >= sendable.length) return "requests to a service are not repeated";
    return index < after - before ? undefined : "the stream did not store them";
  });
}

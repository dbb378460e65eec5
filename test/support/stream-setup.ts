import assert from "node:assert/strict";
import type { NatsConnection } from "@nats-io/nats-core";
import { awaitInterest } from "./await-interest.ts";
import { eventually, waitTimeoutMs } from "./eventually.ts";
import { JsApiError, jsRequest } from "./js-request.ts";
import type { LiveModel } from "./live-model.ts";
import { type HeaderFields, publishAll } from "./publish.ts";
import type { OpenConfig, StreamFacts } from "./stream-info.ts";
import type { KindOptions } from "./stream-kind.ts";

const streamNotFound = 10059;
const noSuitablePeers = 10005;
const streamNotCreated = 10049;
const nameInUse = 10058;
/** "sequence 56 not found", "no message found". */
const isGone: readonly number[] = [10043, 10057];

/**
 * Creates a stream. Defaults: file storage, limits retention and the wanted replicas. Returns when the stream accepts
 * messages.
 */
export async function createStream(
  nc: NatsConnection,
  config: OpenConfig & { readonly name: string },
  options: KindOptions = {},
): Promise<StreamFacts> {
  const full = { retention: "limits", storage: "file", num_replicas: options.replicas ?? 1, ...config };
  const created = await settingUp<StreamFacts>(nc, `STREAM.CREATE.${config.name}`, full);
  if (!nc.info?.cluster) return created;
  // The stream's own server has answered. The client's server and the meta leader may not know the stream yet.
  await awaitInterest(nc, subjectsOf(config));
  await awaitListed(nc, config.name);
  return created;
}

/** Waits until the meta leader lists a stream. Before that, it refuses updates and deletions with "not found". */
async function awaitListed(nc: NatsConnection, name: string): Promise<void> {
  await eventually(async () => {
    const names: string[] = [];
    for (let total = 1; names.length < total && !names.includes(name);) {
      const page = await jsRequest<{ total: number; streams: string[] | null }>(nc, "STREAM.NAMES", {
        offset: names.length,
      });
      total = page.streams?.length ? page.total : 0;
      names.push(...(page.streams ?? []));
    }
    assert.ok(names.includes(name), `the meta leader does not list ${name}`);
  });
}

function subjectsOf(config: OpenConfig): readonly string[] {
  return Array.isArray(config.subjects) ? config.subjects.map(String) : [];
}

/** Creates a consumer: a durable one if `config` has `durable_name`, otherwise one with the given `name`. */
export async function createConsumer(
  nc: NatsConnection,
  stream: string,
  config: Readonly<Record<string, unknown>>,
): Promise<void> {
  const name = config.durable_name ?? config.name;
  const subject = `CONSUMER.CREATE.${stream}.${String(name)}`;
  const request = { stream_name: stream, config: { name, ack_policy: "explicit", ...config } };
  await settingUp(nc, subject, request);
}

/**
 * Sends a request to a new cluster or stream, and retries errors that mean nothing was done. The server may not know
 * the stream, its peers or its deletion yet. It also removes an account's directory after the last stream is deleted,
 * even if a new stream needs it.
 */
export async function settingUp<T>(nc: NatsConnection, subject: string, body: object): Promise<T> {
  const until = Date.now() + waitTimeoutMs;
  for (;;) {
    try {
      return await jsRequest<T>(nc, subject, body);
    } catch (error) {
      const code = error instanceof JsApiError ? error.errCode : 0;
      const early = nc.info?.cluster !== undefined && [streamNotFound, noSuitablePeers, nameInUse].includes(code);
      // Creating something again that exists has no effect.
      const lost = nc.info?.cluster && subject.includes(".CREATE.") && String(error).includes("TimeoutError");
      if (!(early || lost || code === streamNotCreated) || Date.now() > until) throw error;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}

/** Deletes one message. It is either overwritten with noise (erase, the server's default) or only marked as deleted. */
export async function deleteMessage(nc: NatsConnection, stream: string, seq: number, erase: boolean): Promise<void> {
  try {
    await settingUp(nc, `STREAM.MSG.DELETE.${stream}`, { seq, ...(erase ? {} : { no_erase: true }) });
  } catch (error) {
    // While a cluster is new, 2.10 sometimes processes a request twice, and the second answer arrives first.
    const twice = nc.info?.cluster !== undefined && error instanceof JsApiError && isGone.includes(error.errCode);
    if (!twice) throw error;
  }
}

/** Purges a stream: all of it, up to a sequence (exclusive), one subject, or all except the newest few. */
export async function purgeStream(
  nc: NatsConnection,
  stream: string,
  what: { readonly seq?: number; readonly filter?: string; readonly keep?: number } = {},
): Promise<void> {
  await settingUp(nc, `STREAM.PURGE.${stream}`, what);
}

/** Publishes `count` small messages, using the subjects in turn, and adds them to the model. */
export async function publishNumbered(
  nc: NatsConnection,
  model: LiveModel,
  count: number,
  subjectOf: (index: number) => string,
  headersOf: (index: number) => HeaderFields | undefined = () => undefined,
): Promise<void> {
  const messages = [];
  for (let i = 0; i < count; i++) {
    const subject = subjectOf(i);
    model.publish(subject);
    const headers = headersOf(i);
    messages.push({ subject, payload: `message ${i} of ${subject}`, ...(headers === undefined ? {} : { headers }) });
  }
  await publishAll(nc, messages);
}

/** Waits until a stream holds as much as the model says, for changes that the server makes by itself. */
export async function reachesModel(nc: NatsConnection, stream: string, model: LiveModel): Promise<void> {
  await eventually(async () => {
    const { state } = await jsRequest<StreamFacts>(nc, `STREAM.INFO.${stream}`);
    assert.deepEqual([state.messages, state.last_seq], [model.live.length, model.lastSeq], `messages of ${stream}`);
  });
}

/**
 * Waits until a stream's leader knows all its consumers. In a cluster, a consumer answers before that, and meanwhile an
 * interest stream removes messages that the new consumer has not seen.
 */
export async function awaitConsumers(nc: NatsConnection, stream: string, count: number): Promise<void> {
  await eventually(async () => {
    const { state } = await jsRequest<StreamFacts>(nc, `STREAM.INFO.${stream}`);
    assert.equal(state.consumer_count, count, `consumers that ${stream} knows`);
  });
}

/** What the manual tells a person to do who repairs a killed swap by hand. */
export async function removeTemporaryStreams(nc: NatsConnection): Promise<void> {
  const { streams } = await jsRequest<{ streams: string[] | null }>(nc, "STREAM.NAMES");
  for (const name of streams ?? []) if (/_relight_\w{22}$/.test(name)) await jsRequest(nc, `STREAM.DELETE.${name}`);
}

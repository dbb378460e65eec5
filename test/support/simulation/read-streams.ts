import assert from "node:assert/strict";
import type { NatsConnection } from "@nats-io/nats-core";
import { eventually } from "../eventually.ts";
import { JsApiError, jsRequest } from "../js-request.ts";
import type { ConsumerView, MessageView, StreamView } from "./history.ts";

/** The id, then padding that depends on it, so that a payload can be checked without a record of it. */
export const payloadOf = (id: number, bytes: number): string => `#${id} `.padEnd(bytes, `${(id * 7919) % 1000}-`);

/** A payload of this size marks a plain publish, which has its id in this header too. */
export const plainMessage = { bytes: 32, header: "Order-Id" } as const;

interface StreamInfo {
  readonly created: string;
  readonly config: Readonly<Record<string, unknown>>;
  readonly state: Readonly<Record<"messages" | "first_seq" | "last_seq" | "consumer_count", number>>;
  readonly cluster?: { readonly name?: string; readonly leader?: string };
}

interface ConsumerInfo {
  readonly created: string;
  readonly name: string;
  readonly config: { readonly filter_subject?: string };
  readonly delivered: { readonly stream_seq: number };
  readonly ack_floor: { readonly stream_seq: number };
  readonly num_ack_pending: number;
  readonly num_pending: number;
  readonly cluster?: StreamInfo["cluster"];
}

const noMessage = 10037;
const streamNotFound = 10059;
const hasLeader = ({ cluster }: StreamInfo | ConsumerInfo): boolean => !cluster || Boolean(cluster.leader);

export async function streamNames(nc: NatsConnection): Promise<string[]> {
  const list = () => jsRequest<{ streams: string[] | null }>(nc, "STREAM.NAMES", undefined, { timeout: 2_000 });
  return (await eventually(list)).streams ?? [];
}

/**
 * Reads a stream with plain API requests, and waits for elections. Undefined if it does not exist. `previous`: an earlier
 * read, if only publishers and workers can have touched the stream since.
 */
export function readStreamView(
  nc: NatsConnection,
  name: string,
  previous?: StreamView,
): Promise<StreamView | undefined> {
  return eventually(async () => {
    const info = await jsRequest<StreamInfo>(nc, `STREAM.INFO.${name}`, undefined, { timeout: 2_000 }).catch(
      unless(streamNotFound),
    );
    if (!info) return undefined;
    assert.ok(hasLeader(info), `${name} has no leader`);
    const { messages: messageCount, last_seq: lastSequence } = info.state;
    const hasOnlyGrown = previous && messageCount - previous.messageCount === lastSequence - previous.lastSequence;
    const messages = hasOnlyGrown
      ? [...previous.messages, ...(await readMessages(nc, name, previous.lastSequence + 1, lastSequence))]
      : await readMessages(nc, name, info.state.first_seq, lastSequence);
    const consumers = await readConsumers(nc, name, messages);
    return {
      created: info.created,
      config: settingsText(info.config),
      lastSequence,
      messageCount,
      messages,
      consumers,
    };
  });
}

const unless =
  (errCode: number) =>
  (error: unknown): undefined => {
    if (!(error instanceof JsApiError) || error.errCode !== errCode) throw error;
  };

async function readMessages(nc: NatsConnection, stream: string, first: number, last: number): Promise<MessageView[]> {
  type Answer = {
    readonly message: {
      readonly seq: number;
      readonly subject: string;
      readonly data?: string;
      readonly hdrs?: string;
    };
  };
  const messages: MessageView[] = [];
  for (let seq = Math.max(1, first); seq <= last;) {
    const request = jsRequest<Answer>(nc, `STREAM.MSG.GET.${stream}`, { seq, next_by_subj: ">" }, { timeout: 5_000 });
    const { message } = (await request.catch(unless(noMessage))) ?? {};
    if (!message || message.seq > last) break;
    const payload = Buffer.from(message.data ?? "", "base64").toString();
    const id = Number(/^#(\d+) /.exec(payload)?.[1]);
    const headers = Buffer.from(message.hdrs ?? "", "base64").toString();
    const lacksHeader = payload.length === plainMessage.bytes && !headers.includes(`${plainMessage.header}: ${id}\r`);
    if (id)
      messages.push({
        id,
        sequence: message.seq,
        subject: message.subject,
        isCorrupt: lacksHeader || payload !== payloadOf(id, payload.length),
      });
    seq = message.seq + 1;
  }
  return messages;
}

async function readConsumers(
  nc: NatsConnection,
  stream: string,
  messages: readonly MessageView[],
): Promise<StreamView["consumers"]> {
  type List = { readonly consumers: readonly ConsumerInfo[] | null; readonly missing?: readonly string[] };
  const { consumers, missing = [] } = await jsRequest<List>(nc, `CONSUMER.LIST.${stream}`, undefined, {
    timeout: 6_000,
  });
  // Mirrors, sources and Relight have consumers too.
  const isOurs = (name: string): boolean => /^c\d$/.test(name);
  const ours = (consumers ?? []).filter(({ name }) => isOurs(name));
  assert.ok(!missing.some(isOurs) && ours.every(hasLeader), `a consumer of ${stream} has no leader`);
  const sorted = ours.toSorted((a, b) => a.name.localeCompare(b.name));
  return Object.fromEntries(sorted.map((consumer) => [consumer.name, consumerView(consumer, messages)]));
}

function consumerView(consumer: ConsumerInfo, messages: readonly MessageView[]): ConsumerView {
  const { config, delivered, ack_floor: floor } = consumer;
  const matching = messages.filter(({ subject }) => subject.startsWith(config.filter_subject?.replace(/>$/, "") ?? ""));
  const ahead = matching.filter(({ sequence }) => sequence > delivered.stream_seq);
  // A new `last_per_subject` consumer leaves out the older messages of each subject.
  const isLast = (message: MessageView): boolean =>
    ahead.findLast(({ subject }) => subject === message.subject) === message;
  // A recount makes `num_pending` as low for one that leaves out nothing, but only a new one starts at a last message.
  const isUndercounted = consumer.num_pending < ahead.length;
  const skipsOlder =
    Reflect.get(config, "deliver_policy") === "last_per_subject" && isUndercounted && ahead.slice(0, 1).every(isLast);
  const between = matching.filter(({ sequence }) => sequence > floor.stream_seq && sequence <= delivered.stream_seq);
  return {
    created: consumer.created,
    config: settingsText(config),
    backlog: (skipsOlder ? ahead.filter(isLast) : ahead).map(({ id }) => id),
    inFlight: consumer.num_ack_pending > 0 ? between.map(({ id }) => id) : [],
  };
}

/** Servers of different versions add metadata and spell defaults differently, so those are left out. */
function settingsText(config: object): string {
  const isDefault = (value: unknown): boolean =>
    !value || value === -1 || value === "none" || JSON.stringify(value) === "{}";
  const withoutServerKeys = (key: string, value: unknown): unknown => (key.startsWith("_nats.") ? undefined : value);
  const settings = Object.entries(JSON.parse(JSON.stringify(config, withoutServerKeys)));
  return JSON.stringify(Object.fromEntries(settings.filter(([, value]) => !isDefault(value)).sort()));
}

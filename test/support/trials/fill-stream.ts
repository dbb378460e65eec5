import { hash } from "node:crypto";
import type { NatsConnection } from "@nats-io/nats-core";
import { jsRequest } from "../js-request.ts";
import { publishAll } from "../publish.ts";
import { answer, fetchAvailable } from "../pull.ts";
import type { OpenConfig } from "../stream-info.ts";
import { awaitConsumers, createConsumer, createStream } from "../stream-setup.ts";
import { idOf, type PlannedStream, type StreamSort } from "./round.ts";

const subjectsOf = ({ sort, name }: PlannedStream): string =>
  sort === "bucket" ? `$KV.${name.slice(3)}` : name.toLowerCase();

const configurations: Readonly<Record<StreamSort, OpenConfig>> = {
  log: {},
  capped: { max_msgs: 80 },
  queue: { retention: "workqueue" },
  interest: { retention: "interest" },
  bucket: { max_msgs_per_subject: 3, allow_rollup_hdrs: true, deny_delete: true, discard: "new" },
};

const consumersOf = (sort: StreamSort): readonly string[] => {
  if (sort === "bucket") return [];
  return sort === "interest" ? ["one", "two"] : ["one"];
};

/** Creates the stream on its planned servers. The servers may move it later. */
export async function createPlanned(
  nc: NatsConnection,
  stream: PlannedStream,
  servers: readonly string[],
): Promise<void> {
  const { name, sort, homes } = stream;
  const tags = servers.filter((server) => !homes.includes(server)).map((server) => `not:${server}`);
  const config = {
    name,
    subjects: [`${subjectsOf(stream)}.>`],
    allow_direct: true,
    num_replicas: homes.length,
    ...configurations[sort],
  };
  await createStream(nc, { ...config, placement: { tags } });
  const { config: full } = await jsRequest<{ config: OpenConfig }>(nc, `STREAM.INFO.${name}`);
  const { placement: _, ...anywhere } = full;
  await jsRequest(nc, `STREAM.UPDATE.${name}`, anywhere);
  const consumers = consumersOf(sort);
  for (const consumer of consumers) await addConsumer(nc, name, consumer);
  await awaitConsumers(nc, name, consumers.length);
}

/** Creates a consumer. An existing one stays unchanged. */
export async function addConsumer(nc: NatsConnection, stream: string, name: string): Promise<void> {
  await createConsumer(nc, stream, { durable_name: name, ack_wait: 3_600_000_000_000 });
}

export interface TrialMessage {
  readonly subject: string;
  readonly payload: string;
  /** The form that a snapshot has. */
  readonly stored: string;
}

/** A message with unique content. */
export function messageOf(stream: PlannedStream, content: string): TrialMessage {
  const subject = `${subjectsOf(stream)}.${content.at(-1)}`;
  const payload = `${idOf(stream)} ${content} `.repeat(5);
  return { subject, payload, stored: `${subject}  ${hash("sha256", payload, "hex").slice(0, 32)}` };
}

/**
 * Publishes more messages. `sent`: the number of earlier ones. Returns them by sequence, in the form that a snapshot
 * has.
 */
export async function publishMore(
  nc: NatsConnection,
  stream: PlannedStream,
  sent: number,
  count: number,
): Promise<ReadonlyMap<number, string>> {
  const messages = Array.from({ length: count }, (_, index) => messageOf(stream, `number ${sent + index}`));
  const acks = await publishAll(nc, messages);
  return new Map(messages.map(({ stored }, index) => [acks[index]?.seq ?? 0, stored]));
}

/** Every consumer fetches this many messages, or all that there are, and acknowledges all except the last. */
export async function workOff(nc: NatsConnection, { name, sort }: PlannedStream, count: number): Promise<void> {
  for (const consumer of consumersOf(sort)) {
    const taken = await fetchAvailable(nc, name, consumer, count);
    await answer(nc, taken.slice(0, -1));
  }
}

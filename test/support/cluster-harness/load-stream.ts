import assert from "node:assert/strict";
import type { NatsConnection } from "@nats-io/nats-core";
import { eventually } from "../eventually.ts";
import { fillStream } from "../fill.ts";
import { fetchMessages } from "../pull.ts";
import { readConsumer } from "../read-consumers.ts";
import type { OpenConfig } from "../stream-info.ts";
import { createConsumer, createStream } from "../stream-setup.ts";

/** Creates a stream with messages, and a consumer that received 20 of them and acknowledged none. */
export async function loadStream(
  nc: NatsConnection,
  config: OpenConfig & { readonly name: string },
  messages = 300,
): Promise<void> {
  const { name } = config;
  const subjects = [`${name.toLowerCase()}.>`];
  const copies = config.mirror !== undefined || config.sources !== undefined;
  await createStream(nc, { allow_direct: true, ...(copies ? {} : { subjects }), ...config });
  if (copies) return;
  await fillStream(nc, name, { messages, size: 300, kind: "json", subjects: [`${name.toLowerCase()}.a`] });
  await createConsumer(nc, name, { durable_name: `of-${name}`, ack_wait: 3_600_000_000_000 });
  await fetchMessages(nc, name, `of-${name}`, 20);
  // The server counts delivered messages a moment later.
  await eventually(async () => {
    const { num_ack_pending, delivered } = await readConsumer(nc, name, `of-${name}`);
    assert.deepEqual([num_ack_pending, delivered.stream_seq], [20, 20]);
  });
}

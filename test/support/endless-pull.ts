import assert from "node:assert/strict";
import { createInbox, type NatsConnection } from "@nats-io/nats-core";
import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";
import { eventually } from "./eventually.ts";
import { jsRequest } from "./js-request.ts";

/** Sends one pull without an expiry, as the worker of taskiq-nats does, and waits until the server has it. */
export async function pullEndlessly(nc: NatsConnection, stream: string, consumer: string): Promise<void> {
  const reply = createInbox();
  nc.subscribe(reply, { callback: () => {} });
  nc.publish(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`, JSON.stringify({ batch: 1 }), { reply });
  await eventually(async () =>
    assert.ok((await jsRequest<ConsumerInfo>(nc, `CONSUMER.INFO.${stream}.${consumer}`)).num_waiting > 0),
  );
}

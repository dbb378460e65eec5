import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { loadStream } from "../../../test/support/cluster-harness/load-stream.ts";
import { type ConfiguredServer, startConfiguredServer } from "../../../test/support/configured-server.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { AimedConsumer, aimConsumer } from "./aim-consumer.ts";
import { fetchBatch } from "./fetch-batch.ts";

/** Users of one account. "ivy" may only subscribe below her own prefix. */
const config = `
authorization {
  users: [
    { user: all, password: p }
    { user: ivy, password: p, permissions: { publish: ">", subscribe: "_I.ivy.>" } }
  ]
}`;

describe("a batch of messages from one replica", () => {
  let server: ConfiguredServer;
  before(async () => {
    server = await startConfiguredServer(config);
  });
  after(() => server.stop());

  it("arrives below the user's own inbox prefix, if the user may subscribe to nothing else", async () => {
    await using resources = new AsyncDisposableStack();
    const all = await connect({ servers: server.address, user: "all", pass: "p" });
    resources.defer(() => all.close());
    await loadStream(all, { name: "ORDERS", subjects: ["orders.>"] }, 20);
    const inboxPrefix = "_I.ivy";
    const ivy = await connect({ servers: server.address, user: "ivy", pass: "p", inboxPrefix });
    resources.defer(() => ivy.close());
    const api = new JetStreamApi(ivy, { inboxPrefix });
    const consumer = await aimConsumer({ api, stream: "ORDERS", server: "", replicas: 1, from: 1 });
    assert.ok(consumer instanceof AimedConsumer);
    resources.use(consumer);
    const { end, sequences } = await fetchBatch(consumer, { batch: 20, maxBytes: 1_000_000, silenceMs: 5_000 });
    assert.deepEqual([end, sequences.length], ["full", 20]);
  });
});

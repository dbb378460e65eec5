import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { remarkText } from "./remarks.ts";
import { workerWarnings } from "./workers-in-use.ts";

const api = { request: async () => ({}) } as unknown as JetStreamApi;

const consumer = (name: string, state: object = {}, config: object = {}): ConsumerInfo =>
  ({
    name,
    config: { durable_name: name, ack_policy: "explicit", ...config },
    delivered: {},
    num_waiting: 0,
    ...state,
  }) as unknown as ConsumerInfo;

async function restartWarnings(...consumers: readonly ConsumerInfo[]): Promise<readonly string[]> {
  const warnings = await workerWarnings(api, { name: "S" } as StreamConfig, consumers);
  return warnings.map(remarkText).filter((warning) => warning.includes("restart"));
}

describe("the restart warning in the plan of a swap", () => {
  const idle = consumer("idle");
  const push = consumer("push", { push_bound: true }, { deliver_subject: "inbox" });

  it("is one line for all pull consumers with waiting or recently active clients", async () => {
    const waiting = consumer("waiting", { num_waiting: 1 });
    const busy = consumer("busy", { delivered: { last_active: new Date().toISOString() } });
    const warnings = await restartWarnings(waiting, busy, idle, push);
    assert.equal(warnings.length, 1);
    assert.deepEqual(warnings.join().match(/"\w+"/g), ['"waiting"', '"busy"']);
  });

  it("is omitted for push consumers and idle pull consumers", async () => {
    assert.deepEqual(await restartWarnings(idle, push), []);
  });
});

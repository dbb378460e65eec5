import assert from "node:assert/strict";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { jetstreamManager } from "@nats-io/jetstream";
import { PageClient } from "../../../../test/support/page-client.ts";
import { RepositoryStory } from "../../../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../../../test/support/stream-setup.ts";
import { recordPolicy } from "../../../maintenance/retention/recorded-policy.ts";
import { holdSnapshot } from "../../../repository/retention/holds.ts";
import type { ActivityDocument } from "../activity/activity-log.ts";
import type { JobDocument, RestorePlanDocument, StreamDocument } from "../api.ts";
import type { RetentionDocument } from "../documents/retention-document.ts";

it("restores with --keep-order and --tail, and shows the result before the next backup", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { server, repository } = story;
  process.env.XDG_STATE_HOME = server.path("state");
  await createStream(server.nc, { name: "OTHER", subjects: ["OTHER.>"] });
  await story.backUp();
  const manualHold = await holdSnapshot(repository, "latest");
  await createStream(server.nc, { name: "ORDERS", subjects: ["ORDERS.>"], duplicate_window: 100e6 });
  const manager = await jetstreamManager(server.nc);
  await manager.consumers.add("ORDERS", { durable_name: "ship", ack_policy: "explicit" });
  const consume = async (count: number): Promise<readonly number[]> => {
    const consumer = await manager.jetstream().consumers.get("ORDERS", "ship");
    const messages = await Array.fromAsync(await consumer.fetch({ max_messages: count }));
    for (const message of messages) await message.ackAck();
    return messages.map(({ seq }) => seq);
  };
  await story.publish("ORDERS", 10);
  await consume(8);
  // A tail includes the duplicate window, which the server measures with its own clock.
  await sleep(1_200);
  await story.backUp();
  await using page = await PageClient.ofStory(story, ["restore"]);
  const address = { account: "$G", stream: "ORDERS" };
  const run = async (route: string, request: object): Promise<RestorePlanDocument> => {
    const plan = await page.post<RestorePlanDocument>(route, { ...address, ...request });
    const job = await page.ended(await page.post<JobDocument>("/api/restore", plan));
    assert.equal(job.state, "done", job.text);
    return plan;
  };

  await page.post("/api/restore/plan", { ...address, at: null, keepOrder: true }, 400);
  const tail = await run("/api/restore/plan", { at: null, as: "TAIL", tail: true });
  assert.match(tail.command, / --as TAIL --tail /);
  assert.match(tail.steps.join(), /starts at sequence 9/);
  assert.equal((await manager.streams.info("TAIL")).state.messages, 2);

  await purgeStream(server.nc, "ORDERS");
  await story.publish("ORDERS", 1);
  await consume(1);
  await story.backUp();
  assert.match((await run("/api/undo/plan", { keepOrder: true })).command, / --keep-order /);
  assert.deepEqual(await consume(3), [9, 10, 11]);
  const { row, supportsTail } = await page.get<StreamDocument>("/api/streams/%24G/ORDERS");
  assert.deepEqual([row.messages, supportsTail], [11, true]);

  await recordPolicy(repository, { last: 5, perStream: [{ match: "ORD*", last: 9 }] });
  const orders = await page.get<RetentionDocument>("/api/streams/%24G/ORDERS/retention");
  assert.deepEqual(orders.rules, ["keeps the last 9 backups"]);
  assert.deepEqual(
    orders.holds.map(({ until }) => typeof until),
    ["string"],
  );
  assert.deepEqual(await page.get("/api/streams/%24G/OTHER/retention"), {
    rules: ["keeps the last 5 backups"],
    holds: [{ snapshot: manualHold }],
  });
  const { rows } = await page.get<ActivityDocument>("/api/activity?kind=restore");
  assert.deepEqual(
    rows.map(({ result, durationMs = 0 }) => result === "ok" && durationMs > 0),
    [true, true],
  );
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import type { StreamState } from "../source/choose-state.ts";
import { RepositorySource } from "../source/repository-source.ts";
import { findStreams } from "../source/select-streams.ts";
import { observeTarget } from "./plan/observe-target.ts";
import { prepareRestore } from "./plan/prepare-restore.ts";
import { verifyRestore } from "./plan/read-content.ts";
import type { RestorePlan } from "./plan/restore-plan.ts";

async function stateOf({ repository }: RepositoryStory, stream: string, at?: string): Promise<StreamState> {
  const selection = { snapshot: "latest", at: at === undefined ? undefined : new Date(at), streams: [stream] };
  return (await findStreams(repository, selection))[0] ?? assert.fail(`no ${stream}`);
}

/** The plan from the description, and the one from all messages. */
async function plansOf(
  { repository, server }: RepositoryStory,
  state: StreamState,
  as?: string,
): Promise<readonly RestorePlan[]> {
  const source = new RepositorySource(repository, state);
  const described = prepareRestore(source, await source.describe(), await observeTarget(server.session), {
    ifExists: "fail",
    as,
  });
  return [described.plan, (await verifyRestore(described, {})).plan];
}

describe("a restore that is planned from a record", () => {
  it("gets the same plan as from the messages", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    const { api } = session;
    await createStream(nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    await createStream(nc, { name: "OLD", subjects: ["OLD.>"], max_age: 60_000_000_000 });
    await createStream(nc, { name: "EMPTY", subjects: ["EMPTY.>"] });
    await createStream(nc, {
      name: "KV_users",
      subjects: ["$KV.users.>"],
      max_msgs_per_subject: 1,
      allow_rollup_hdrs: true,
    });
    for (const stream of ["ORDERS", "OLD", "EMPTY"]) await story.publish(stream, 30);
    nc.publish("$KV.users.alice", "1");
    await api.request("STREAM.PURGE.EMPTY");
    for (const seq of [1, 7, 30]) await api.request("STREAM.MSG.DELETE.ORDERS", { seq });
    const config = { durable_name: "billing", ack_policy: "explicit", filter_subject: "ORDERS.1" };
    await api.request("CONSUMER.DURABLE.CREATE.ORDERS.billing", { stream_name: "ORDERS", config });
    await nc.flush();
    await story.backUp();
    await story.publish("ORDERS", 5);
    const between = await story.moment();
    await story.publish("ORDERS", 5);
    await story.backUp();
    const cases: readonly (readonly [stream: string, as?: string, at?: string])[] = [
      ...([["ORDERS"], ["ORDERS", "COPY"], ["ORDERS", "COPY", between], ["OLD", "COPY"]] as const),
      ...([
        ["EMPTY", "COPY"],
        ["KV_users", "KV_people"],
        ["KV_users", "PLAIN"],
      ] as const),
    ];
    for (const [stream, as, at] of cases) {
      const [described, verified] = await plansOf(story, await stateOf(story, stream, at), as);
      assert.deepEqual(described, verified, `${stream} ${as} ${at}`);
    }
  });

  it("expects all messages of a work queue that no consumer has acknowledged", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await createStream(nc, { name: "WORK", subjects: ["WORK.>"], retention: "workqueue" });
    const config = { durable_name: "worker", ack_policy: "explicit" };
    await session.api.request("CONSUMER.DURABLE.CREATE.WORK.worker", { stream_name: "WORK", config });
    await story.publish("WORK", 3);
    await story.backUp();
    const plans = await plansOf(story, await stateOf(story, "WORK"));
    assert.deepEqual(
      plans.map(({ expected }) => expected.atLeast),
      [3, 3],
    );
  });

  it("never takes a message for older than it is", async () => {
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    const moments = [await story.moment()];
    for (let run = 0; run < 3; run++) {
      for (let part = 0; part < 2; part++) {
        await story.publish("ORDERS", 4);
        moments.push(await story.moment());
      }
      await story.backUp();
    }
    const { lastBefore = assert.fail() } = await new RepositorySource(
      story.repository,
      await stateOf(story, "ORDERS"),
    ).describe();
    const found = moments.map((moment) => lastBefore(BigInt(Date.parse(moment)) * 1_000_000n));
    assert.deepEqual([found[0], found.at(-1)], [0, 24]);
    for (const [index, last] of found.entries()) assert.ok(index === 0 || (last > 0 && last <= 4 * index), `${found}`);
  });
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import type { StreamState } from "../source/choose-state.ts";
import { findStreams } from "../source/select-streams.ts";
import { StreamReader } from "../source/stream-reader.ts";
import { exportTemporarily } from "./export-streams.ts";
import { foreseeSource } from "./foresee-source.ts";
import type { RestorePlan, RestoreWishes } from "./plan/restore-plan.ts";
import { foreseeRestore, restoreStreams } from "./restore-streams.ts";

const wishesOf = (as?: string): RestoreWishes => ({ ifExists: "fail", ...(as === undefined ? {} : { as }) });

async function stateOf({ repository }: RepositoryStory, stream: string, at?: string): Promise<StreamState> {
  const selection = { snapshot: "latest", at: at === undefined ? undefined : new Date(at), streams: [stream] };
  return (await findStreams(repository, selection))[0] ?? assert.fail(`no ${stream}`);
}

/** The plan that is made from all messages. */
async function planOfExport(
  { repository, server }: RepositoryStory,
  state: StreamState,
  as?: string,
): Promise<RestorePlan> {
  await using exported = await exportTemporarily(repository, [state], {});
  const options = { stored: exported.stored, wishes: wishesOf(as), dryRun: true, tool: "test" };
  const [result] = await restoreStreams(server.session, options);
  return result?.plan ?? assert.fail(JSON.stringify(result));
}

describe("a restore that is planned without an export", () => {
  it("gets the same plan as with an export", async () => {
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
      const state = await stateOf(story, stream, at);
      const { source, changes } = (await foreseeSource(story.repository, state, wishesOf(as))) ?? assert.fail(stream);
      const plan = await foreseeRestore(session, source, wishesOf(as));
      const wanted = await planOfExport(story, state, as);
      const comparable = (all: readonly string[]): readonly string[] =>
        all.filter((change) => !change.startsWith("renamed "));
      const foreseen = { ...plan, changes: comparable([...changes, ...plan.changes]) };
      assert.deepEqual(foreseen, { ...wanted, changes: comparable(wanted.changes) }, `${stream} ${as} ${at}`);
    }
  });

  it("is not possible if consumer positions depend on the messages", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await createStream(nc, { name: "WORK", subjects: ["WORK.>"], retention: "workqueue" });
    const config = { durable_name: "worker", ack_policy: "explicit" };
    await session.api.request("CONSUMER.DURABLE.CREATE.WORK.worker", { stream_name: "WORK", config });
    await story.publish("WORK", 3);
    await story.backUp();
    assert.equal(await foreseeSource(story.repository, await stateOf(story, "WORK"), wishesOf()), undefined);
  });

  it("finds out which messages are too old, in any segment", async () => {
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
    const reader = await StreamReader.open(story.repository, await stateOf(story, "ORDERS"));
    const found = [];
    for (const moment of moments) found.push(await reader.lastBefore(BigInt(Date.parse(moment)) * 1_000_000n));
    assert.deepEqual(found, [0, 4, 8, 12, 16, 20, 24]);
  });
});

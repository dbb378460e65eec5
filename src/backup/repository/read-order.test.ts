import assert from "node:assert/strict";
import { it } from "node:test";
import { jsRequest } from "../../../test/support/js-request.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { inTurns } from "../../system/in-parallel.ts";

/** The names sort against the read order, so that an alphabetical run would fail. */
const configs = [
  { name: "Z_JOBS", subjects: ["jobs"], retention: "workqueue" },
  { name: "Y_PARSED", subjects: ["parsed"] },
  { name: "X_SCORED", subjects: ["scored"] },
  { name: "KV_totals", subjects: ["$KV.totals.>"], max_msgs_per_subject: 1 },
  { name: "OBJ_files", subjects: ["$O.files.C.>", "$O.files.M.>"], allow_rollup_hdrs: true },
];

it("RP-98: a snapshot has the results of all acknowledged work, and all that they refer to", async (context) => {
  await using story = await RepositoryStory.start("2.15");
  const { nc, session } = story.server;
  for (const config of configs) await jsRequest(nc, `STREAM.CREATE.${config.name}`, config);
  for (const stream of ["Z_JOBS", "Y_PARSED"]) {
    const config = { durable_name: "worker", ack_policy: "explicit" };
    await jsRequest(nc, `CONSUMER.CREATE.${stream}.worker`, { stream_name: stream, config });
  }
  let events = 0;
  const processEvent = async (): Promise<void> => {
    events++;
    await nc.request("jobs", "");
    const job = await fetchMessages(nc, "Z_JOBS", "worker", 1);
    await nc.request("parsed", "");
    await answer(nc, job);
    const parsed = await fetchMessages(nc, "Y_PARSED", "worker", 1);
    for (const subject of [`$O.files.C.${events}`, `$KV.totals.${events}`, "scored"]) await nc.request(subject, "");
    await answer(nc, parsed);
  };
  // One event passes through the whole pipeline before each of the backup's requests, so every race is lost.
  const oneAtATime = inTurns(1);
  for (const method of ["streams", "streamInfo", "consumers"] as const) {
    const original = session.api[method].bind(session.api) as (...args: unknown[]) => Promise<never>;
    context.mock.method(session.api, method, (...args: unknown[]) =>
      oneAtATime(async () => {
        await processEvent();
        return await original(...args);
      }),
    );
  }

  for (const run of ["first", "incremental"]) {
    const { snapshot } = await story.backUp();
    const records = await Array.fromAsync(snapshot.streams, ({ record }) => story.repository.readRecord(record));
    const recordOf = (name: string) => records.find(({ stream }) => stream === name) ?? assert.fail(name);
    const acknowledged = (name: string): number =>
      recordOf(name).consumers[0]?.ack_floor.stream_seq ?? assert.fail(name);
    const end = (name: string): number => recordOf(name).through;
    const ascending = [acknowledged("Z_JOBS"), end("Z_JOBS"), end("X_SCORED"), end("KV_totals"), end("OBJ_files")];
    assert.deepEqual(
      ascending,
      ascending.toSorted((a, b) => a - b),
      `the ${run} run`,
    );
    assert.ok(end("Z_JOBS") <= end("Y_PARSED"), `the ${run} run has the result of each finished job`);
    assert.ok(acknowledged("Y_PARSED") > 0 && acknowledged("Y_PARSED") <= end("Z_JOBS"), `the ${run} run`);
  }
});

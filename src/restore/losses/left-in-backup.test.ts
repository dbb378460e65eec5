import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MergeScene } from "../../../test/support/memory-jetstream/merge-scene.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { exitCodeOfRestore } from "../../results/restore-result-json.ts";
import { RestoreJob } from "../job/restore-job.ts";
import type { StreamRestoreResult } from "../job/restore-result.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import { countLeftInBackup } from "./left-in-backup.ts";

const hour = 3_600e9;

/** A backup of 10 messages, of which the first 6 are two hours old, and the worker has finished 2. */
async function withBacklog(settings: Partial<StreamConfig>, headers: Record<string, string> = {}): Promise<MergeScene> {
  const scene = new MergeScene(settings);
  for (let count = 1; count <= 6; count++) scene.stream.add("orders.a", `old${count}`, headers);
  scene.stream.messages = scene.stream.messages.map((old) => ({ ...old, time: old.time - BigInt(2 * hour) }));
  scene.publish(4);
  scene.stream.setConsumer("worker", 2);
  await scene.backUp();
  return scene;
}

const verdictOf = (result: StreamRestoreResult): unknown[] => [
  exitCodeOfRestore([result]),
  ...(result.lossReport?.onlyInBackup.map(({ reason, count }) => `${count} ${reason}`) ?? []),
];

describe("a backlog that has expired", () => {
  it("ends a merge with 3, and keeps the loss open until max_age is lifted", async () => {
    const scene = await withBacklog({ max_age: hour });
    scene.stream.purge();
    const result = await scene.undo();
    assert.deepEqual(verdictOf(result), [3, "4 expired"]);
    assert.equal(result.lossReport?.onlyInBackup[0]?.command?.words.at(-1), "--lift-max-age");
    assert.equal((await scene.openLosses()).length, 1);
    assert.deepEqual(verdictOf(await scene.undo({ liftMaxAge: true })), [0]);
    assert.deepEqual([scene.stream.texts.length, await scene.openLosses()], [10, []]);
  });

  it("is counted after an append, also by its TTL", async () => {
    const scene = await withBacklog({ allow_msg_ttl: true }, { "Nats-TTL": "1h" });
    scene.stream.purge();
    assert.deepEqual(verdictOf(await scene.undo({ append: true })), [3, "4 ttl"]);
  });

  it("is counted after a plain restore", async () => {
    const scene = await withBacklog({ max_age: hour });
    scene.stream.purgeBelow(7);
    await using job = new RestoreJob(scene.server.session, { tool: "test", choices: { ifExists: "fail" } });
    const expected = { messages: 10, firstSequence: 1, lastSequence: 10 };
    const plan = { stream: scene.name, config: scene.stream.config, expected } as RestorePlan;
    const sources = [scene.source(await scene.lastBackup())];
    const left = await countLeftInBackup(job, { plan, sources, returned: 4, done: {} });
    assert.deepEqual([left?.expired, left?.lastSequence, left?.missing], [4, 6, 0]);
  });

  it("keeps the loss open through a merge of latest, if only the record of a restore has that loss", async () => {
    const scene = await withBacklog({ max_age: hour });
    scene.server.streams.delete(scene.name);
    // A plain restore of the last backup ends without a backup too.
    scene.deniedWrites = /^snapshots\//;
    for (let run = 1; run <= 2; run++) {
      const result = await scene.undo({}, { request: { purpose: "merge" } });
      assert.deepEqual([verdictOf(result), (await scene.openLosses()).length], [[3, "4 expired"], 1], `run ${run}`);
    }
  });

  it("is no loss if the worker has received it since the backup", async () => {
    const scene = await withBacklog({ max_age: hour });
    scene.stream.setConsumer("worker", 10);
    scene.stream.purge();
    assert.deepEqual([verdictOf(await scene.undo()), await scene.openLosses()], [[0], []]);
  });

  it("does not concern a merge into a stream that has lost nothing", async () => {
    const scene = await withBacklog({ max_age: hour });
    scene.stream.purgeBelow(7);
    const sources = [scene.source(await scene.lastBackup())];
    assert.deepEqual(verdictOf(await scene.undo({}, { sources })), [0]);
  });
});

it("an earlier purge of a queue ends a merge with 3 only if the counters prove it", async () => {
  for (const isProven of [true, false]) {
    const scene = new MergeScene({ retention: "workqueue" });
    scene.publish(3);
    const entry = await scene.backUp();
    scene.stream.purge();
    const sources = [
      scene.source(entry, { relation: "before", unclear: { backup: "2027-01-04T10:00:00Z", isProven } }),
    ];
    assert.deepEqual(
      verdictOf(await scene.undo({}, { sources })),
      isProven ? [3, "null missing"] : [0, "null unclear"],
    );
  }
});

it("a backlog for which the stream has no room ends a merge with 3, and processed messages do not", async () => {
  for (const [newer, verdict] of [
    [2, [0, "2 limits"]],
    [3, [3, "3 limits"]],
  ] as const) {
    const scene = await withBacklog({ max_msgs: 10 });
    scene.stream.purge();
    scene.publish(newer);
    assert.deepEqual(verdictOf(await scene.undo()), verdict);
  }
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { widens } from "../../tested-versions.ts";
import { type Pipeline, planPipeline, summarizePipeline } from "./plan-pipeline.ts";
import { playPipelines } from "./play-pipelines.ts";

async function assertPasses(pipelines: readonly Pipeline[]): Promise<void> {
  for (const { violations, log } of await playPipelines(pipelines)) assert.deepEqual(violations, [], log.join("\n"));
}

describe("a pipeline that is backed up under load", () => {
  it("skips no work after a restore, finds its objects, and repeats no more than planned", async () => {
    const pipeline = planPipeline(7, 295, { version: "2.14", servers: 1 });
    assert.match(summarizePipeline(pipeline), /workqueue, fan-out, KV, objects, 2 accounts, incremental/);
    await assertPasses([pipeline]);
  });

  it("does so on three servers", widens, async () => {
    await assertPasses([1, 3, 295].map((number) => planPipeline(7, number, { version: "2.15", servers: 3 })));
  });
});

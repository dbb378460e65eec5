import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { describe, it } from "node:test";
import { inRepository } from "../support/kills/jobs.ts";
import { judgeTask } from "../support/kills/judge-task.ts";
import { killedSampleFile, killedSamples } from "../support/kills/killed-samples.ts";
import { layOutStage } from "../support/kills/saved-stage.ts";
import { StageHost } from "../support/kills/stage-host.ts";

describe("work that a release left unfinished when it was killed", { concurrency: 3 }, () => {
  for (const [name, { notes, sameHost, hasRealClock }] of Object.entries(killedSamples).reverse()) {
    it(`${name}: the same command finishes it on ${sameHost ? "that" : "a new"} host`, async () => {
      await using sample = await layOutStage(killedSampleFile(name));
      const { stage, task, soonAfter } = sample;
      for (const note of notes) assert.notDeepEqual(globSync(stage.path(note)), [], note);
      const home = sameHost ? "first" : "second";
      const host = new StageHost(stage, home, hasRealClock ? {} : soonAfter);
      for (const command of [task.command, ...(task.others ?? [])]) await host.succeed(command);
      await judgeTask(stage, task);
      // A note that stays would tell the next command that the stream is missing. A dead host keeps its own.
      assert.deepEqual(
        globSync(["**/*.bring-back.txt", `hosts/${home}/.local/**/*.bring-back.txt`], { cwd: stage.directory }),
        [],
      );
    });
  }

  it("a backup takes a stream that the killed run has deleted for no loss, while its notice counts", async () => {
    await using sample = await layOutStage(killedSampleFile("replace-from-repository"));
    const { stdout } = await new StageHost(sample.stage, "second", sample.soonAfter).run(
      `backup ${inRepository} --json`,
    );
    assert.deepEqual(JSON.parse(stdout.trim().split("\n").at(-1) ?? "").unexpected, [], stdout);
  });
});

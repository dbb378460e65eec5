import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { isLong, testSeed } from "../support/tested-versions.ts";
import { tellStory } from "../support/two-sites/tell-story.ts";

/** CI plays one story. The first seed in which somebody follows advice is 2. */
const seeds =
  isLong || process.env.RELIGHT_SEED ? Array.from({ length: isLong ? 12 : 3 }, (_, at) => testSeed + at) : [2];
const steps = isLong ? 30 : 12;

describe("two sites with random backups, failovers, rehearsals and accidents", () => {
  let followed = 0;
  after(() => assert.ok(followed > 0, "no story has followed any advice"));

  // Each story has its own time limit, because together they can take an hour on a busy machine.
  for (const seed of seeds) {
    it(`ST-40: no snapshot is lost, no loss is hidden, and no message crosses into the other site; seed ${seed}`, async () => {
      const log: string[] = [];
      const { advice, answers } = await tellStory(seed, steps, log).catch((error: unknown) => {
        throw new Error(log.join("\n"), { cause: error });
      });
      followed += advice + answers;
    });
  }
});

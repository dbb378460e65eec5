import { describe, it } from "node:test";
import { applicationStories, type Setting, workersGoOn } from "../support/application-stories.ts";
import { testedCases } from "../support/tested-versions.ts";

type Case = readonly [story: keyof typeof applicationStories, version: string, size: 1 | 3, way: Setting["way"]];

describe("what applications see of an undo", { concurrency: 4 }, () => {
  for (const size of testedCases<1 | 3>([1], 3)) {
    it(`MG-40, MG-58: nats.go goes on after a swap on ${size === 1 ? "a single server" : "three replicas"}`, async () => {
      await workersGoOn({ version: "2.15", size, way: "swap" }, ["go consume", "go fetch", "go ordered"]);
    });
  }

  for (const [story, version, size, way] of testedCases<Case>(
    [
      ["watcher", "2.15", 1, "swap"],
      ["full server", "2.15", 1, "swap"],

      ["interest origin", "2.15", 1, "swap"],
      ["schedule", "2.15", 1, "swap"],
    ],
    ["full server", "2.10", 1, "append"],
    ["full disk", "2.10", 1, "swap"],
    ["full disk", "2.15", 1, "append"],
    ["queue origin", "2.15", 1, "swap"],
    ["queue origin", "2.10", 1, "swap"],
    ["workers", "2.10", 3, "swap"],
    ["workers", "2.14", 1, "append"],
    ["full server", "2.14", 3, "swap"],
  )) {
    it(`MG-41, MG-42, MG-43: ${story}, ${way}, ${size} on ${version}`, async (test) => {
      if (!(await applicationStories[story]({ version, size, way }))) test.skip("this process may not mount a disk");
    });
  }
});

/** Each kind of step must be carried out in a scenario with real servers, because only that proves its effect. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

/** Steps that a person or time carries out. */
const nothingDone: readonly string[] = ["wait", "ask", "add-node"];

describe("the scenarios of recoveries", () => {
  const directory = import.meta.dirname;
  const stories = readdirSync(directory)
    .filter((name) => name.endsWith(".test.ts") && !import.meta.filename.endsWith(name))
    .map((name) => readFileSync(join(directory, name), "utf8"));
  const schema = readFileSync(join(directory, "../../../../schemas/cluster-plan.json"), "utf8");
  const { $defs } = JSON.parse(schema) as { $defs: { step: { properties: { kind: { enum: string[] } } } } };
  const kinds = $defs.step.properties.kind.enum.filter((kind) => !nothingDone.includes(kind));

  for (const id of [...kinds.map((kind) => `${kind}:`), "peer-remove:APP/"]) {
    it(`include the step ${id}`, () => {
      assert.ok(stories.some((story) => new RegExp(`["\`]${id}`).test(story)));
    });
  }
});

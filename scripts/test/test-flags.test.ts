import assert from "node:assert/strict";
import { it } from "node:test";
import { chooseTests } from "./choose-tests.ts";
import { parseTestFlags } from "./test-flags.ts";

it("requires every command to run only if no test is filtered out", () => {
  for (const args of [[], ["--all"]]) assert.equal(parseTestFlags(args).coversCommands, true);
  for (const arg of ["--unit", "--test-name-pattern=undo", "--part=1/2", "--more", "undo"])
    assert.equal(parseTestFlags([arg]).coversCommands, false, arg);
});

it("rejects an invalid name pattern", () => {
  assert.throws(() => parseTestFlags(["--test-name-pattern", "("]), /Invalid regular expression/);
});

it("runs both tiers with --all, but no full file", () => {
  const ciFiles = ["src/cli/incidents.test.ts", "src/time/duration.test.ts"];
  const passes = chooseTests([...ciFiles, "src/cli/mqtt.full.test.ts"], parseTestFlags(["--all"]));
  assert.deepEqual(passes, [["quick", ciFiles]]);
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { chooseTests, type TestChoices } from "./choose-tests.ts";

const unit = "src/formats/sequence-ranges.test.ts";
const story = "test/stories/killed-restores.test.ts";
const full = "test/stories/slow-links.full.test.ts";
const binary = "scripts/binary/one-file.full.test.ts";

const choose = (choices: Partial<TestChoices>): Readonly<Record<string, readonly string[]>> =>
  Object.fromEntries(
    chooseTests([full, story, unit, binary], { tier: "first", onlyBinary: false, words: [], ...choices }),
  );

describe("the choice of test files", () => {
  it("leaves the full files out of npm test, unless a word names the tier", () => {
    assert.deepEqual(choose({}), { quick: [unit, story] });
    assert.deepEqual(choose({ words: ["stories"] }), { quick: [story] });
    assert.deepEqual(choose({ words: ["links.full"] }), { quick: [full] });
  });

  it("gives a file with a server to the second tier, unless it is a story of kills or damage", () => {
    const other = "test/stories/twin-sites.test.ts";
    const filesOf = (tier: "first" | "second", words: string[] = []) =>
      chooseTests([story, other, unit], { tier, onlyBinary: false, words })[0]?.[1];
    assert.deepEqual(
      [filesOf("first"), filesOf("second"), filesOf("first", ["sites"])],
      [[unit, story], [other], [other]],
    );
  });

  it("has every file in the full run, and the commands once more with the one file", () => {
    assert.deepEqual(choose({ tier: "full" }), { long: [unit, story, full], binary: [binary, story] });
    assert.deepEqual(choose({ tier: "full", words: ["stories"] }), { long: [story, full] });
    assert.deepEqual(choose({ tier: "full", onlyBinary: true, words: ["stories"] }), { binary: [story] });
  });

  it("gives each file to exactly one part", () => {
    const parts = [1, 2].map((number) => choose({ tier: "full", part: { number, count: 2 } }));
    assert.deepEqual(parts, [
      { long: [unit, full], binary: [binary] },
      { long: [story], binary: [story] },
    ]);
  });
});

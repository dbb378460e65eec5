import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { chooseTests, type TestChoices } from "./choose-tests.ts";

const unit = "src/formats/sequence-ranges.test.ts";
const story = "test/stories/killed-restores.test.ts";
const full = "test/stories/slow-links.full.test.ts";
const binary = "scripts/binary/one-file.full.test.ts";

const choose = (choices: Partial<TestChoices>): Readonly<Record<string, readonly string[]>> =>
  Object.fromEntries(
    chooseTests([full, story, unit, binary], { isFull: false, onlyBinary: false, words: [], ...choices }),
  );

describe("the choice of test files", () => {
  it("leaves the full files out of npm test, unless a word names the tier", () => {
    assert.deepEqual(choose({}), { quick: [unit, story] });
    assert.deepEqual(choose({ words: ["stories"] }), { quick: [story] });
    assert.deepEqual(choose({ words: ["links.full"] }), { quick: [full] });
  });

  it("has every file in the full run, and the commands once more with the one file", () => {
    assert.deepEqual(choose({ isFull: true }), { long: [unit, story, full], binary: [binary, story] });
    assert.deepEqual(choose({ isFull: true, words: ["stories"] }), { long: [story, full] });
    assert.deepEqual(choose({ isFull: true, onlyBinary: true, words: ["stories"] }), { binary: [story] });
  });

  it("gives each file to exactly one part", () => {
    const parts = [1, 2].map((number) => choose({ isFull: true, part: { number, count: 2 } }));
    assert.deepEqual(parts, [
      { long: [unit, full], binary: [binary] },
      { long: [story], binary: [story] },
    ]);
  });
});

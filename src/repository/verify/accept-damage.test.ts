import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { acceptDamage } from "./accept-damage.ts";
import type { Damage } from "./findings.ts";

const damage = (pack: string, offsets?: readonly number[]): Damage => ({
  code: "REPOSITORY_DAMAGED",
  object: `packs/${pack}`,
  text: "it is damaged",
  streams: [],
  snapshots: [],
  offsets,
});

describe("accepted damage", () => {
  const cases: readonly (readonly [title: string, known: Damage, found: Damage, isCovered: boolean])[] = [
    ["the same segments", damage("a", [1, 2]), damage("a", [1, 2]), true],
    ["fewer segments, after a forget", damage("a", [1, 2]), damage("a", [2]), true],
    ["the same missing pack", damage("a"), damage("a"), true],
    ["a further segment", damage("a", [1]), damage("a", [1, 2]), false],
    ["a pack that has gone since", damage("a", [1]), damage("a"), false],
    ["another pack", damage("a"), damage("b"), false],
    ["an overwritten object", damage("a"), { ...damage("a"), code: "OBJECT_OVERWRITTEN" }, false],
  ];
  for (const [title, known, found, isCovered] of cases) {
    it(`RP-37: ${isCovered ? "covers" : "does not cover"} ${title}`, () => {
      const expected = (since: string) =>
        isCovered ? { damages: [], accepted: [{ ...found, since }] } : { damages: [found], accepted: [] };
      assert.deepEqual(acceptDamage([found], { earlier: [{ ...known, since: "then" }] }), expected("then"));
      assert.deepEqual(acceptDamage([found], { earlier: [], now: { at: "now", seen: [known] } }), expected("now"));
    });
  }

  it("ends when the object is whole again", () => {
    assert.deepEqual(acceptDamage([], { earlier: [{ ...damage("a"), since: "then" }] }).accepted, []);
  });
});

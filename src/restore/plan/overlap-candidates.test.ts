import assert from "node:assert/strict";
import { it } from "node:test";
import { subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { overlapCandidates } from "./overlap-candidates.ts";

it("overlap candidates include all overlapping streams, in order", () => {
  const subjects = ["a.b", "b.>", "*.c", "a", ">", "c.d.e", "a.*", "b"];
  const streams = subjects.map((subject) => ({ config: { name: subject, subjects: [subject, `x.${subject}`] } }));
  const list = [...streams, { config: { name: "none" } }] as unknown as StreamInfo[];
  const clashing = (among: readonly StreamInfo[], own: string): string[] =>
    among.filter(({ config }) => config.subjects?.some((one) => subjectsOverlap(one, own))).map((s) => s.config.name);
  for (const own of [...subjects, "x.a", "z"]) {
    assert.deepEqual(clashing(overlapCandidates(list, [own]), own), clashing(list, own), own);
  }
  assert.deepEqual(
    overlapCandidates(list, ["c.d"]).map(({ config }) => config.name),
    [">"],
  );
});

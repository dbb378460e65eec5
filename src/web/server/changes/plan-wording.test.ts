import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

const src = join(import.meta.dirname, "..", "..", "..");

/** The lines of the program that match, as "file: line". Commands are left out, because the web UI runs none of them. */
function findLines(patterns: readonly string[], text: RegExp): readonly string[] {
  return globSync(patterns, { cwd: src, exclude: ["**/*.test.ts", "cli/**"] }).flatMap((file) =>
    readFileSync(join(src, file), "utf8")
      .split("\n")
      .flatMap((line) => (text.test(line) ? `${file}: ${line.trim()}` : [])),
  );
}

it("names the restore command wherever the plan of an undo advises a flag that only that command has", () => {
  const ofUndo = ["restore/{merge,swap,choose}/**/*.ts", "restore/plan/plan-tail.ts", "source/merge/**/*.ts"];
  const advice = findLines(ofUndo, /Flag\.(?:as|ifExists|after|firstSeq|lastSeq|subject|subjectMap)\b/);
  assert.notDeepEqual(advice, []);
  // Whoever is told to omit or exchange a flag has passed it.
  assert.deepEqual(
    advice.filter((line) => !/restore command|Omit |instead of \$/.test(line)),
    [],
  );
});

it("writes no time of day without its date, which the browser needs to convert it", () => {
  assert.deepEqual(findLines(["**/*.ts"], /slice\(11\b.*UTC/), []);
});

import { globSync } from "node:fs";
import { importsWithin, needsOf } from "../test/test-needs.ts";

/** Tests that are further away would add minutes, and few kills. */
const maxSteps = 3;

const known = new Map<string, readonly string[]>();

/** The tests that `mutate` runs for a source file. Paths are relative to the project's root, where it has to be called. */
export function nearbyTests(file: string): readonly string[] {
  const tests =
    known.get(file) ??
    globSync("{src,test}/**/*.test.ts").filter(
      (test) => !test.endsWith(".full.test.ts") && importsWithin(test, file, maxSteps) && !needsOf(test).servers,
    );
  known.set(file, tests);
  return tests;
}

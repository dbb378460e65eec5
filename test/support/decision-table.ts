import assert from "node:assert/strict";
import { describe, it } from "node:test";

/** Declares a suite with one test for each row. `decide` must map the row's input to its expected result. */
export function decisionTable<Input>(
  title: string,
  decide: (input: Input) => unknown,
  rows: Readonly<Record<string, readonly [input: NoInfer<Input>, expected: unknown]>>,
): void {
  describe(title, () => {
    for (const [name, [input, expected]] of Object.entries(rows)) {
      it(name, async () => assert.deepEqual(await decide(input), expected));
    }
  });
}

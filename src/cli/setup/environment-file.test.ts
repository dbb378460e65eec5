import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { environmentLine, parseEnvironmentFile } from "./environment-file.ts";

/** The values are those that systemd 252 has read. */
const cases: readonly (readonly [text: string, variables: Record<string, string>])[] = [
  ["export A=1\nB=2", { B: "2" }],
  ["A=1 # from the vault  \n", { A: "1 # from the vault" }],
  ["# A=1\n ; B=2\nwords\n\n C = 3\r\nC=4\r\n", { C: "4" }],
  ["A='one\n\"two\" \\'\nB=it's\n", { A: 'one\n"two" \\', B: "it's" }],
  ['A="a\\"b\\nc\\\nd" \'e\' f"g"\n', { A: 'a"b\\ncdef"g"' }],
  ["A=a\\\nb\\ c\\ \nB=2=3", { A: "ab c ", B: "2=3" }],
];

describe("a service's file of variables", () => {
  it("is read as systemd reads it, and not as a shell would", () => {
    for (const [text, variables] of cases) assert.deepEqual(parseEnvironmentFile(text), variables, text);
  });

  it("gives back each value that setup has added", async () => {
    const values = fc.string({ unit: fc.constantFrom(..."a \t\n'\"\\`$#;=é") });
    await fc.assert(
      fc.property(values, values, (A, B) => {
        assert.deepEqual(parseEnvironmentFile(environmentLine("A", A) + environmentLine("B", B)), { A, B });
      }),
      { seed: 59 },
    );
  });
});

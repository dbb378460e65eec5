import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { FinishedFiles, tryTwice } from "./finished-files.ts";
import type { TestFileResult } from "./test-runner.ts";

const resultOf = (passed: string[], failed: string[]): TestFileResult => ({
  file: "x.test.ts",
  seconds: 1,
  passed,
  skipped: [],
  failed: failed.map((name) => ({ name, reason: "planted" })),
  output: "",
});

it("a test that passes only at its second try is flaky, and one that fails twice has failed", async () => {
  const tries = [resultOf(["a"], ["b", "c"]), resultOf(["a", "b"], ["c"])];
  const { passed, flaky, failed } = await tryTwice(async () => tries.shift() as TestFileResult);
  assert.deepEqual([passed, ...[flaky, failed].map((some) => some.map(({ name }) => name))], [["a"], ["b"], ["c"]]);
});

it("a stopped run knows its finished files, also after a torn line, and a complete one leaves nothing", (test) => {
  const directory = mkdtempSync(join(tmpdir(), "finished-"));
  test.after(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "run");
  const result = { ...resultOf(["a"], []), flaky: [] };
  new FinishedFiles(path).add("one", result);
  appendFileSync(path, '["two",{"fi');
  new FinishedFiles(path).add("three", result);
  const later = new FinishedFiles(path);
  assert.deepEqual(
    ["one", "two", "three"].map((key) => later.get(key)),
    [result, undefined, result],
  );
  later.forget();
  assert.equal(new FinishedFiles(path).get("one"), undefined);
});

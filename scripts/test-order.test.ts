import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import { inStartOrder } from "./test-order.ts";

it("the order of test files has each file once, and no cluster near the end", () => {
  const root = fileURLToPath(new URL("..", import.meta.url));
  const files = globSync("{src,test,scripts}/**/*.test.ts", { cwd: root }).map((file) => root + file);
  const ordered = inStartOrder(files);
  assert.deepEqual(ordered.toSorted(), files.toSorted());
  const last = ordered.slice(-Math.floor(ordered.length / 5));
  assert.deepEqual(
    last.filter((file) => /killed-recovery|site-kills|cluster-apply/.test(file)),
    [],
  );
});

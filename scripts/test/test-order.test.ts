import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { root } from "../project-root.ts";
import { inStartOrder } from "./test-order.ts";

it("the order of test files has each file once, and no cluster near the end", () => {
  const files = globSync("{src,test,scripts}/**/*.test.ts", { cwd: root }).map((file) => join(root, file));
  const ordered = inStartOrder(files);
  assert.deepEqual(ordered.toSorted(), files.toSorted());
  const last = ordered.slice(-Math.floor(ordered.length / 5));
  assert.deepEqual(
    last.filter((file) => /killed-recovery|site-kills|cluster-apply/.test(file)),
    [],
  );
});

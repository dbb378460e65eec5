import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { root } from "../project-root.ts";
import { decidingFiles } from "./deciding-files.ts";

it("the list for mutation tests names only files that exist", () => {
  const listed = Object.values(decidingFiles).flat();
  assert.deepEqual(
    listed.filter((file) => !existsSync(join(root, file))),
    [],
  );
});

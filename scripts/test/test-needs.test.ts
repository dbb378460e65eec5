import assert from "node:assert/strict";
import { it } from "node:test";
import { needsOf } from "./test-needs.ts";

it("the needs of a test file follow from what it imports", () => {
  assert.deepEqual(needsOf("src/formats/sequence-ranges.test.ts"), { servers: false, build: false });
  assert.deepEqual(needsOf("src/backup/repository/evidence.test.ts"), { servers: true, build: false });
  assert.deepEqual(needsOf("src/cli/repository-commands.test.ts"), { servers: true, build: true });
  assert.equal(needsOf("src/web/server/page-files.ts").build, true);
  assert.deepEqual(needsOf("scripts/package/install.full.test.ts"), { servers: true, build: true });
});

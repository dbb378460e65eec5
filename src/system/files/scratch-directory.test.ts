import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdir, rm } from "node:fs/promises";
import { basename } from "node:path";
import { it } from "node:test";
import { scratchDirectory } from "./scratch-directory.ts";

it("a new scratch directory removes those of dead processes, and keeps those of running ones", async (context) => {
  const parent = await scratchDirectory();
  context.after(() => rm(parent, { recursive: true }));
  const first = await scratchDirectory(parent);
  const script = "(await import(process.argv[1])).scratchDirectory(process.argv[2])";
  execFileSync(process.execPath, [
    "--input-type=module",
    "-e",
    script,
    import.meta.resolve("./scratch-directory.ts"),
    parent,
  ]);
  assert.equal((await readdir(parent)).length, 2);
  const second = await scratchDirectory(parent);
  assert.deepEqual((await readdir(parent)).sort(), [basename(first), basename(second)].sort());
});

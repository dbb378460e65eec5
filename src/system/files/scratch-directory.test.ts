import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdir } from "node:fs/promises";
import { basename } from "node:path";
import { it } from "node:test";
import { scratchDirectory } from "./scratch-directory.ts";

it("a new scratch directory removes those of dead processes, and keeps those of running ones", async () => {
  await using top = await scratchDirectory();
  const parent = top.path;
  const listed = async (): Promise<string[]> => (await readdir(parent)).filter((name) => name.endsWith(".partial"));
  await using first = await scratchDirectory(parent);
  const script = "(await import(process.argv[1])).scratchDirectory(process.argv[2])";
  execFileSync(process.execPath, [
    "--input-type=module",
    "-e",
    script,
    import.meta.resolve("./scratch-directory.ts"),
    parent,
  ]);
  assert.equal((await listed()).length, 2);
  await using second = await scratchDirectory(parent);
  assert.deepEqual((await listed()).sort(), [basename(first.path), basename(second.path)].sort());
});

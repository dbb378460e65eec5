import assert from "node:assert/strict";
import { existsSync, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { makeDirectory } from "./make-directory.ts";

const code = (expected: string) => (error: NodeJS.ErrnoException) => error.code === expected;

describe("a new directory", () => {
  it("is created with its parents for the owner only, and may already exist", () =>
    inTemporaryDirectory(async (directory) => {
      const path = join(directory, "a", "b", "c");
      await Promise.all([makeDirectory(path), makeDirectory(path)]);
      await makeDirectory(path);
      assert.equal(statSync(path).mode & 0o777, 0o700);
    }));

  it("is an error if a file has its name", () =>
    inTemporaryDirectory(async (directory) => {
      await writeFile(join(directory, "file"), "");
      await assert.rejects(makeDirectory(join(directory, "file")), code("EEXIST"));
      await assert.rejects(makeDirectory(join(directory, "file", "x")), code("ENOTDIR"));
    }));

  it("is an error, and not an endless search, if the file system refuses new directories", {
    skip: !existsSync("/proc/self"),
  }, async () => {
    await assert.rejects(makeDirectory("/proc/x"), code("ENOENT"));
    await assert.rejects(makeDirectory("/proc/x/y"), code("ENOENT"));
  });
});

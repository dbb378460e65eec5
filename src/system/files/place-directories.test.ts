import assert from "node:assert/strict";
import fs, { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { failFileSystem } from "../../../test/support/failing-file-system.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { placeDirectories, type SmallDirectory } from "./place-directories.ts";

const small = (name: string, text: string): SmallDirectory => ({
  name,
  files: ["one", "two"].map((file) => ({ name: file, content: Buffer.from(`${text} ${file}`) })),
});

describe("many small directories", () => {
  it("are placed together, for their owner alone, and leave nothing else", () =>
    inTemporaryDirectory(async (parent) => {
      const names = Array.from({ length: 30 }, (_, index) => `d${index}`);
      const placed = await placeDirectories(
        parent,
        names.map((name) => small(name, name)),
      );
      assert.deepEqual(placed.sort(), [...names].sort());
      assert.deepEqual(readdirSync(parent).sort(), [...names].sort());
      for (const name of names) assert.equal(readFileSync(join(parent, name, "two"), "utf8"), `${name} two`);
      if (process.platform !== "win32") assert.equal(statSync(join(parent, "d0")).mode & 0o077, 0);
    }));

  it("replace only what holds one of the given files, and one that fails does not stop the others", () =>
    inTemporaryDirectory(async (parent) => {
      for (const [name, file] of [
        ["backup", "one"],
        ["photos", "beach"],
      ] as const) {
        mkdirSync(join(parent, name));
        writeFileSync(join(parent, name, file), "old");
      }
      writeFileSync(join(parent, "file"), "old");
      const directories = ["backup", "photos", "file", "new"].map((name) => small(name, "new"));
      assert.deepEqual(await placeDirectories(parent, directories.slice(0, 3)), []);
      assert.equal(readFileSync(join(parent, "backup", "one"), "utf8"), "old");
      const placed = await placeDirectories(parent, directories, { replaceWith: ["one"] });
      assert.deepEqual(placed, ["backup", "new"]);
      assert.deepEqual(readdirSync(parent).sort(), ["backup", "file", "new", "photos"]);
      assert.equal(readFileSync(join(parent, "backup", "one"), "utf8"), "new one");
      assert.deepEqual(readdirSync(join(parent, "photos")), ["beach"]);
    }));
});

describe("an existing directory survives", () => {
  const failures: Record<string, (parent: string) => Disposable> = {
    "a failed read-back": () => failFileSystem(fs, "readFileSync", (path) => path.endsWith("two")),
    "a failed flush of the new one": () => failFileSystem(fs.promises, "open", (path) => path.endsWith(".partial")),
    "a failed rename of the new one": () => failFileSystem(fs, "renameSync", (path) => path.endsWith(".partial")),
    "a failed flush of the parent": (parent) => failFileSystem(fs.promises, "open", (path) => path === parent),
  };
  for (const [name, fail] of Object.entries(failures)) {
    it(name, () =>
      inTemporaryDirectory(async (parent) => {
        await placeDirectories(parent, [small("backup", "old")]);
        using _failure = fail(parent);
        assert.deepEqual(await placeDirectories(parent, [small("backup", "new")], { replaceWith: ["one"] }), []);
        assert.deepEqual(readdirSync(parent), ["backup"]);
        assert.equal(readFileSync(join(parent, "backup", "one"), "utf8"), "old one");
      }),
    );
  }
});

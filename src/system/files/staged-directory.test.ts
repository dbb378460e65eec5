import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { failFileSystem } from "../../../test/support/failing-file-system.ts";
import { readTree, writeTree } from "../../../test/support/file-tree.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { partialName } from "./dead-leftovers.ts";
import { placeFile, StagedDirectory, tidyDirectory, writeDurably } from "./staged-directory.ts";
import { writePrivate } from "./write-private.ts";

const oldBackup = { "target/backup": "old" };
const newBackup = { "target/backup": "new" };
const force = { replace: true };
/** No system has a process with this id. */
const leftoverOf = async (name: string): Promise<string> =>
  (await partialName(name)).replace(`-${process.pid}-`, "-2147483647-");

async function writeTarget(root: string, options = {}, beforeCommit = () => {}): Promise<void> {
  const isReplaceable = (names: readonly string[]): boolean => names.includes("backup");
  await using staged = await StagedDirectory.create(join(root, "target"), { ...options, isReplaceable });
  await writeDurably(join(staged.path, "backup"), "new");
  beforeCommit();
  await staged.commit();
}

describe("a staged directory", () => {
  it("takes a free name or an empty directory, and replaces a backup on request", () =>
    inTemporaryDirectory(async (root) => {
      await writeTarget(root);
      fs.rmSync(join(root, "target", "backup"));
      await writeTarget(root);
      assert.deepEqual(readTree(root), newBackup);
      writeTree(root, { ...oldBackup, "target/stale": "old" });
      await writeTarget(root, force);
      assert.deepEqual(readTree(root), newBackup);
    }));

  const refusals = {
    "a backup without being asked to replace it": [oldBackup, {}],
    "a directory with other files": [{ "target/photo": "old" }, force],
    "a file": [{ target: "old" }, force],
  } as const;
  for (const [name, [files, options]] of Object.entries(refusals)) {
    it(`refuses ${name}`, () =>
      inTemporaryDirectory(async (root) => {
        writeTree(root, files);
        await assert.rejects(
          writeTarget(root, options, () => assert.fail("refused too late")),
          { code: "BACKUP_EXISTS" },
        );
        assert.deepEqual(readTree(root), files);
      }));
  }

  it("keeps a backup that another process has written meanwhile", () =>
    inTemporaryDirectory(async (root) => {
      await assert.rejects(
        writeTarget(root, {}, () => writeTree(root, oldBackup)),
        { code: "BACKUP_EXISTS" },
      );
      assert.deepEqual(readTree(root), oldBackup);
    }));

  for (const [method, suffix] of [
    ["readdir", "target"],
    ["mkdir", ".partial"],
    ["open", ".partial"],
    ["rename", ".partial"],
  ] as const) {
    it(`keeps the old backup if ${method} fails`, () =>
      inTemporaryDirectory(async (root) => {
        writeTree(root, oldBackup);
        let failures = 0;
        using _failure = failFileSystem(fs.promises, method, (path) => path.endsWith(suffix) && failures++ === 0);
        await assert.rejects(writeTarget(root, force), { code: "FILE_SYSTEM" });
        assert.deepEqual(readTree(root), oldBackup);
      }));
  }

  it("rolls back a killed replacement of its own target only", () =>
    inTemporaryDirectory(async (root) => {
      const unrelated = { [`${await leftoverOf("target-2")}.replaced/backup`]: "other" };
      writeTree(root, { ...unrelated, [`${await leftoverOf("target")}.removing/backup`]: "half" });
      await writeTarget(root);
      assert.deepEqual(readTree(root), { ...unrelated, ...newBackup });
      fs.renameSync(join(root, "target"), join(root, `${await leftoverOf("target")}.replaced`));
      await assert.rejects(writeTarget(root), { code: "BACKUP_EXISTS" });
      assert.deepEqual(readTree(root), { ...unrelated, ...newBackup });
    }));
});

it("cleaning up deletes a replaced backup only if a complete one has taken its place", () =>
  inTemporaryDirectory(async (root) => {
    const replaced = async (name: string) => ({ [`${await leftoverOf(name)}.replaced/backup`]: "old" });
    const kept = { "complete/backup": "new", "broken/part": "new", ...(await replaced("broken")) };
    writeTree(root, { ...kept, ...(await replaced("complete")), ...(await replaced("missing")) });
    await tidyDirectory(root, (target) => fs.existsSync(join(target, "backup")));
    assert.deepEqual(readTree(root), { ...kept, "missing/backup": "old" });
  }));

it("only a successful placeFile overwrites a file", () =>
  inTemporaryDirectory(async (root) => {
    const path = join(root, "file");
    assert.equal(await writePrivate(path, "first"), true);
    await placeFile(path, "second");
    assert.equal(await writePrivate(path, "third"), false);
    await assert.rejects(writeDurably(path, "third"), { code: "FILE_SYSTEM" });
    using _failure = failFileSystem(fs.promises, "rename", () => true);
    await assert.rejects(placeFile(path, "third"), { code: "FILE_SYSTEM" });
    assert.deepEqual(readTree(root), { file: "second" });
  }));

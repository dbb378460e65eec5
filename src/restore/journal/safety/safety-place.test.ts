import assert from "node:assert/strict";
import { mkdir, readdir, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { SmallDisk } from "../../../../test/support/small-disk.ts";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import { isRelightError } from "../../../errors.ts";
import { SafetyPlace } from "./safety-place.ts";

async function account(directory: string, ...streams: readonly string[]): Promise<void> {
  for (const stream of streams) {
    await mkdir(join(directory, stream), { recursive: true });
    await writeFile(join(directory, stream, "backup.json"), "{}");
  }
}

/** The path of the safety backup of a stream, without the time. */
async function placeOf(root: string, stream: string, path: string, from = path): Promise<string> {
  const taken = await new SafetyPlace({ from }).take(stream, { path });
  return taken.replace(root, "").replace(/\d{8}T\d{6}Z/, "TIME");
}

describe("safety backups are", () => {
  it("BD-42: next to an account's directory, in one directory for the run", () =>
    inTemporaryDirectory(async (root) => {
      const all = join(root, "all");
      await account(all, "A", "B");
      await symlink(all, join(root, "latest"));
      const place = new SafetyPlace({ from: `${all}/` });
      const a = await place.take("A", { path: join(all, "A") });
      const b = await place.take("B", { path: join(all, "B") });
      assert.equal(join(a, ".."), join(b, ".."));
      assert.match(a, /\/all\.before-restore-\d{8}T\d{6}Z\/A$/);
      for (const from of [`${all}//`, join(root, "latest")]) {
        assert.match(await placeOf(root, "A", join(from, "A"), from), /^\/all\.before-restore-TIME(-\d+)?\/A$/);
      }
      assert.match(await placeOf(root, "A", join(all, "A")), /^\/all\.before-restore-TIME(-\d+)?\/A$/, "one of it");
      assert.deepEqual((await readdir(all)).sort(), ["A", "B"]);
    }));

  it("next to the backup of a single stream, with different names for two runs in one second", () =>
    inTemporaryDirectory(async (root) => {
      await account(root, "orders-monday", "orders-tuesday");
      const path = join(root, "orders-monday");
      const taken = await Promise.all([1, 2, 3].map(() => new SafetyPlace({ from: path }).take("ORDERS", { path })));
      assert.equal(new Set(taken).size, 3);
      for (const one of taken) assert.match(one, /\/ORDERS\.before-restore-[^/]*$/);
    }));

  it("BD-42: on the same disk as the backups, and so inside an account's directory that is the root of a disk", async (test) => {
    using disk = SmallDisk.mount(4);
    if (!disk) return test.skip("no disk can be mounted here");
    await account(disk.path, "A", "B");
    assert.match(await placeOf(disk.path, "A", join(disk.path, "A"), disk.path), /^\/[^/]+\.before-restore-TIME\/A$/);
    await assert.rejects(new SafetyPlace({}).take("A", { path: disk.path }), (error) => {
      return isRelightError(error, "FILE_SYSTEM") && error.hint.includes("--safety-dir");
    });
  });
});

it("a restore from a repository gets no safety directory that the operator has not named", async () => {
  const place = new SafetyPlace({ isFromRepository: true });
  await assert.rejects(place.take("A", { path: "missing" }), { code: "STORE_DENIED", hint: /--safety-dir \S+$/ });
});

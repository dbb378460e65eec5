import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readdir, rename, rm, utimes, writeFile } from "node:fs/promises";
import { constants } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { eventually } from "../../../../test/support/eventually.ts";
import { itIsAStore } from "../../../../test/support/store-tests.ts";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import { temporaryStore } from "../../../../test/support/temporary-store.ts";
import { DiskStore } from "./disk-store.ts";

describe("a store in a directory", () => {
  itIsAStore(temporaryStore);

  it("shows no partial objects after a writer is killed", async () => {
    await inTemporaryDirectory(async (directory) => {
      const bytes = 4 * 1024 * 1024;
      const module = JSON.stringify(new URL("disk-store.ts", import.meta.url).href);
      const script = `import { DiskStore } from ${module};
        const store = new DiskStore(process.argv[1]);
        for (let index = 0; ; index++) await store.put("packs/" + index, Buffer.alloc(${bytes}));`;
      const options = ["--disable-warning=ExperimentalWarning", "--input-type=module", "--eval", script];
      const writer = spawn(process.execPath, [...options, directory], { stdio: "inherit" });
      const names = (): Promise<readonly string[]> => readdir(join(directory, "packs"));
      await eventually(async () => {
        const found = await names();
        assert.ok(found.includes("0") && found.some((name) => name.endsWith(".partial")));
      });
      writer.kill("SIGKILL");
      await once(writer, "exit");
      const listed = await new DiskStore(directory).list("packs/");
      assert.deepEqual(new Set(listed.map((one) => one.bytes)), new Set([bytes]));
    });
  });

  it("says to raise an exceeded disk quota", async () => {
    await inTemporaryDirectory(async (directory) => {
      const overQuota = Object.assign(new Error("write failed"), { errno: -constants.errno.EDQUOT });
      await assert.rejects(
        new DiskStore(directory).put("packs/1", Buffer.from("1"), () => Promise.reject(overQuota)),
        {
          code: "FILE_SYSTEM",
          message: /disk quota exceeded \(EDQUOT\)/,
          hint: /^Raise the disk quota/,
        },
      );
    });
  });

  it("removes the partial files of a killed writer after a day", async () => {
    await inTemporaryDirectory(async (directory) => {
      await new DiskStore(directory).put("packs/1", Buffer.from("1"));
      const then = new Date(Date.now() - 25 * 3_600_000);
      for (const name of ["new.partial", "old.partial"]) await writeFile(join(directory, "packs", name), "cut");
      for (const name of ["1", "old.partial"]) await utimes(join(directory, "packs", name), then, then);
      await new DiskStore(directory).put("packs/2", Buffer.from("2"));
      assert.deepEqual((await readdir(join(directory, "packs"))).sort(), ["1", "2", "new.partial"]);
    });
  });
});

describe("a store whose volume is unmounted", () => {
  const replacements: Readonly<Record<string, (path: string) => Promise<unknown>>> = {
    "an empty mount point": (path) => mkdir(path),
    "a missing directory": async () => {},
    "another repository": (path) => new DiskStore(path).put("config", Buffer.from("second")),
  };
  for (const [replacement, create] of Object.entries(replacements)) {
    it(`does not use ${replacement}, and works again after the remount`, async () => {
      await inTemporaryDirectory(async (directory) => {
        const [path, share] = [join(directory, "mount"), join(directory, "share")];
        const [creator, reader] = [new DiskStore(path), new DiskStore(path)];
        await creator.put("config", Buffer.from("first"));
        await creator.put("packs/1", Buffer.from("1"));
        await reader.get("config");

        await rename(path, share);
        await create(path);
        const filesBefore = await readdir(directory, { recursive: true });
        const unmounted = { code: "FILE_SYSTEM", hint: /volume is mounted/ };
        for (const store of [creator, reader]) {
          // Reading another repository's config must not switch the store to that repository.
          await store.get("config").catch(() => {});
          await assert.rejects(store.put("leases/1", Buffer.from("1")), unmounted);
          await assert.rejects(store.now(), unmounted);
          await assert.rejects(store.delete("packs/1"), unmounted);
          await assert.rejects(store.get("packs/1"), unmounted);
          await assert.rejects(store.list("packs/"), unmounted);
        }
        assert.deepEqual(await readdir(directory, { recursive: true }), filesBefore);

        await rm(path, { recursive: true, force: true });
        await rename(share, path);
        await reader.put("packs/2", Buffer.from("2"));
        assert.equal((await reader.list("packs/")).length, 2);
        await assert.rejects(reader.get("packs/3"), { code: "OBJECT_MISSING" });
      });
    });
  }
});

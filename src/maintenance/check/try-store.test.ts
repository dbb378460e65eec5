import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { it } from "node:test";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { RelightError } from "../../errors.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { tryStore } from "./try-store.ts";

const isTrialFolder = (address: string): boolean => /check-[0-9a-f]{16}$/.test(address);

for (const isCancelled of [false, true]) {
  it(`a ${isCancelled ? "cancelled" : "complete"} trial deletes its own folder and nothing else`, () =>
    inTemporaryDirectory(async (directory) => {
      for (const name of ["config", "packs/1", "check-0123456789abcdef/0/another-trial"])
        await new DiskStore(directory).put(name, Buffer.from(name));
      const listFiles = async () => (await readdir(directory, { recursive: true })).sort();
      const before = await listFiles();
      const controller = new AbortController();
      const trial = tryStore({ signal: controller.signal }, `${directory}/`, async (address) => {
        if (isCancelled && address.endsWith("/1")) controller.abort();
        return new DiskStore(address);
      });
      if (isCancelled) await assert.rejects(trial, { code: "CANCELLED" });
      else assert.equal((await trial).report.left, 0);
      assert.deepEqual(await listFiles(), before);
    }));
}

for (const code of ["DELETION_REFUSED", "STORE_FAILED"] as const) {
  it(`keeps and reports the folder if the cleanup fails with ${code}`, () =>
    inTemporaryDirectory(async (directory) => {
      const { report } = await tryStore({}, directory, async (address) => {
        const store = new DiskStore(address);
        if (isTrialFolder(address)) store.delete = () => Promise.reject(new RelightError(code, code));
        return store;
      });
      const remaining = await new DiskStore(directory).list("");
      assert.ok(remaining.length > 0);
      assert.equal(report.left, code === "DELETION_REFUSED" ? remaining.length : null);
    }));
}

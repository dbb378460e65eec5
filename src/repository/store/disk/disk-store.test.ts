import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdir, utimes, writeFile } from "node:fs/promises";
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

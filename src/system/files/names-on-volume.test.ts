import assert from "node:assert/strict";
import { mkdirSync, readdirSync } from "node:fs";
import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { basename, dirname, join } from "node:path";
import { it } from "node:test";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { acceptedName, namesOnVolume } from "./names-on-volume.ts";

it("streams get other names only on a volume that ignores case or refuses characters, and keep them", (t) =>
  inTemporaryDirectory(async (directory) => {
    const namesOf = async (...streams: string[]): Promise<string> =>
      streams.map(await namesOnVolume(directory, streams)).join(" ");
    if (process.platform === "linux") assert.equal(await namesOf("a", "A", "b:c", "d"), "a A b:c d");

    // These are the answers of exFAT.
    const { stat, writeFile } = files;
    t.mock.method(files, "stat", (path: string) => stat(join(dirname(path), basename(path).replace(/-A$/, "-a"))));
    t.mock.method(files, "writeFile", (path: string) =>
      basename(path).includes(":") ? Promise.reject(new Error("EINVAL")) : writeFile(path, ""),
    );
    syncBuiltinESMExports();
    try {
      assert.match(await namesOf("a", "A", "b:c", "d"), /^a\.\w{16} A\.\w{16} b_c\.\w{16} d$/);
      assert.equal(await acceptedName(directory, "b:c"), "b_c");
      assert.deepEqual(readdirSync(directory), []);
      // The backup of a stream that has vanished must not be replaced.
      mkdirSync(join(directory, "a"));
      assert.match(await namesOf("a", "A"), /^a A\.\w{16}$/);
      assert.match(await namesOf("A"), /^A\.\w{16}$/);
    } finally {
      t.mock.restoreAll();
      syncBuiltinESMExports();
    }
  }));

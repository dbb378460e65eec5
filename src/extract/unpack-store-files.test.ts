import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { packS2, type TestEntry, tarOf } from "../../test/support/test-archive.ts";
import { isRelightError } from "../errors.ts";
import { unpackStoreFiles } from "./unpack-store-files.ts";

async function* cut(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

const file = (name: string, bytes: number): TestEntry => ({ name, content: randomBytes(bytes) });

describe("the files of an archive", () => {
  it("are unpacked correctly, whatever the size of the pieces", () =>
    inTemporaryDirectory(async (directory) => {
      const entries = [
        file("meta.inf", 300),
        file("meta.sum", 16),
        file("msgs/1.blk", 3_000_000),
        file("msgs/2.blk", 0),
        file("obs/a consumer/meta.inf", 100),
        file("obs/a consumer/o.dat", 512),
      ];
      const archive = packS2(tarOf(entries));
      for (const size of [1_000, 65_536, archive.length]) {
        const target = join(directory, `${size}`);
        assert.equal(await unpackStoreFiles(cut(archive, size), target), 3_000_928);
        for (const { name, content } of entries) assert.ok((await readFile(join(target, name))).equals(content), name);
      }
    }));

  it("never leave their directory, whatever the name of a consumer", () =>
    inTemporaryDirectory(async (directory) => {
      const names = ["../x", "/etc/x", "obs/../../x/meta.inf", "obs/../meta.inf", "obs/./o.dat", "obs/a\\b/meta.inf"];
      for (const name of [...names, "msgs/1.key", "obs/a/b/meta.inf", "msgs/thw.db"]) {
        const target = join(directory, "target");
        await assert.rejects(
          unpackStoreFiles(cut(packS2(tarOf([file(name, 10)])), 1_000), target),
          (error) => isRelightError(error, "ARCHIVE_DAMAGED") && error.context.entry === name,
          name,
        );
        assert.deepEqual(await readdir(directory), []);
      }
    }));

  it("are incomplete in a truncated archive, which is refused", () =>
    inTemporaryDirectory(async (directory) => {
      const tar = tarOf([file("msgs/1.blk", 1_000)]);
      const early = packS2(tar.subarray(0, tar.length - 1024));
      await assert.rejects(unpackStoreFiles(cut(early, 100), join(directory, "a")), /unexpected end of tar archive/);
      const whole = packS2(tar);
      await assert.rejects(unpackStoreFiles(cut(whole.subarray(0, -3), 100), join(directory, "b")), /truncated/);
    }));
});

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { glob, mkdtempDisposable, readdir, readFile, truncate } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { ByteSpool } from "./byte-spool.ts";

it("a byte spool encrypts its file, notices damage to it, and removes it", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "spool-"));
  process.env.TMPDIR = directory.path;
  const blocks = Array.from({ length: 4 }, () => randomBytes(3_000_001));
  {
    await using spool = new ByteSpool();
    const kept = await Promise.all(blocks.map((block) => spool.keep(block)));
    const intact = (): Promise<boolean[]> =>
      Array.fromAsync(kept, async (read, index) => {
        const bytes = await read?.();
        if (bytes) assert.ok(blocks[index]?.equals(bytes));
        return bytes !== undefined;
      });
    assert.deepEqual(await intact(), [true, true, true, true]);
    const [path = assert.fail("no file")] = await Array.fromAsync(glob(join(directory.path, ".scratch*/spool")));
    const stored = await readFile(path);
    assert.ok(blocks.every((block) => !stored.includes(block.subarray(0, 16))));
    await truncate(path, 4_000_000);
    assert.deepEqual(await intact(), [true, true, true, false]);
  }
  assert.deepEqual(await readdir(directory.path), []);
});

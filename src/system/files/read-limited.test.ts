import assert from "node:assert/strict";
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { readLimited, readLimitedSync } from "./read-limited.ts";

for (const read of [readLimited, readLimitedSync]) {
  it(`${read.name} reads a file up to its limit, and refuses one byte more`, async (test) => {
    const directory = mkdtempSync(join(tmpdir(), "relight-limited-"));
    test.after(() => rmSync(directory, { recursive: true }));
    const path = join(directory, "file");
    const load = async (): Promise<Buffer> => await read(path, { kind: "a context", code: "CONTEXT_INVALID" });
    await assert.rejects(load, { code: "FILE_SYSTEM" });
    const content = Buffer.alloc(1024 * 1024, "abc");
    writeFileSync(path, content);
    assert.ok(content.equals(await load()));
    truncateSync(path, content.length + 1);
    await assert.rejects(load, { code: "CONTEXT_INVALID", message: /exceeds the 1 MiB size limit for a context/ });
  });
}

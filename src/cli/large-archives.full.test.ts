import assert from "node:assert/strict";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { relightCommand } from "../../test/support/relight-process.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { writeBackup } from "../../test/support/write-backup.ts";
import { runProgram } from "../drill/servers/run-program.ts";
import { archiveName } from "../formats/directory/backup-json.ts";
import { PendingColumns } from "../formats/filestore/pending-columns.ts";
import type { Message } from "../formats/message-batches.ts";
import { writeArchive } from "../formats/write-archive.ts";

const keys = 300_000;
const second = 1_000_000_000n;
const start = 1_790_000_000n * second;
const source = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/**
 * V8's heap limit in MiB. The program fits, but one object per key took more than twice as much. Columns are stored
 * outside the heap.
 */
const heapLimit = 48;

function* messages(): Generator<Message> {
  const headers = new Uint8Array();
  const payload = new Uint8Array(8);
  for (let sequence = 1; sequence <= keys; sequence++) {
    yield { sequence, time: start + BigInt(sequence), subject: `$KV.large.key${sequence}`, headers, payload };
  }
}

/** A backup of a bucket with many keys, and with a consumer that waits for each of them. */
async function writeLargeBackup(path: string): Promise<string> {
  const config = { name: "KV_large", subjects: ["$KV.large.>"] };
  const pending = new PendingColumns();
  for (let sequence = 1; sequence <= keys; sequence++) pending.add(sequence, sequence, start);
  const none = { length: 0, stream: new Float64Array(), count: new Float64Array() };
  const delivered = { consumer: keys, stream: keys };
  const state = { delivered, ackFloor: { consumer: 0, stream: 0 }, pending: pending.build(), redelivered: none };
  const consumers = [{ name: "busy", config: { durable_name: "busy", ack_policy: "explicit" }, state }];
  writeBackup(path, new Uint8Array(), { format: "v2", config });
  await using file = await open(join(path, archiveName("v2")), "r+");
  await writeArchive(
    { format: "v2", config, created: "2026-12-01T00:00:00Z", messages: messages(), consumers },
    {
      write: async (piece) => void (await file.write(piece)),
      writeHead: async (head) => void (await file.write(head, 0, head.length, 0)),
    },
  );
  return path;
}

/** Runs a program of Node with little heap; rejects where that is not enough. */
function withLittleHeap(...[program = "", ...args]: readonly string[]): Promise<string> {
  const NODE_OPTIONS = `--disable-warning=ExperimentalWarning --max-old-space-size=${heapLimit}`;
  return runProgram(program, args, { timeoutMs: 300_000, env: { ...process.env, NODE_OPTIONS } });
}

describe("an archive with very many keys, and a consumer that waits for all of them", () => {
  it("is listed, described and checked in little memory", () =>
    inTemporaryDirectory(async (directory) => {
      const path = await writeLargeBackup(join(directory, "large"));
      const relight = relightCommand();

      const first = await withLittleHeap(...relight, "archive", "ls", path, "--limit", "2", "--json");
      const listed = first
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line) as { readonly key: string });
      assert.deepEqual(
        listed.map(({ key }) => key),
        ["key1", "key10"],
      );
      const table = (await withLittleHeap(...relight, "archive", "ls", path)).trim().split("\n");
      assert.equal(table.length, keys + 2);
      assert.match(table.at(-1) ?? "", /^key99999 +99999 /);
      const info = await withLittleHeap(...relight, "archive", "info", path);
      assert.match(info, /Subjects: 300,000\n[\s\S]*ack floor 0, 300,000 unacknowledged/);

      // In a backup, a worker does this, whose heap has a limit of its own.
      const program = `
        import { createReadStream } from "node:fs";
        import { ArchiveInspector } from ${JSON.stringify(source("../formats/archive/archive-inspector.ts"))};
        const inspector = new ArchiveInspector();
        for await (const piece of createReadStream(${JSON.stringify(join(path, archiveName("v2")))})) inspector.push(piece);
        console.log(inspector.end().consumers[0].state.pending.length);`;
      assert.equal(await withLittleHeap(process.execPath, "--input-type=module", "--eval", program), `${keys}\n`);
    }));
});

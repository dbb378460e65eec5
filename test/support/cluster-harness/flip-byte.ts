import assert from "node:assert/strict";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { LocalServer } from "../../../src/drill/servers/local-server.ts";

/**
 * Inverts one byte in the middle of a stream's first block, like a bad disk. The server must be stopped, because it
 * would not notice until it reads the block again. If the stream has one block, the server notices when it starts, and
 * gets the block from the leader.
 */
export async function flipByte(server: LocalServer, account: string, stream: string): Promise<void> {
  const directory = join(server.storeDirectory, "jetstream", account, "streams", stream, "msgs");
  const blocks = await namesIn(directory, /\.blk$/);
  await flipIn(server, join(directory, blocks[0] ?? "1.blk"));
}

/**
 * Does the same to the snapshot of the meta group, which says where the streams are. A server writes one when it shuts
 * down.
 */
export async function flipByteOfMeta(server: LocalServer): Promise<void> {
  const directory = join(server.storeDirectory, "jetstream", "SYS", "_js_", "_meta_", "snapshots");
  const [snapshot] = await namesIn(directory, /^snap\./);
  assert.ok(snapshot, `${directory} is empty`);
  await flipIn(server, join(directory, snapshot));
}

async function namesIn(directory: string, pattern: RegExp): Promise<readonly string[]> {
  const names = (await readdir(directory)).filter((name) => pattern.test(name));
  return names.sort((a, b) => a.length - b.length || (a < b ? -1 : 1));
}

async function flipIn(server: LocalServer, path: string): Promise<void> {
  assert.ok(!server.running, `${server.name} runs`);
  const bytes = await readFile(path);
  const middle = bytes.length >> 1;
  bytes[middle] = (bytes[middle] ?? 0) ^ 0xff;
  await writeFile(path, bytes);
}

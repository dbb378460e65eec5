// The floor of the benchmark: Relight's pipelines without a plan, a journal or any check of the messages.
// Usage: floor.ts backup|restore REPOSITORY --server URL. The backup's output cannot be restored.
import { createCipheriv, randomBytes } from "node:crypto";
import { open, rm } from "node:fs/promises";
import { setImmediate } from "node:timers/promises";
import { promisify } from "node:util";
import { zstdCompress } from "node:zlib";
import { V1Writer } from "../../../src/formats/archive/v1-writer.ts";
import { Kernels } from "../../../src/formats/kernels/kernels.ts";
import { S2Decoder } from "../../../src/formats/s2/s2-decoder.ts";
import { Window } from "../../../src/formats/window.ts";
import { openSettingsSession } from "../../../src/jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../../src/jetstream/connection/resolve-connection-settings.ts";
import { restoreStream } from "../../../src/jetstream/restore.ts";
import { snapshotStream } from "../../../src/jetstream/snapshot.ts";
import { newestEntries } from "../../../src/repository/log/latest-followed.ts";
import { zstdParams } from "../../../src/repository/packs/compress-now.ts";
import { Repository } from "../../../src/repository/repository.ts";
import { SegmentReader } from "../../../src/repository/snapshots/segment-reader.ts";
import { openStore } from "../../../src/repository/store/store-kinds.ts";
import { sendsIndex } from "../../../src/restore/plan/store-compression.ts";
import { PieceQueue } from "../../../src/source/piece-queue.ts";
import { freeMemory } from "../../../src/system/free-memory.ts";

const [job, , location = "", , server] = process.argv.slice(2);
const repository = await Repository.open(await openStore(location), { password: process.env.RELIGHT_PASSWORD });
const session = await openSettingsSession(resolveConnectionSettings({ server }));
const wire = await session.dedicate();
await (job === "backup" ? backUp() : restore());
process.exit(0);

async function backUp(): Promise<void> {
  const path = `${location}-floor`;
  const file = await open(path, "w");
  const cipher = createCipheriv("aes-256-gcm", randomBytes(32), randomBytes(12));
  const window = new Window(Kernels.create());
  const decoder = new S2Decoder(window);
  const compressing: Promise<Buffer>[] = [];
  const write = async (compressed: Promise<Buffer>): Promise<unknown> => file.write(cipher.update(await compressed));
  for await (const chunk of (await snapshotStream(wire, "EVENTS")).chunks) {
    for (let at = 0; at < chunk.length;) {
      at += decoder.push(chunk.subarray(at));
      if (window.length === 0) continue;
      const block = window.kernels.bytes.slice(window.start, window.end);
      window.consume(block.length);
      const compressed = promisify(zstdCompress)(block, { params: zstdParams, chunkSize: block.length + 1024 });
      compressing.push(compressed.finally(() => freeMemory(block)));
    }
    for (const compressed of compressing.splice(0, compressing.length - 3)) await write(compressed);
  }
  for (const compressed of compressing) await write(compressed);
  await file.sync();
  await rm(path);
}

async function restore(): Promise<void> {
  const [entry] = (await newestEntries(repository)).values();
  if (!entry) throw new Error(`${location} has no backup`);
  const { config, created, segments, through } = await repository.readRecord(entry.record);
  const inFlight = 32;
  const pieces = new PieceQueue(inFlight + 1);
  const reader = new SegmentReader();
  const index = sendsIndex(config, session.api.hostVersion);
  const write = (bytes: Uint8Array): void => pieces.write(bytes);
  const writer = new V1Writer(reader.kernels, { config, created, index, compress: false, write });
  async function* archive(): AsyncGenerator<Uint8Array> {
    for await (const [, content] of repository.readPieces(segments)) {
      reader.read(content, (batch) => writer.messages(batch));
      freeMemory(content);
      yield* pieces.take();
      await setImmediate();
    }
    writer.end(through, 0n, []);
    yield* pieces.take();
  }
  await restoreStream(wire, { config, archive: archive(), inFlight });
}

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { editArchiveBytes } from "../../test/support/edit-archive-bytes.ts";
import { archiveV2 } from "../../test/support/natsarc-writer.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { packS2, unpackS2 } from "../../test/support/test-archive.ts";
import { isRelightError } from "../errors.ts";
import { DirectorySource } from "./directory-source.ts";
import { type EncodeOptions, encodeArchive } from "./encode-archive.ts";

const conversion: EncodeOptions = {
  format: "v1",
  config: { name: "S", subjects: ["s.>"], storage: "file" },
  created: "2026-01-02T03:04:05Z",
  compress: false,
};

/** 20 MiB that cannot be compressed: several times the size of all pieces. */
const archive = packS2(
  archiveV2({
    messages: Array.from({ length: 300 }, (_, index) => ({ sequence: index + 1, payload: randomBytes(70_000) })),
  }),
  { blockSize: 2 ** 20 },
);

/** The result of the conversion in one piece. */
function expected(compress: boolean): Buffer {
  const { config, created } = conversion;
  return Buffer.from(editArchiveBytes(archive, { target: { format: "v1", config, created, compress } }).archive);
}

async function sourceOf(directory: string, bytes: Uint8Array): Promise<DirectorySource> {
  const path = join(directory, "archive.s2");
  await writeFile(path, bytes);
  const file = { path, archive: path, archiveBytes: bytes.length, container: "s2" } as const;
  return new DirectorySource({ ...file, stream: "S", config: { name: "S" }, manifest: undefined });
}

const whole = async (pieces: AsyncIterable<Uint8Array>): Promise<Buffer> =>
  Buffer.concat(await Array.fromAsync(pieces, (piece) => Buffer.from(piece)));

describe("an archive that is encoded while its source is read", () => {
  for (const compress of [false, true]) {
    it(`arrives complete and in order through reused memory${compress ? ", compressed" : ""}`, () =>
      inTemporaryDirectory(async (directory) => {
        const source = await sourceOf(directory, archive);
        for (const inUse of [1, 4]) {
          // Read each piece at the last moment at which it is valid.
          const held: Uint8Array[] = [];
          const seen: Buffer[] = [];
          let read = 0;
          const onRead = (bytes: number): number => (read = bytes);
          for await (const piece of encodeArchive(source, { ...conversion, compress, inUse, onRead })) {
            if (held.push(piece) > inUse) seen.push(Buffer.from(held.shift() as Uint8Array));
          }
          assert.ok(Buffer.concat([...seen, ...held]).equals(expected(compress)), `${inUse} in use`);
          assert.equal(read, archive.length);
        }
      }));
  }

  for (const format of ["v1", "v2"] as const) {
    it(`compresses a large ${format} archive in a worker`, { skip: availableParallelism() === 1 }, (t) =>
      inTemporaryDirectory(async (directory) => {
        const messages = Array.from({ length: 500 }, (_, index) => ({
          sequence: index + 1,
          payload: Buffer.concat([randomBytes(40_000), Buffer.alloc(30_000)]),
        }));
        const source = await sourceOf(directory, packS2(archiveV2({ messages }), { blockSize: 2 ** 20 }));
        const options = { ...conversion, format, compress: true };
        const stored = await whole(encodeArchive(source, { ...options, compress: false }));
        // An archive that fails must not keep the worker from the next one.
        const beforeEnd = (): Promise<void> => Promise.reject(new Error("no"));
        await assert.rejects(whole(encodeArchive(source, { ...options, beforeEnd })));
        const onWorker = t.mock.fn();
        process.once("worker", onWorker);
        const compressed = await whole(encodeArchive(source, options));
        assert.equal(onWorker.mock.callCount(), 1);
        assert.ok(compressed.length < 0.7 * stored.length, `${compressed.length} of ${stored.length} bytes`);
        assert.ok(Buffer.from(unpackS2(compressed)).equals(unpackS2(stored)));
      }),
    );
  }

  it("has every message if gaps end its blocks early", () =>
    inTemporaryDirectory(async (directory) => {
      let sequence = 0;
      const messages = Array.from({ length: 20 }, (_, index) => {
        sequence += index % 10 < 5 ? 5000 : 1;
        return { sequence, payload: randomBytes(1_000_000) };
      });
      const source = await sourceOf(
        directory,
        packS2(archiveV2({ messages }), { blockSize: 2 ** 20, compress: false }),
      );
      assert.ok((await whole(encodeArchive(source, conversion))).length > 20_000_000);
    }));

  it("can be left early, and has no end if its source is damaged or the last check fails", () =>
    inTemporaryDirectory(async (directory) => {
      const source = await sourceOf(directory, archive);
      for await (const _ of encodeArchive(source, conversion)) break;
      let bytes = 0;
      const count = async (pieces: AsyncIterable<Uint8Array>): Promise<void> => {
        for await (const piece of pieces) bytes += piece.length;
      };
      await assert.rejects(
        count(encodeArchive(source, { ...conversion, beforeEnd: () => Promise.reject(new Error("no")) })),
      );
      assert.ok(bytes > 0 && bytes < expected(false).length - 1024);
      await assert.rejects(
        count(encodeArchive(await sourceOf(directory, archive.subarray(0, archive.length / 2)), conversion)),
        (error) => isRelightError(error, "ARCHIVE_DAMAGED") && error.message.startsWith(directory),
      );
    }));
});

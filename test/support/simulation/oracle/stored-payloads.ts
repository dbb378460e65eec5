import { createDecipheriv } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { zstdDecompressSync } from "node:zlib";
import { Decrypter } from "age-encryption";

const tagBytes = 16;

/** The ids of all payloads in the packs of an unencrypted repository, whether or not a snapshot refers to them. */
export async function storedPayloadIds(repository: string, packPaths: readonly string[]): Promise<Set<number>> {
  const keys = new Decrypter();
  for (const name of await readdir(join(repository, "keys")))
    for (const [identity] of (await readFile(join(repository, "keys", name), "utf8")).matchAll(/AGE-SECRET-KEY-\w+/g))
      keys.addIdentity(identity);
  const ids = new Set<number>();
  for (const path of packPaths)
    for await (const piece of piecesOf(await readFile(path), keys))
      for (const [, id] of piece.toString("latin1").matchAll(/#(\d+) \d{1,3}-\d{1,3}-/g)) ids.add(Number(id));
  return ids;
}

/** A pack has no index, so each piece is decrypted as plain CTR, and its zstd frame shows where the next one begins. */
async function* piecesOf(pack: Buffer, keys: Decrypter): AsyncGenerator<Buffer> {
  const ranges = rangesOf(pack);
  const header = ranges[0]?.bytes as Buffer;
  const ageFileEnd = 10 + header.readUInt16LE(8);
  const dataKey = await keys.decrypt(header.subarray(10, ageFileEnd));
  for (const { offset, bytes } of ranges)
    for (let at = offset === 0 ? ageFileEnd + 4 : 0; at < bytes.length;) {
      const counter = Buffer.alloc(16);
      counter.writeBigUInt64BE(BigInt(offset + at), 4);
      counter.writeUInt32BE(2, 12);
      const frame = createDecipheriv("aes-256-ctr", dataKey, counter).update(bytes.subarray(at));
      type Decompressed = { readonly buffer: Buffer; readonly engine: { readonly bytesWritten: number } };
      const { buffer, engine } = zstdDecompressSync(frame, { info: true }) as unknown as Decompressed;
      yield buffer;
      at += engine.bytesWritten + tagBytes;
    }
}

/** The parts of the original pack that this object has. See "Trimmed packs" in docs/design/retention.md. */
function rangesOf(pack: Buffer): { readonly offset: number; readonly bytes: Buffer }[] {
  if (pack.toString("latin1", 0, 8) !== "RELTRIM1") return [{ offset: 0, bytes: pack }];
  const count = pack.readUInt32LE(8);
  let end = 16 + 8 * count;
  return Array.from({ length: count }, (_, index) => {
    const start = end;
    end += pack.readUInt32LE(16 + 8 * index);
    return { offset: pack.readUInt32LE(12 + 8 * index), bytes: pack.subarray(start, end) };
  });
}

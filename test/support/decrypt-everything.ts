import assert from "node:assert/strict";
import { createDecipheriv } from "node:crypto";
import { zstdDecompressSync } from "node:zlib";
import { Decrypter } from "age-encryption";

/** As much of a store as this reader needs. */
interface Objects {
  list(prefix: string): Promise<readonly { readonly name: string }[]>;
  get(name: string): Promise<Uint8Array>;
}

const folders = "keys packs snapshots reports sites attachments logs confirmations restores site-list".split(" ");
const tagBytes = 16;

/**
 * The names of the objects that hold a text. It follows docs/design/repository.md, and shares no code with Relight. It
 * asks no snapshot where pieces lie, and fails unless it has decrypted every byte. `identity`: a secret age key.
 */
export async function objectsWith(store: Objects, identity: string, text: string): Promise<readonly string[]> {
  const names = (await Promise.all(folders.map((folder) => store.list(`${folder}/`)))).flat().map(({ name }) => name);
  const keys = new Decrypter();
  const holder = new Decrypter();
  holder.addIdentity(identity);
  for (const name of names.filter((one) => one.startsWith("keys/"))) {
    const file = await holder.decrypt(await store.get(name), "text").catch(() => undefined);
    const { catalogue = [], messages = [] } = JSON.parse(file ?? "{}");
    for (const pair of [...catalogue, ...messages]) keys.addIdentity(pair.identity);
  }
  const found: string[] = [];
  for (const name of names.filter((one) => !one.startsWith("keys/"))) {
    const bytes = Buffer.from(await store.get(name));
    if (name.startsWith("packs/trimmed-")) {
      if ((await piecesOfGeneration(name, bytes, keys)).some((piece) => piece.includes(text))) found.push(name);
      continue;
    }
    const index = name.startsWith("logs/") ? bytes.length - 4 - bytes.readUInt32LE(bytes.length - 4) : undefined;
    const parts = index === undefined ? [bytes] : [bytes.subarray(0, index), bytes.subarray(index, -4)];
    const pieces = (await Promise.all(parts.map((part) => piecesOf(name, part, keys)))).flat();
    if (pieces.some((piece) => piece.includes(text))) found.push(name);
  }
  return found;
}

/** Puts the ranges of a trimmed pack back at their offsets: see docs/design/retention.md. */
function piecesOfGeneration(name: string, bytes: Buffer, keys: Decrypter): Promise<readonly Buffer[]> {
  const count = bytes.readUInt32LE(8);
  const parts: Buffer[] = [];
  const gaps = new Map<number, number>();
  let end = 0;
  let storedAt = 16 + 8 * count;
  for (let index = 0; index < count; index++) {
    const offset = bytes.readUInt32LE(12 + 8 * index);
    const length = bytes.readUInt32LE(16 + 8 * index);
    parts.push(Buffer.alloc(offset - end), bytes.subarray(storedAt, storedAt + length));
    gaps.set(end, offset);
    [end, storedAt] = [offset + length, storedAt + length];
  }
  assert.equal(storedAt + 4, bytes.length, name);
  return piecesOf(`packs/${name.split("-")[1]}`, Buffer.concat(parts), keys, gaps);
}

/** `gaps`: for each offset at which pieces are left out, where the next one begins. */
async function piecesOf(
  name: string,
  bytes: Buffer,
  keys: Decrypter,
  gaps: ReadonlyMap<number, number> = new Map(),
): Promise<readonly Buffer[]> {
  const magic = bytes.toString("latin1", 0, 8);
  assert.match(magic, /^RELIGHT[12]$/, name);
  const keyEnd = 10 + bytes.readUInt16LE(8);
  const key = await keys.decrypt(bytes.subarray(10, keyEnd));
  const pieces: Buffer[] = [];
  for (let at = keyEnd + (magic === "RELIGHT2" ? 4 : 0); at < bytes.length;) {
    at = gaps.get(at) ?? at;
    const nonce = Buffer.alloc(12);
    nonce.writeBigUInt64BE(BigInt(at), 4);
    // GCM encrypts like CTR from the counter 2 on, so a piece can be read before its end is known.
    const peek = (from: number, length: number): Buffer => {
      const counter = Buffer.concat([nonce, Buffer.alloc(4)]);
      counter.writeUInt32BE(2 + (from >> 4), 12);
      const blocks = bytes.subarray(at + (from & ~15), at + from + length);
      return createDecipheriv("aes-256-ctr", key, counter)
        .update(blocks)
        .subarray(from & 15);
    };
    const end = at + frameLength(peek);
    const opening = createDecipheriv("aes-256-gcm", key, nonce).setAAD(Buffer.from(name));
    opening.setAuthTag(bytes.subarray(end, end + tagBytes));
    pieces.push(zstdDecompressSync(Buffer.concat([opening.update(bytes.subarray(at, end)), opening.final()])));
    at = end + tagBytes;
  }
  return pieces;
}

/** The length of a zstd frame: a header, blocks with their sizes, and maybe a checksum. */
function frameLength(peek: (from: number, length: number) => Buffer): number {
  const flags = peek(4, 1).readUInt8();
  const isSingle = (flags & 32) !== 0;
  let at = 5 + (isSingle ? 0 : 1) + ([0, 1, 2, 4][flags & 3] ?? 0) + ([isSingle ? 1 : 0, 2, 4, 8][flags >> 6] ?? 0);
  for (let isLast = false; !isLast;) {
    const block = peek(at, 3).readUIntLE(0, 3);
    const isOneByte = ((block >> 1) & 3) === 1;
    at += 3 + (isOneByte ? 1 : block >> 3);
    isLast = (block & 1) === 1;
  }
  return at + (flags & 4 ? 4 : 0);
}

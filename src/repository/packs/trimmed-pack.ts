import { randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import { RelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { changedStore } from "../store/guarded-store.ts";
import type { ByteRange, Store, StoredObject } from "../store/store.ts";
import { packPrefix } from "./pack-writer.ts";

/** Offsets in the original pack. */
export type PackBytes = SequenceRanges;

export const trimmedPrefix = `${packPrefix}trimmed-`;

const magic = Buffer.from("RELTRIM1");
const checksumBytes = 4;
const rangeBytes = 8;
/** The magic and the number of ranges. */
const prefixBytes = magic.length + 4;

export const isTrimmed = ({ name }: { readonly name: string }): boolean => name.startsWith(trimmedPrefix);

/** The pack that an object in `packs/` stores, as the original or as a generation. */
export const packIdOf = (name: string): string =>
  isTrimmed({ name }) ? (name.split("-")[1] as string) : name.slice(packPrefix.length);

/** The repository's keyed hash. */
export interface Signer {
  of(...parts: readonly Uint8Array[]): string;
}

const signatureDigits = 16;

const signed = (start: string, signer: Signer): string =>
  start + signer.of(Buffer.from(start)).slice(0, signatureDigits);

/** A name that sorts after `newest`, the last object of that pack. Two prunes may choose the same number. */
export function nextGenerationName(newest: string, signer: Signer): string {
  const generation = isTrimmed({ name: newest }) ? Number(newest.split("-")[2]) + 1 : 1;
  const id = randomBytes(4).toString("hex");
  return signed(`${trimmedPrefix}${packIdOf(newest)}-${String(generation).padStart(6, "0")}-${id}`, signer);
}

/**
 * Hides the generations that were written without a key. A prune would otherwise stop renewing the locks of the objects
 * that they claim to replace, and then delete those.
 */
export function withoutForgedGenerations(store: Store, signer: Signer): Store {
  const isGenuine = ({ name }: StoredObject): boolean =>
    !isTrimmed({ name }) || name === signed(name.slice(0, -signatureDigits), signer);
  return changedStore(store, { list: async (...request) => (await store.list(...request)).filter(isGenuine) });
}

export const packBytesOf = ({ offset, length }: ByteRange): PackBytes =>
  SequenceRanges.from(length > 0 ? [[offset, offset + length - 1]] : []);

const tableBytes = (ranges: number): number => prefixBytes + ranges * rangeBytes + checksumBytes;

/** The size of the generation that has these bytes. */
export const trimmedSize = (kept: PackBytes): number => tableBytes(kept.runs) + kept.count + checksumBytes;

/** `pack`: the original, at least as far as `kept` reaches. See docs/design/retention.md. */
export function encodeTrimmedPack(pack: Uint8Array, kept: PackBytes): Buffer {
  const object = Buffer.alloc(trimmedSize(kept));
  let tableOffset = object.writeUInt32LE(kept.runs, magic.copy(object));
  let dataOffset = tableBytes(kept.runs);
  for (const [first, last] of kept) {
    tableOffset = object.writeUInt32LE(last - first + 1, object.writeUInt32LE(first, tableOffset));
    object.set(pack.subarray(first, last + 1), dataOffset);
    dataOffset += last - first + 1;
  }
  for (const end of [tableOffset, dataOffset]) object.writeUInt32LE(crc32(object.subarray(0, end)), end);
  return object;
}

/** How many bytes `decodeTable` needs, judging by the start of a generation. */
export const tableSize = (start: Uint8Array): number =>
  start.length < prefixBytes ? prefixBytes : tableBytes(Buffer.from(start).readUInt32LE(magic.length));

/** The bytes that a generation has. `start`: at least its table. `size`: its size. Throws REPOSITORY_DAMAGED. */
export function decodeTable(
  { name, size }: { readonly name: string; readonly size: number },
  start: Uint8Array,
): PackBytes {
  const damaged = new RelightError("REPOSITORY_DAMAGED", `${name} is damaged`, { context: { name } });
  const table = Buffer.from(start.subarray(0, tableSize(start)));
  if (table.length < tableSize(start) || !table.subarray(0, magic.length).equals(magic) || !hasValidChecksum(table))
    throw damaged;
  const kept = new SequenceRanges();
  for (let at = prefixBytes; at < table.length - checksumBytes; at += rangeBytes) {
    const offset = table.readUInt32LE(at);
    const length = table.readUInt32LE(at + 4);
    const touchesPrevious = kept.count > 0 && offset <= kept.last + 1;
    if (length === 0 || touchesPrevious) throw damaged;
    kept.appendRun(offset, offset + length - 1);
  }
  if (trimmedSize(kept) !== size) throw damaged;
  return kept;
}

/** Whether a table, or a whole generation, ends with the CRC-32 of the rest. */
export function hasValidChecksum(bytes: Uint8Array): boolean {
  const end = bytes.length - checksumBytes;
  return end >= 0 && Buffer.from(bytes.subarray(end)).readUInt32LE() === crc32(bytes.subarray(0, end));
}

/** Where a generation stores the byte with this offset in the original. */
export const offsetInGeneration = (kept: PackBytes, offset: number): number =>
  tableBytes(kept.runs) + kept.countUpTo(offset) - 1;

import { crc32, inflateRawSync } from "node:zlib";

const localHeaderSize = 30;
const directoryHeaderSize = 46;
const endSize = 22;

/**
 * Reads one file of a zip archive and checks its CRC-32. Throws when the archive is damaged or has no such file. Zip64
 * and encryption are not supported. Source: PKWARE APPNOTE.TXT, sections 4.3.7, 4.3.12 and 4.3.16.
 */
export function zipMember(zip: Buffer, matches: (name: string) => boolean): Buffer {
  try {
    return findMember(zip, matches);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_OUT_OF_RANGE") throw error;
    throw new Error("the zip archive is truncated or damaged", { cause: error });
  }
}

function findMember(zip: Buffer, matches: (name: string) => boolean): Buffer {
  const end = findEnd(zip);
  const entries = zip.readUInt16LE(end + 10);
  let at = zip.readUInt32LE(end + 16);
  for (let index = 0; index < entries; index++) {
    if (zip.readUInt32LE(at) !== 0x02014b50) throw new Error("the central directory of the zip archive is damaged");
    const nameLength = zip.readUInt16LE(at + 28);
    const name = zip.toString("utf8", at + directoryHeaderSize, at + directoryHeaderSize + nameLength);
    if (matches(name)) return readMember(zip, at, name);
    at += directoryHeaderSize + nameLength + zip.readUInt16LE(at + 30) + zip.readUInt16LE(at + 32);
  }
  throw new Error("nats-server not found in the zip archive");
}

/** Finds the end record: the last one whose comment reaches exactly to the end of the archive. */
function findEnd(zip: Buffer): number {
  for (let at = zip.length - endSize; at >= 0; at--) {
    if (zip.readUInt32LE(at) === 0x06054b50 && zip.readUInt16LE(at + 20) === zip.length - at - endSize) return at;
  }
  throw new Error("invalid or truncated zip archive");
}

function readMember(zip: Buffer, at: number, name: string): Buffer {
  const method = zip.readUInt16LE(at + 10);
  const packedSize = zip.readUInt32LE(at + 20);
  const size = zip.readUInt32LE(at + 24);
  const local = zip.readUInt32LE(at + 42);
  const start = local + localHeaderSize + zip.readUInt16LE(local + 26) + zip.readUInt16LE(local + 28);
  const packed = zip.subarray(start, start + packedSize);
  if (method !== 0 && method !== 8) throw new Error(`${name} uses the unsupported compression method ${method}`);
  let content: Buffer;
  try {
    content = method === 0 ? Buffer.from(packed) : inflateRawSync(packed, { maxOutputLength: Math.max(1, size) });
  } catch (error) {
    throw new Error(`${name} is damaged: ${(error as Error).message}`, { cause: error });
  }
  if (content.length !== size || crc32(content) !== zip.readUInt32LE(at + 16)) throw new Error(`${name} is damaged`);
  return content;
}

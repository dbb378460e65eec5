// A Mac with Apple silicon kills a program without a signature, and `node --build-sea` removes Node's. An ad hoc
// signature is enough: a hash of each page, without a key. The layout is that of cs_blobs.h in Apple's kernel.
import { createHash } from "node:crypto";

const headerBytes = 32;
const segmentCommand = 0x19;
const signatureCommand = 0x1d;
const signatureCommandBytes = 16;
const pageShift = 12;
const pageBytes = 2 ** pageShift;
const hashBytes = 32;
/** The list of the signature's parts with its one entry, and the fixed fields of that part, the code directory. */
const listBytes = 20;
const directoryBytes = 88;

const roundUp = (value: number, step: number): number => Math.ceil(value / step) * step;

/** Returns an unsigned 64-bit Mach-O program with an ad hoc signature. Throws if it has another form. */
export function signMachO(program: Buffer, identifier: string): Buffer {
  if (program.readUInt32LE(0) !== 0xfeedfacf) throw new Error("this is not a 64-bit Mach-O program");
  const { segments, end } = readCommands(program);
  const text = segments.get("__TEXT");
  const linkEdit = segments.get("__LINKEDIT");
  if (text === undefined || linkEdit === undefined) throw new Error("the program lacks __TEXT or __LINKEDIT");
  if (program.subarray(end, end + signatureCommandBytes).some(Boolean)) {
    throw new Error("the program has no room for another load command");
  }

  const codeBytes = roundUp(program.length, 16);
  const pages = Math.ceil(codeBytes / pageBytes);
  const hashesAt = directoryBytes + Buffer.byteLength(identifier) + 1;
  const signatureBytes = listBytes + hashesAt + pages * hashBytes;
  const signed = Buffer.concat([program], codeBytes + signatureBytes);

  // The header is hashed too, so it must first name the signature, at the end of the last segment.
  signed.writeUInt32LE(signed.readUInt32LE(16) + 1, 16);
  signed.writeUInt32LE(signed.readUInt32LE(20) + signatureCommandBytes, 20);
  for (const [index, value] of [signatureCommand, signatureCommandBytes, codeBytes, signatureBytes].entries()) {
    signed.writeUInt32LE(value, end + 4 * index);
  }
  const linkEditBytes = signed.length - Number(signed.readBigUInt64LE(linkEdit + 40));
  signed.writeBigUInt64LE(BigInt(roundUp(linkEditBytes, 16_384)), linkEdit + 32);
  signed.writeBigUInt64LE(BigInt(linkEditBytes), linkEdit + 48);

  for (const [index, value] of [0xfade0cc0, signatureBytes, 1, 0, listBytes].entries()) {
    signed.writeUInt32BE(value, codeBytes + 4 * index);
  }
  const directory = signed.subarray(codeBytes + listBytes);
  const fields = {
    magic: 0xfade0c02,
    length: directory.length,
    version: 0x20400,
    // Ad hoc, and as a linker signs: `codesign` replaces such a signature without --force.
    flags: 0x20002,
    hashesAt,
    identifierAt: directoryBytes,
    specialSlots: 0,
    pages,
    codeBytes,
  };
  for (const [index, value] of Object.values(fields).entries()) directory.writeUInt32BE(value, 4 * index);
  // The size of a hash, SHA-256, no platform, the size of a page.
  directory.set([hashBytes, 2, 0, pageShift], 36);
  // Where the code lies, and that this is a main program.
  directory.writeBigUInt64BE(signed.readBigUInt64LE(text + 40), 64);
  directory.writeBigUInt64BE(signed.readBigUInt64LE(text + 48), 72);
  directory.writeBigUInt64BE(1n, 80);
  directory.write(identifier, directoryBytes);
  for (let page = 0; page < pages; page++) {
    const bytes = signed.subarray(page * pageBytes, Math.min((page + 1) * pageBytes, codeBytes));
    directory.set(createHash("sha256").update(bytes).digest(), hashesAt + page * hashBytes);
  }
  return signed;
}

/** Where the load command of each segment begins, and where the load commands end. */
function readCommands(program: Buffer): { readonly segments: ReadonlyMap<string, number>; readonly end: number } {
  const segments = new Map<string, number>();
  const end = headerBytes + program.readUInt32LE(20);
  for (let at = headerBytes; at < end; at += program.readUInt32LE(at + 4)) {
    const command = program.readUInt32LE(at);
    if (command === signatureCommand) throw new Error("the program is signed already");
    if (command === segmentCommand) segments.set(program.toString("latin1", at + 8, at + 24).replace(/\0+$/, ""), at);
  }
  return { segments, end };
}

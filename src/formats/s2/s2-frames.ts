/** Types of chunk in the framing of S2 and Snappy streams: `type u8, length u24 little-endian, body`. */
export const ChunkType = {
  /** Masked CRC-32C of the decompressed bytes, their number as a uvarint, and the S2 block. */
  compressed: 0x00,
  /** Masked CRC-32C, then the bytes themselves. */
  uncompressed: 0x01,
  identifier: 0xff,
} as const;

/** Whether readers may skip a chunk: 0x80 to 0xfd by definition, 0xfe as padding. */
export function isSkippable(type: number): boolean {
  return type >= 0x80 && type <= 0xfe;
}

/** Bodies of the identifier chunk: S2, and Snappy, whose blocks are valid S2. */
export const streamIdentifiers: readonly string[] = ["S2sTwO", "sNaPpY"];

/** Returns the first chunk of the streams that we write. */
export function identifierChunk(): Uint8Array {
  return Uint8Array.of(ChunkType.identifier, 6, 0, 0, ...new TextEncoder().encode("S2sTwO"));
}

/** A chunk that every reader skips. */
export const paddingChunk = (): Uint8Array => Uint8Array.of(0xfe, 1, 0, 0, 0);

/** A chunk of a reserved type, at which every reader fails. */
export const invalidChunk = (): Uint8Array => Uint8Array.of(0x7f, 1, 0, 0, 0);

/** The largest decompressed block (klauspost/compress `maxBlockSize`). */
export const maxBlockBytes = 4 * 1024 * 1024;

/** The largest accepted chunk body: a CRC and a block that did not compress at all, with Snappy's limit. */
export const maxChunkBytes = 4 + 32 + maxBlockBytes + Math.ceil(maxBlockBytes / 6);

/** Masks a CRC. Stored CRCs are rotated and offset, so that a CRC over data with CRCs stays useful. */
export function maskCrc(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}

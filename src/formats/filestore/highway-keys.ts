import { sha256 } from "@noble/hashes/sha2.js";

// The file store uses the SHA-256 of a name as the key of every checksum, so renaming a stream or block changes all its
// checksums. Source: nats-server server/filestore.go (newFileStoreWithCreated, hashKeyForBlock, ConsumerStore).

const encoder = new TextEncoder();

/** Returns the key for `meta.sum` and `index.db`. */
export function streamHashKey(stream: string): Uint8Array {
  return sha256(encoder.encode(stream));
}

/** Returns the key for the records in `msgs/<block>.blk`. */
export function blockKey(stream: string, block: number): Uint8Array {
  return sha256(encoder.encode(`${stream}-${block}`));
}

/** Returns the key for `obs/<consumer>/meta.sum`. */
export function consumerKey(stream: string, consumer: string): Uint8Array {
  return sha256(encoder.encode(`${stream}/${consumer}`));
}

/** Formats a checksum as in `meta.sum`: its eight bytes in little-endian order, in lower-case hexadecimal. */
export function checksumText(hash: bigint): string {
  let text = "";
  for (let rest = hash, byte = 0; byte < 8; byte++, rest >>= 8n) text += (rest & 0xffn).toString(16).padStart(2, "0");
  return text;
}

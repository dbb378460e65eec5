import { createDecipheriv } from "node:crypto";
import { RelightError } from "../../errors.ts";

export const cipher = "aes-256-gcm";
export const tagBytes = 16;

/** An encrypted piece with all that opens it, so that another thread can do that. */
export interface SealedPiece {
  /** Name and data key of its object. */
  readonly name: string;
  readonly key: Uint8Array;
  readonly offset: number;
  readonly sealed: Uint8Array;
}

/** Returns the compressed content. Throws REPOSITORY_DAMAGED. */
export function unseal({ name, key, offset, sealed }: SealedPiece): Buffer {
  const end = Math.max(0, sealed.length - tagBytes);
  try {
    const opening = createDecipheriv(cipher, key, nonceOf(offset), { authTagLength: tagBytes });
    opening.setAAD(Buffer.from(name)).setAuthTag(sealed.subarray(end));
    const compressed = opening.update(sealed.subarray(0, end));
    // This only checks the tag: the cipher holds nothing back.
    opening.final();
    return compressed;
  } catch (error) {
    throw damaged(name, offset, error);
  }
}

/** The nonce is unique for the object's key, because no two pieces have the same offset. */
export function nonceOf(offset: number): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeBigUInt64BE(BigInt(offset), 4);
  return nonce;
}

export function damaged(name: string, offset = 0, cause?: unknown): RelightError {
  const message = `${name} is damaged${offset === 0 ? "" : ` at byte ${offset}`}`;
  return new RelightError("REPOSITORY_DAMAGED", message, { context: { name, offset }, cause });
}

// ChaCha20-Poly1305, as age uses it for file keys and payloads.
import { createCipheriv, createDecipheriv } from "node:crypto";

const tagBytes = 16;
/** Each key that wraps a file key is used only once. */
const zeroNonce = Buffer.alloc(12);

export function ageSeal(key: Uint8Array, plain: Uint8Array, nonce: Uint8Array = zeroNonce): Buffer {
  const cipher = createCipheriv("chacha20-poly1305", key, nonce, { authTagLength: tagBytes });
  return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

/** Returns undefined if the key is wrong or the data was changed. */
export function ageOpen(key: Uint8Array, sealed: Uint8Array, nonce: Uint8Array = zeroNonce): Buffer | undefined {
  try {
    const decipher = createDecipheriv("chacha20-poly1305", key, nonce, { authTagLength: tagBytes });
    const plain = decipher.setAuthTag(sealed.subarray(-tagBytes)).update(sealed.subarray(0, -tagBytes));
    decipher.final();
    return plain;
  } catch {
    return undefined;
  }
}

/**
 * Copies between shared and other memory. `TypedArray.set` copies word by word, in case another thread writes;
 * `Buffer.copy` uses an ordinary memory copy, which is some three times as fast.
 */
export function copyBytes(from: Uint8Array, to: Uint8Array, at = 0): void {
  Buffer.prototype.copy.call(from, to, at);
}

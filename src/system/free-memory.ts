/** Smaller buffers may share their memory with others. */
const leastBytes = 64 * 1024;

/**
 * Frees the output buffer of compression or encryption at once. Otherwise every few buffers would trigger a full
 * garbage collection.
 */
export function freeMemory({ buffer, length }: Uint8Array): void {
  if (length >= leastBytes && buffer instanceof ArrayBuffer) buffer.transfer(0);
}

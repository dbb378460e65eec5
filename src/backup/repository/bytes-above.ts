import type { StreamInfo } from "../../jetstream/api-types.ts";

/** Estimates a stream's bytes after a sequence. A stream that ends before it has diverged, and counts in full. */
export function bytesAbove({ state }: StreamInfo, sequence: number): number {
  const { bytes, first_seq: first, last_seq: last } = state;
  if (last < sequence) return bytes;
  return (bytes * Math.min(last - sequence, last - first + 1)) / Math.max(1, last - first + 1);
}

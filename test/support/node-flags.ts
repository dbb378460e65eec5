/**
 * Each instance of the kernels has memory outside of the heap, and V8 answers a few of them with a full collection.
 * Tests make thousands. With these flags, such tests take half the time.
 */
export const heapFlags = [
  "--external-memory-accounted-in-global-limit",
  "--initial-old-space-size=256",
  "--min-semi-space-size=16",
];

/**
 * For a process that runs many test files or commands. The next one needs the same bytecode, and no core is free for
 * V8's background threads.
 */
export const sharedProcessFlags = [
  "--no-flush-bytecode",
  "--single-threaded-gc",
  "--invocation-count-for-turbofan=30000",
];

/** Choosing what a restore writes, and where, and closing losses. */
export const mergeFiles: readonly string[] = [
  "src/restore/merge/decide-merge.ts",
  "src/source/tail/decide-start.ts",
  "src/source/evaluate-stream.ts",
  "src/restore/losses/classify-loss.ts",
  "src/restore/merge/consumers/reset-consumer.ts",
  "src/restore/merge/keys/write-objects.ts",
  "src/restore/losses/loss-comparer.ts",
];

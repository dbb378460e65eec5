/** Deleting and replacing streams, and verifying the result. */
export const swapFiles: readonly string[] = [
  "src/restore/swap/next-step.ts",
  "src/restore/send/decide-clean-up.ts",
  "src/restore/send/remove-half-made.ts",
  "src/restore/create/decide-stream.ts",
  "src/restore/send/compare/compare-stream.ts",
  "src/restore/send/compare/compare-consumers.ts",
];

/** Deleting and replacing streams, and verifying the result. */
export const swapFiles: readonly string[] = [
  "src/restore/swap/next-step.ts",
  "src/restore/swap/server-steps.ts",
  "src/restore/swap/opening.ts",
  "src/restore/swap/block-publishers.ts",
  "src/restore/swap/contested-name.ts",
  "src/restore/swap/stream-mark.ts",
  "src/restore/swap/swap-facts.ts",
  "src/restore/swap/observe-stream.ts",
  "src/restore/create/find-leftovers.ts",
  "src/restore/journal/safety/safety-backups.ts",
  "src/jetstream/unused-name.ts",
  "src/restore/send/decide-clean-up.ts",
  "src/restore/send/remove-half-made.ts",
  "src/restore/create/decide-stream.ts",
  "src/restore/send/compare/compare-stream.ts",
  "src/restore/send/compare/compare-consumers.ts",
];

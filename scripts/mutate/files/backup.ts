/** Detecting losses during a backup or a drill. */
export const backupFiles: readonly string[] = [
  "src/backup/follow/ack-watermark.ts",
  "src/drill/restore/evaluate-restored.ts",
  "src/backup/repository/decide-reading.ts",
  "src/backup/repository/decide-backup.ts",
  "src/backup/repository/decide-history.ts",
  "src/backup/loss/compare-states.ts",
  "src/backup/loss/consumer-state-loss.ts",
  "src/backup/loss/evicted.ts",
];

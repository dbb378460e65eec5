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
  "src/backup/repository/compare-with-backup.ts",
  "src/backup/repository/deleted-copies.ts",
  "src/backup/repository/expired-history.ts",
  "src/backup/repository/resume-stream.ts",
  "src/backup/repository/spent-pins.ts",
  "src/backup/loss/audited-purges.ts",
  "src/backup/loss/deletion-evidence.ts",
];

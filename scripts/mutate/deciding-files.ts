/** The files whose mistakes lose data, or hide that it is lost. `npm run mutate` tests their tests. */
export const decidingFiles: Readonly<Record<string, readonly string[]>> = {
  "deleting backups": [
    "src/repository/retention/forget.ts",
    "src/repository/retention/prune.ts",
    "src/repository/retention/unreleased-losses.ts",
  ],
  "verifying a repository": ["src/repository/verify/verify-repository.ts"],
  "restoring an acknowledgement": ["src/backup/follow/ack-watermark.ts"],
  "ending a loss": [
    "src/repository/restores/open-losses.ts",
    "src/repository/restores/undone-by.ts",
    "src/repository/restores/restored-tails.ts",
  ],

  "deleting or cutting a stream": [
    "src/restore/swap/next-step.ts",
    "src/restore/send/decide-clean-up.ts",
    "src/restore/send/remove-half-made.ts",
    "src/restore/create/decide-stream.ts",
    "src/restore/merge/decide-merge.ts",
    "src/source/tail/decide-start.ts",
  ],
  "counting a message as acknowledged": ["src/repository/snapshots/carried-state.ts"],
  "verifying a restore or a drill": [
    "src/restore/send/compare/compare-stream.ts",
    "src/restore/send/compare/compare-consumers.ts",
    "src/source/evaluate-stream.ts",
    "src/drill/restore/evaluate-restored.ts",
  ],

  "giving up a replica": [
    "src/cluster/plan/coverage.ts",
    "src/cluster/state/merge-ledger.ts",
    "src/cluster/change/plan-change.ts",
    "src/cluster/plan/plan-removals.ts",
  ],

  "finding a loss": [
    "src/backup/repository/decide-reading.ts",
    "src/backup/repository/decide-backup.ts",
    "src/backup/repository/decide-history.ts",
    "src/backup/loss/compare-states.ts",
    "src/backup/loss/consumer-state-loss.ts",
    "src/backup/loss/evicted.ts",
    "src/restore/losses/classify-loss.ts",
  ],
  "calling a stream safe": ["src/maintenance/overview/overview.ts", "src/maintenance/overview/target-alarms.ts"],
};

/**
 * Deciding "verified", "restored" or "healthy". More such files are in the other lists, such as `compare-stream.ts`,
 * `verify-repository.ts` and `overview.ts`.
 *
 * No list has the verdicts that are a few lines in a file with another job: the exit codes in `site-restore-json.ts`,
 * `drill-json.ts` and `src/cli/`, and `passed` in `drill-restore.ts`, `drill-site.ts` and `drill-cluster.ts`.
 */
export const verdictFiles: readonly string[] = [
  "src/cluster/diagnose/replica-differences.ts",
  "src/cluster/state/status-light.ts",
  "src/cluster/verify/compare-counters.ts",
  "src/drill/cluster/compare-recovered.ts",
  "src/drill/restore/compare-restored.ts",
  "src/maintenance/overview/last-drills.ts",
  "src/maintenance/overview/restore-drill-report.ts",
  "src/maintenance/verify/compare-live.ts",
  "src/restore/send/compare/deviation.ts",
  "src/restore/send/verify-restored.ts",
  "src/restore/site/compare-site.ts",
  "src/restore/site/restored-site.ts",
  "src/results/exit-code-of.ts",
];

/**
 * The verdicts whose tests without a server are below the bar, each with the percentage that they must keep. Raise a
 * number when you add tests, and move the file up once it reaches the bar. A file with 0 has not been measured yet.
 */
export const verdictFloors: Readonly<Record<string, number>> = {
  "src/archive/prove-archive.ts": 60,
  "src/archive/read/verify-archive.ts": 50,
  "src/archive/verify-backups.ts": 55,
  "src/backup/stream/evaluate-backup.ts": 75,
  "src/cluster/apply/evaluate-removal.ts": 65,
  "src/cluster/apply/evaluate-step.ts": 75,
  "src/cluster/apply/prove-backups.ts": 65,
  "src/cluster/apply/recovery-outcome.ts": 65,
  "src/cluster/diagnose/cluster-status.ts": 80,
  "src/cluster/diagnose/diagnose-meta.ts": 80,
  "src/cluster/diagnose/diagnose-server.ts": 80,
  "src/cluster/diagnose/diagnose-stream.ts": 75,
  "src/cluster/diagnose/meta-health.ts": 65,
  "src/cluster/doctor/examine.ts": 80,
  "src/cluster/verify/compare-mirrors.ts": 55,
  "src/cluster/verify/verified-stream.ts": 20,
  "src/cluster/verify/verify-cluster.ts": 80,
  "src/cluster/verify/verify-part.ts": 85,
  "src/cluster/verify/verify-stream.ts": 80,
  "src/drill/site/compare-drilled.ts": 65,
  "src/formats/archive/judge-v1.ts": 0,
  "src/formats/compare-outlines.ts": 80,
  "src/formats/stream-comparer.ts": 80,
  "src/jetstream/copies/compare-mirror.ts": 55,
  "src/maintenance/verify/intact-backups.ts": 75,
  "src/maintenance/verify/live-stream.ts": 55,
  "src/repository/log/verify-log.ts": 70,
  "src/restore/losses/loss-check.ts": 0,
  "src/restore/send/publish/prove-work-queue.ts": 40,
  "src/restore/send/read-back.ts": 50,
  "src/restore/site/site-loss-report.ts": 35,
  "src/restore/site/site-run.ts": 30,
};

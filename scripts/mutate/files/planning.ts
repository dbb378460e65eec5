/** Deciding which replicas and streams a cluster recovery discards. */
export const planningFiles: readonly string[] = [
  "src/cluster/plan/coverage.ts",
  "src/cluster/state/merge-ledger.ts",
  "src/cluster/plan/plan-removals.ts",
  "src/cluster/plan/best-backup.ts",
  "src/cluster/plan/find-lost-streams.ts",
  "src/cluster/plan/less-than-backup.ts",
  "src/cluster/plan/discard-stream.ts",
  "src/cluster/state/deleted-streams.ts",
  "src/cluster/state/shared-losses.ts",
  "src/cluster/state/stream-identity.ts",
  "src/cluster/diagnose/server-health.ts",
  "src/cluster/diagnose/stream-health.ts",
];

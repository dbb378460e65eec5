/** Deciding which replicas and streams a cluster recovery discards. */
export const planningFiles: readonly string[] = [
  "src/cluster/plan/coverage.ts",
  "src/cluster/state/merge-ledger.ts",
  "src/cluster/plan/plan-removals.ts",
];

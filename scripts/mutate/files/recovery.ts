/** Executing a cluster recovery. */
export const recoveryFiles: readonly string[] = [
  "src/cluster/apply/next-step.ts",
  "src/cluster/apply/steps/delete-stub.ts",
  "src/cluster/change/plan-change.ts",
];

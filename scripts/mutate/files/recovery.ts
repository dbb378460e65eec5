/** Executing a cluster recovery. */
export const recoveryFiles: readonly string[] = ["src/cluster/change/plan-change.ts"];

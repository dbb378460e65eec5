/** Deleting and verifying backups, and reporting their state. */
export const repositoryFiles: readonly string[] = [
  "src/repository/retention/forget.ts",
  "src/repository/retention/prune.ts",
  "src/repository/retention/unreleased-losses.ts",
  "src/repository/verify/verify-repository.ts",
  "src/repository/restores/open-losses.ts",
  "src/repository/restores/undone-by.ts",
  "src/repository/restores/restored-tails.ts",
  "src/repository/snapshots/carried-state.ts",
  "src/maintenance/overview/overview.ts",
  "src/maintenance/overview/target-alarms.ts",
];

/** Deciding where a restore writes, which losses an undo reverts, and what an update would delete. */
export const targetFiles: readonly string[] = [
  "src/restore/target/check-account.ts",
  "src/restore/target/observe-targets.ts",
  "src/restore/target/resolve-target.ts",
  "src/restore/target/locate-streams.ts",
  "src/restore/target/earlier-origins.ts",
  "src/restore/choose/combine-accidents.ts",
  "src/cli/options/account-choice.ts",
  "src/cli/options/safety-location.ts",
  "src/account/plan-losses.ts",
];

import { needsOf } from "./test-needs.ts";

/** `first`: `npm test`. `second`: `npm run test:more`. `full`: only `npm run test:full`, which runs all three. */
export type Tier = "first" | "second" | "full";

/** The stories of kills and of damage say so in their names. */
const killsAndDamage = /kill|crash|interrupted|struck|damage|broken|salvage/;

/** The other files with servers that `npm test` runs. Together they run each command, which the runner checks. */
const alsoFirst = [
  "src/cli/agent-check.test.ts",
  "src/cli/agent-test-alarm.test.ts",
  "src/cli/archive-commands.test.ts",
  "src/cli/cluster-permissions.test.ts",
  "src/cli/drill-restore.test.ts",
  "src/cli/remaining-commands.test.ts",
  "src/cli/repository-dry-runs.test.ts",
  "src/cli/repository-messages.test.ts",
  "src/cli/web.test.ts",
  "src/jetstream/connection/post-quantum.test.ts",
  "test/stories/sites.test.ts",
  "src/cli/blocked-streams.test.ts",
  "test/stories/repaired-by-hand.test.ts",
];

/** `file`: relative to the project, with forward slashes. */
export function tierOf(file: string): Tier {
  if (file.endsWith(".full.test.ts")) return "full";
  return killsAndDamage.test(file) || alsoFirst.includes(file) || !needsOf(file).servers ? "first" : "second";
}

// npm run soak -- retention [--days 400] [--seed 1] [--scale 1] [--restore-all] [--release <commit>] [--size]: plays a site
// with a rolling log, a ledger, a KV bucket, tenants and undos under retention per stream, on a test clock. An independent
// model says which backups must exist, and each of them must have what the server had. It prints where the space goes, and
// fails if a long run ends at more than 1.3 times the size of the required messages. --scale multiplies all payloads.
// --release plays the same history with the code of that commit and a single policy instead, and prints the size.
// --size plays 4 days at the default schedule instead, with 1 MB per backup, and prints the size around each prune.
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { buildReleased } from "../../test/support/build-released.ts";
import { simulateRelease, simulateRetention } from "../../test/support/retention-year/simulation.ts";
import { type SpaceUsage, sum } from "../../test/support/retention-year/space-usage.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { requireServers } from "./require-servers.ts";
import { measureSize } from "./retention/measure-size.ts";

const maxRatio = 1.3;
/** The ledger is restored after 40% of the days, and then stored twice for 90 days. Shorter runs end before that. */
const minDaysForRatio = 200;

const { values } = parseArgs({
  options: {
    days: { type: "string" },
    seed: { type: "string", default: "1" },
    scale: { type: "string", default: "1" },
    "restore-all": { type: "boolean", default: false },
    release: { type: "string" },
    size: { type: "boolean", default: false },
  },
});
const [minDays, defaultDays] = values.size ? [1, 4] : [20, 400];
const [days, seed, scale] = [values.days ?? defaultDays, values.seed, values.scale].map(Number) as [
  number,
  number,
  number,
];
if (![days, seed].every(Number.isSafeInteger) || days < minDays || !(scale > 0)) {
  console.error(`--days takes a whole number from ${minDays}, --seed a whole number, and --scale a positive number`);
  process.exit(2);
}
// The client makes two errors in advance for each request, and their stack traces take a fifth of the processor time.
Error.stackTraceLimit = 0;
// The repositories are in memory. By default V8 would collect all garbage after every 64 MB of new buffers.
setFlagsFromString("--external-memory-accounted-in-global-limit");
await requireServers(["2.15"]);
const options = { days, seed, scale, restoresAll: values["restore-all"], log: console.log };
const mebibytes = (bytes: number): string => (bytes / 2 ** 20).toFixed(1);
const { release } = values;

if (values.size) {
  await measureSize(options);
  process.exit(0);
}

if (release !== undefined) {
  const bytes = await inTemporaryDirectory(async (directory) => {
    await buildReleased(release, directory);
    return await simulateRelease(directory, options);
  });
  console.log(`Repository of ${release} with a single policy: ${mebibytes(bytes)} MiB`);
  process.exit(0);
}

function printUsage(day: number, usage: SpaceUsage): void {
  const kinds = ["LEDGER", "LOGS", "TENANT", "KV"];
  const printRow = (label: string, cells: readonly string[]): void =>
    console.log((label.padEnd(36) + cells.map((cell) => cell.padStart(8)).join("")).trimEnd());
  console.log();
  printRow(`MiB on day ${day}`, ["total", ...kinds]);
  for (const [cause, byKind] of usage) {
    const cells = kinds.map((kind) => (byKind.has(kind) ? mebibytes(byKind.get(kind) ?? 0) : ""));
    printRow(cause, [mebibytes(sum(byKind.values())), ...cells]);
  }
  console.log();
}

const { differences, requiredBytes, repositoryBytes, copyBytes, backups } = await simulateRetention({
  ...options,
  onUsage: printUsage,
});
const describe = (bytes: number): string =>
  `${mebibytes(bytes)} MiB for ${mebibytes(requiredBytes)} MiB required, ratio ${(bytes / requiredBytes).toFixed(2)}`;
console.log(`
Repository:  ${describe(repositoryBytes)}
Copy:        ${describe(copyBytes)}
Backups:     ${backups.made} made, ${backups.read} kept and read, ${backups.restored} restored to a server
             ${backups.readWithoutRelight} read without Relight, ${backups.refused} refused as expired
Model:       ${differences.length} differences`);
const checksRatio = days >= minDaysForRatio;
if (!checksRatio) console.log(`The ratio is checked only from ${minDaysForRatio} days on.`);
const hasPassed = differences.length === 0 && (!checksRatio || repositoryBytes <= maxRatio * requiredBytes);
console.log(hasPassed ? "Passed" : `Failed: the model must agree, and the ratio must be at most ${maxRatio}`);
process.exit(hasPassed ? 0 : 1);

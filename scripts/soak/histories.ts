// npm run soak -- histories [--count 200] [--seed 1] [--only 13,17] [--server-version 2.15] [--servers 1|3] [--follow]
// [--verbose]: plays random histories of streams on servers that crash, go back, lose files and lag, with slow links and
// writers that never pause. Every backup is restored and compared with what the stream's leader had. With --follow a
// follower runs, under the conditions of plan-conditions.ts. A failed history prints its steps and the command that
// repeats it. The last line is "N of N histories passed".
import { monitorEventLoopDelay } from "node:perf_hooks";
import { parseArgs } from "node:util";
import { nameSetting } from "../../test/support/histories/history.ts";
import { planHistory } from "../../test/support/histories/plan-history.ts";
import { playHistories, tellPlayed } from "../../test/support/histories/play-histories.ts";
import type { Played } from "../../test/support/histories/play-history.ts";
import { NatsCli } from "../../test/support/nats-cli.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { requireServers } from "./require-servers.ts";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "200" },
    seed: { type: "string", default: "1" },
    only: { type: "string" },
    "server-version": { type: "string" },
    servers: { type: "string" },
    follow: { type: "boolean", default: false },
    verbose: { type: "boolean", default: false },
  },
});
const seed = Number(values.seed);
const count = Number(values.count);
const numbers = values.only?.split(",").map(Number) ?? Array.from({ length: count }, (_, index) => index + 1);
const servers = ([1, 3] as const).find((size) => String(size) === values.servers);
const isCount = (value: number): boolean => Number.isSafeInteger(value) && value > 0;
if (!Number.isSafeInteger(seed) || ![count, ...numbers].every(isCount) || (values.servers && !servers)) {
  console.error("--seed, --count and --only take whole numbers, and --servers takes 1 or 3");
  process.exit(2);
}
// The client makes two errors in advance for each request, and their stack traces take a fifth of the processor time.
Error.stackTraceLimit = 0;
const options = { version: values["server-version"], servers };
const histories = [...new Set(numbers)].map((number) => planHistory(seed, number, options));
await requireServers([...new Set(histories.map(({ setting }) => setting.version))]);
buildIfStale();
process.env.RELIGHT_IS_BUILT = "1";

function report(played: Played): void {
  const { number, setting, kind } = played.history;
  const failed = played.faults.length > 0;
  console.log(`${failed ? "FAILED" : "ok    "} history ${number} of seed ${seed}: ${kind} on ${nameSetting(setting)}`);
  if (failed || values.verbose) for (const line of tellPlayed(played)) console.log(`         ${line}`);
  const how = values.follow ? " --follow" : "";
  const where = `--server-version ${setting.version} --servers ${setting.servers}${how}`;
  if (failed)
    console.log(`         repeat it with: npm run soak -- histories --seed ${seed} --only ${number} ${where}`);
}

const stalls = monitorEventLoopDelay({ resolution: 100 });
stalls.enable();
const began = Date.now();
const all = await inTemporaryDirectory(async (home) =>
  playHistories(histories, {
    natsCli: await NatsCli.find(home, console.error),
    follow: values.follow,
    onPlayed: report,
  }),
);
const failed = all.filter(({ faults }) => faults.length > 0).map(({ history }) => history.number);
const judged = all.reduce((sum, played) => sum + played.judged, 0);
console.log(`${judged} backups were restored and judged in ${Math.round((Date.now() - began) / 1000)} s`);
const warned = all.reduce((sum, played) => sum + (played.faults.length === 0 ? played.warned : 0), 0);
if (values.follow) console.log(`${warned} of them were not exact, and warned of that`);
// Servers give up on a restore or a snapshot after a few seconds of silence.
if (stalls.max > 2e9) console.log(`this process stood still for up to ${Math.round(stalls.max / 1e9)} s at a time`);
if (failed.length > 0) console.log(`failed: ${failed.join(",")}`);
console.log(`${all.length - failed.length} of ${all.length} histories passed`);
process.exitCode = failed.length === 0 ? 0 : 1;

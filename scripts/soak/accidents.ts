// npm run soak -- accidents [--count 60] [--seed 1] [--only 13,17] [--server-version 2.15,2.10] [--servers 1|3]
// [--controller MS] [--append] [--parallel 3] [--verbose]
// Plays random accidents while publishers and consumers run, and undoes them. In half of them the command is killed and
// run again. A failed round prints what happened, and the command that repeats it. The last line is "N of N accidents
// were undone".
//
// npm run soak -- accidents --installation all|single,accounts,operator,leaves,regions [--server-version 2.15,2.10]
// [--accident purge,deletion,key,consumer,replacement,disk] [--via cli,agent,web] [--parallel 6] [--verbose]
// Plays each accident in each kind of installation, next to decoy streams of the same name, and prints a table.

import { parseArgs } from "node:util";
import { type Excuse, excuseReasons } from "../../test/support/accidents/judge-round.ts";
import { planRound } from "../../test/support/accidents/plan-round.ts";
import type { PlayedRound } from "../../test/support/accidents/play-round.ts";
import { playRounds, tellRound } from "../../test/support/accidents/play-rounds.ts";
import { nameSetting } from "../../test/support/histories/history.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { soakInstallations } from "./accidents/installations.ts";
import { requireServers } from "./require-servers.ts";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "60" },
    seed: { type: "string", default: "1" },
    only: { type: "string" },
    "server-version": { type: "string" },
    servers: { type: "string" },
    controller: { type: "string" },
    installation: { type: "string" },
    accident: { type: "string" },
    via: { type: "string" },
    parallel: { type: "string" },
    append: { type: "boolean", default: false },
    verbose: { type: "boolean", default: false },
  },
});
const seed = Number(values.seed);
const count = Number(values.count);
// An installation spends most of its time waiting for mirrors to reconnect.
const parallel = Number(values.parallel ?? (values.installation === undefined ? 3 : 6));
const numbers = values.only?.split(",").map(Number) ?? Array.from({ length: count }, (_, index) => index + 1);
const servers = ([1, 3] as const).find((size) => String(size) === values.servers);
const isCount = (value: number): boolean => Number.isSafeInteger(value) && value > 0;
const controllerMs = values.controller === undefined ? undefined : Number(values.controller);
const counts = [count, parallel, controllerMs ?? 1, ...numbers];
if (!Number.isSafeInteger(seed) || !counts.every(isCount) || (values.servers && !servers)) {
  console.error("--seed, --count, --only, --controller and --parallel take whole numbers, and --servers takes 1 or 3");
  process.exit(2);
}
const versions = values["server-version"]?.split(",");
// The client makes two errors in advance for each request, and their stack traces take much processor time.
Error.stackTraceLimit = 0;
if (values.installation !== undefined) {
  const hasPassed = await soakInstallations({
    versions: versions ?? ["2.15", "2.10"],
    installations: values.installation,
    accidents: values.accident,
    interfaces: values.via,
    concurrency: parallel,
    verbose: values.verbose,
  });
  process.exit(hasPassed ? 0 : 1);
}
if (values.accident !== undefined || values.via !== undefined) {
  console.error("--accident and --via need --installation");
  process.exit(2);
}
const rounds = [...new Set(numbers)].map((number) =>
  planRound(seed, number, { versions, servers, controllerMs, appends: values.append }),
);
await requireServers([...new Set(rounds.map(({ setting }) => setting.version))]);
buildIfStale();
process.env.RELIGHT_IS_BUILT = "1";

function report(played: PlayedRound): void {
  const { number, setting, accident } = played.round;
  const failed = played.faults.length > 0;
  const what = `${accident} on ${nameSetting(setting)}${played.wasKilled ? ", killed" : ""}`;
  console.log(`${failed ? "FAILED" : "ok    "} round ${number} of seed ${seed}: ${what}`);
  if (failed || values.verbose) for (const line of tellRound(played)) console.log(`         ${line}`);
  const flags = ["server-version", "servers", "controller"] as const;
  const where =
    flags.map((flag) => (values[flag] ? ` --${flag} ${values[flag]}` : "")).join("") +
    (values.append ? " --append" : "");
  if (failed) console.log(`         repeat it with: npm run soak -- accidents --seed ${seed} --only ${number}${where}`);
}

const began = Date.now();
const all = await playRounds(rounds, { parallel, onPlayed: report });
const failed = all.filter(({ faults }) => faults.length > 0).map(({ round }) => round.number);
const acknowledged = all.reduce((sum, played) => sum + played.acknowledged, 0).toLocaleString("en");
const killed = all.filter(({ wasKilled }) => wasKilled).length;
const asked = all.filter(({ story }) => story.some((line) => line.includes("[y/N]"))).length;
const seconds = Math.round((Date.now() - began) / 1000);
console.log(`${acknowledged} acknowledged messages, ${asked} questions, ${killed} kills, ${seconds} s`);
for (const [excuse, reason] of Object.entries(excuseReasons)) {
  const rounds = all.filter(({ excused }) => excused.has(excuse as Excuse)).length;
  console.log(`excused in ${rounds} of them: ${reason}`);
}
if (failed.length > 0) console.log(`failed: ${failed.join(",")}`);
console.log(`${all.length - failed.length} of ${all.length} accidents were undone`);
process.exitCode = failed.length === 0 ? 0 : 1;

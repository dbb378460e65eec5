// npm run soak -- kills: kills each kind of restore at every request that it makes, one after another. A new host then
// runs the same command, and an independent reader checks the servers. Undos and merges run beside bystanders.
// The last line is "N of N killed jobs were finished".
//   --job restore,undo            --source repository|directory     --server-version 2.15,2.10     --servers 1|3
//   --requests 10-20              --every 5 (each fifth kill)       --parallel 4                   --verbose
//   --same-host                   --first path/to/bin/relight.js (another version is killed, and this one finishes)
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { type Job, type JobName, jobs } from "../../test/support/kills/jobs.ts";
import { type JobChoices, type Kill, PreparedJob } from "../../test/support/kills/prepared-job.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { root } from "../project-root.ts";
import { keepScratchInMemory } from "../test/test-scratch.ts";
import { requireServers } from "./require-servers.ts";

const { values } = parseArgs({
  options: {
    job: { type: "string", default: Object.keys(jobs).join(",") },
    source: { type: "string", default: "repository,directory" },
    "server-version": { type: "string", default: "2.15" },
    servers: { type: "string", default: "1,3" },
    requests: { type: "string", default: "1-" },
    every: { type: "string", default: "1" },
    parallel: { type: "string", default: "4" },
    "same-host": { type: "boolean", default: false },
    first: { type: "string" },
    verbose: { type: "boolean", default: false },
  },
});

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

function chosen<Name extends string>(flag: "job" | "source" | "servers", known: readonly Name[]): readonly Name[] {
  const pick = (word: string): Name =>
    known.find((name) => name === word) ?? refuse(`--${flag} takes ${known.join(", ")}`);
  return values[flag].split(",").map(pick);
}

const every = Number(values.every);
const parallel = Number(values.parallel);
if (![every, parallel].every((count) => Number.isSafeInteger(count) && count > 0)) {
  refuse("--every and --parallel take whole numbers");
}
const [, from, dash, to] = /^(\d+)(-(\d*))?$/.exec(values.requests) ?? refuse("--requests takes 7, 7- or 7-20");
const firstRequest = Number(from);
const lastRequest = dash ? Number(to || Number.POSITIVE_INFINITY) : Number(from);
const versions = values["server-version"].split(",");
const sizes = chosen("servers", ["1", "3"]).map((size) => (size === "1" ? 1 : 3));
const sources = chosen("source", ["repository", "directory"]);
const shared = {
  withBystanders: true,
  sameHost: values["same-host"],
  firstProgram: values.first && resolve(values.first),
};
const all = sizes.flatMap((size) =>
  versions.flatMap((version) =>
    chosen("job", Object.keys(jobs) as JobName[]).flatMap((job): readonly JobChoices[] => {
      const { sources: possible, needsCluster }: Job = jobs[job];
      if (needsCluster && size === 1) return [];
      return sources
        .filter((one) => possible.includes(one))
        .map((source) => ({ job, source, version, size, ...shared }));
    }),
  ),
);
if (all.length === 0) refuse("no job has that source and that number of servers");

await requireServers(versions);
buildIfStale();
keepScratchInMemory();
process.env.RELIGHT_IS_BUILT = "1";
process.env.NODE_COMPILE_CACHE ??= resolve(root, "node_modules", ".cache", "node-compile");

const sizeText = (size: number): string => (size === 1 ? "single servers" : "R3");
const counts = new Map(sizes.map((size) => [size, { finished: 0, played: 0 }]));

function fail(choices: JobChoices, kill: Kill | undefined, error: unknown): void {
  const { job, source, version, size } = choices;
  const when = kill ? `killed ${kill.moment} request ${kill.request}` : "without a kill";
  console.log(`FAILED ${job} from a ${source}, ${version}, ${sizeText(size)}, ${when}`);
  console.log((error as Error).message.trimEnd().replace(/^/gm, "         "));
  const flags = [
    `--job ${job} --source ${source} --server-version ${version} --servers ${size} --requests ${kill?.request ?? 1}`,
    ...(values["same-host"] ? ["--same-host"] : []),
    ...(values.first ? [`--first ${values.first}`] : []),
  ];
  console.log(`         repeat it with: npm run soak -- kills ${flags.join(" ")}`);
}

/** A job that fails without a kill counts as one round. */
async function soak(choices: JobChoices): Promise<{ readonly finished: number; readonly played: number }> {
  const began = Date.now();
  await using prepared = await PreparedJob.prepare(choices);
  const kills = await prepared.listKills();
  const left = kills
    .filter(({ request }) => request >= firstRequest && request <= lastRequest)
    .filter((_, index) => index % every === 0);
  let finished = 0;
  let played = 0;
  let unreached = 0;
  const playSome = async (): Promise<void> => {
    for (let kill = left.shift(); kill; kill = left.shift()) {
      try {
        const subject = await prepared.playKill(kill);
        // Polls make the number of requests vary. A run that was not killed proves nothing here.
        if (subject === undefined) unreached++;
        else [finished, played] = [finished + 1, played + 1];
        if (values.verbose) console.log(`         ${kill.moment} ${kill.request}: ${subject ?? "it had ended"}`);
      } catch (error) {
        played++;
        fail(choices, kill, error);
      }
    }
  };
  await Promise.all(Array.from({ length: parallel }, playSome));
  const { job, source, version, size } = choices;
  const facts = [
    `${kills.at(-1)?.request} requests`,
    ...(unreached > 0 ? [`${unreached} runs ended before their kill`] : []),
    `${Math.round((Date.now() - began) / 1000)} s`,
  ];
  const title = `${job} from a ${source}, ${version}, ${sizeText(size)}`;
  console.log(`${finished === played ? "ok    " : "FAILED"} ${title}: ${finished} of ${played} (${facts.join(", ")})`);
  return { finished, played };
}

for (const choices of all) {
  const { finished, played } = await soak(choices).catch((error: unknown) => {
    fail(choices, undefined, error);
    return { finished: 0, played: 1 };
  });
  const sum = counts.get(choices.size) ?? { finished: 0, played: 0 };
  counts.set(choices.size, { finished: sum.finished + finished, played: sum.played + played });
}
let finished = 0;
let played = 0;
for (const [size, count] of counts) {
  console.log(`${sizeText(size)}: ${count.finished} of ${count.played}`);
  [finished, played] = [finished + count.finished, played + count.played];
}
console.log(`${finished} of ${played} killed jobs were finished`);
process.exit(finished === played && played > 0 ? 0 : 1);

// npm run soak -- simulate: plays random histories of a whole installation. See test/support/simulation/README.md.
//
//   --seed 7 --count 200   which histories. Default: a new seed, and 100
//   --only 3,17            only these numbers
//   --replay FILE          a saved history instead. May be repeated
//   --build DIRECTORY      another checkout, after `npm run build` there
//   --focus upgrade        short histories of one recovery. upgrade: in a cluster of two versions. traffic: under load
//   --focus losses         short histories of three to five accidents on one stream, on a single server without an agent
//   --focus findings       short histories around trims, small removals, lowered limits and skipping consumers
//   --topology leaf        single, cluster or leaf
//   --mode agent           agent or cron
//   --routine              no accidents
//   --strict               expected failures count too
//   --shrink               shrinks the first failure of each kind, and saves it in build/simulation/
//   --minutes 30           starts no history after this time
//   --parallel 4           histories at a time. Default: two for each core
//   --verbose              prints every step, and with RELIGHT_SHOW_OUTPUT=1 the JSON of each command
//   --keep                 leaves each history's repository and configuration behind
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { expectedFailures, findExpectedFailure } from "../../test/support/simulation/expected-failures.ts";
import { type History, type Setup, serverVersions, type Violation } from "../../test/support/simulation/history.ts";
import { planHistory } from "../../test/support/simulation/plan-history.ts";
import { focuses, planRecovery } from "../../test/support/simulation/plan-recovery.ts";
import { hazards, type Played, type PlayOptions, playHistory } from "../../test/support/simulation/play-history.ts";
import { shrink } from "../../test/support/simulation/shrink.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { root } from "../project-root.ts";
import { requireServers } from "./require-servers.ts";

const text = { type: "string" } as const;
const flag = { type: "boolean" } as const;
const { values } = parseArgs({
  options: {
    seed: text,
    count: text,
    only: text,
    replay: { ...text, multiple: true },
    build: text,
    focus: text,
    topology: text,
    mode: text,
    routine: flag,
    strict: flag,
    shrink: flag,
    minutes: text,
    parallel: text,
    verbose: flag,
    keep: flag,
  },
});
const seed = Number(values.seed ?? Date.now() % 1_000_000);
const outputDirectory = join(root, "build", "simulation");

async function chooseHistories(): Promise<History[]> {
  if (values.replay)
    return await Array.fromAsync(values.replay, async (file) => JSON.parse(await readFile(file, "utf8")));
  const numbers =
    values.only?.split(",").map(Number) ?? Array.from({ length: Number(values.count ?? 100) }, (_, index) => index + 1);
  const topology = values.topology as Setup["topology"] | undefined;
  const hasAgent = values.mode === undefined ? undefined : values.mode === "agent";
  if (values.focus === "losses") {
    const options = { topology: topology ?? "single", hasAgent: hasAgent ?? false, isSeriesOnly: true };
    return numbers.map((number) => planHistory(seed, number, options));
  }
  if (values.focus === "findings")
    return numbers.map((number) =>
      planHistory(seed, number, { topology, hasAgent, isRoutine: values.routine, isShort: true }),
    );
  if (values.focus !== undefined) {
    const focus = focuses.find((name) => name === values.focus);
    if (!focus) throw new Error(`--focus must be losses, findings, ${focuses.join(" or ")}`);
    return numbers.map((number) => planRecovery(seed, number, focus, topology));
  }
  return numbers.map((number) => planHistory(seed, number, { topology, hasAgent, isRoutine: values.routine }));
}

const describeSetup = ({ topology, versions, hasAgent }: Setup): string =>
  `${topology} ${versions.join("/")}, ${hasAgent ? "agent" : "cron"}`;

async function save(name: string, { origin, setup, steps }: History, transcript: readonly string[]): Promise<string> {
  const path = join(outputDirectory, `${name}-${origin.replace("/", "-")}`);
  await mkdir(outputDirectory, { recursive: true });
  await writeFile(`${path}.json`, `${JSON.stringify({ origin, setup, steps })}\n`);
  await writeFile(`${path}.txt`, `${JSON.stringify(setup)}\n${transcript.join("\n")}\n`);
  return `${path}.json`;
}

async function shrinkFailure(played: Played, { code }: Violation, options: PlayOptions): Promise<Played> {
  let smallest = played;
  await shrink({ ...played.history, steps: played.history.steps.slice(0, played.playedSteps) }, async (candidate) => {
    const replayed = await playHistory(candidate, options);
    if (replayed.failure?.code === code) smallest = replayed;
    return smallest === replayed;
  });
  return smallest;
}

const queue = await chooseHistories();
await requireServers(serverVersions);
if (values.build === undefined) buildIfStale();
const began = Date.now();
const deadline = began + Number(values.minutes ?? Number.POSITIVE_INFINITY) * 60_000;
const results: Played[] = [];
const shrunkCodes = new Set<string>();

async function playInTurn(lane: number): Promise<void> {
  await using spare = await LocalServer.start({ version: serverVersions.at(-1 - (lane % serverVersions.length)) });
  const options: PlayOptions = {
    build: resolve(values.build ?? root),
    spareUrl: spare.url,
    isExpected: (violation) => !values.strict && findExpectedFailure(violation) !== undefined,
    keepsFiles: values.keep,
  };
  for (let history = queue.shift(); history && Date.now() < deadline; history = queue.shift()) {
    const startedAt = Date.now();
    const played = await playHistory(history, options);
    results.push(played);
    const { failure, playedSteps } = played;
    const seconds = Math.round((Date.now() - startedAt) / 1_000);
    console.log(
      `${failure ? "FAILED" : "ok    "} ${history.origin}: ${describeSetup(history.setup)}, ${playedSteps} steps, ${seconds} s`,
    );
    if (values.verbose) console.log([JSON.stringify(history.setup), ...played.transcript].join("\n"));
    if (!failure) continue;
    console.log(`       invariant ${failure.invariant}, ${failure.code}: ${failure.text.slice(0, 400)}`);
    const shrinks = values.shrink && (values.replay !== undefined || !shrunkCodes.has(failure.code));
    shrunkCodes.add(failure.code);
    const smallest = shrinks ? await shrinkFailure(played, failure, options) : played;
    const file = await save(
      failure.code,
      { ...smallest.history, steps: smallest.history.steps.slice(0, smallest.playedSteps) },
      smallest.transcript,
    );
    console.log(`       npm run soak -- simulate --verbose --replay ${file}`);
  }
}

const laneCount = Math.min(queue.length, Number(values.parallel ?? 2 * availableParallelism()));
await Promise.all(Array.from({ length: laneCount }, (_, lane) => playInTurn(lane)));

const failed = results.filter(({ failure }) => failure);
for (const [code, group] of Map.groupBy(failed, ({ failure }) => failure?.code))
  console.log(`${code} in ${group.length}: ${group.map(({ history }) => history.origin).join(" ")}`);
for (const expected of expectedFailures) {
  const hits = results.filter(({ violations }) =>
    violations.some((violation) => findExpectedFailure(violation) === expected),
  );
  if (hits.length > 0)
    console.log(`expected in ${hits.length}, first in ${hits[0]?.history.origin}: ${expected.cause}`);
}
const countWith = (hazard: string): number => results.filter((played) => played.hazards.includes(hazard)).length;
console.log(`histories with: ${hazards.map((hazard) => `${hazard} ${countWith(hazard)}`).join(", ")}`);
const flawless = results.filter(({ violations }) => violations.length === 0).length;
const perHour = Math.round((results.length * 3_600_000) / (Date.now() - began));
console.log(
  `${results.length - failed.length} of ${results.length} histories passed, ${flawless} without an expected failure; ${perHour} per hour`,
);
process.exit(failed.length === 0 ? 0 : 1);

// npm run soak -- three-servers [--server-version 2.10,2.12,2.14,2.15] [--only power-cut,full-disk] [--parallel 12]
// [--transcripts DIRECTORY]
// Plays ordinary failures of three servers with fixed names, each on a new installation. An operator does only what
// alarms and Relight's output say. The soak writes transcripts, and prints a table of the commands and alarms.
// The last line is "N of N failures ended well".

import { mkdirSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { inParallel, inTurns } from "../../src/system/in-parallel.ts";
import { failures } from "../../test/support/three-servers/failures.ts";
import { type Outcome, playFailure } from "../../test/support/three-servers/play-failure.ts";
import { Transcript } from "../../test/support/three-servers/transcript.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { requireServers } from "./require-servers.ts";

const { values } = parseArgs({
  options: {
    "server-version": { type: "string", default: "2.10,2.12,2.14,2.15" },
    only: { type: "string" },
    parallel: { type: "string", default: "12" },
    transcripts: { type: "string" },
  },
});
const names = failures.map(({ name }) => name);
const wanted = values.only?.split(",") ?? names;
const parallel = Number(values.parallel);
if (!wanted.every((name) => names.includes(name)) || !Number.isSafeInteger(parallel) || parallel < 1) {
  console.error(`--parallel takes a whole number, and --only some of these: ${names.join(",")}`);
  process.exit(2);
}
const versions = values["server-version"].split(",");
const chosen = failures.filter(({ name }) => wanted.includes(name));
const rounds = chosen.flatMap((failure) => versions.map((version) => ({ failure, version })));
const firstVersions = rounds.map(({ failure, version }) => failure.before?.(version).version ?? version);
await requireServers([...new Set([...versions, ...firstVersions])]);
buildIfStale();
process.env.RELIGHT_IS_BUILT = "1";
// The client makes two errors in advance for each request, and their stack traces take much processor time.
Error.stackTraceLimit = 0;

const directory = values.transcripts ?? mkdtempSync(join(tmpdir(), "relight-transcripts-"));
mkdirSync(directory, { recursive: true });
console.log(`The transcripts are in ${directory}`);
const began = Date.now();
const outcomes = new Map<string, Outcome>();
// Only the start of an installation takes much processor time.
const starting = inTurns(2);
await inParallel(rounds, parallel, async ({ failure, version }) => {
  const name = `${failure.name} on ${version}`;
  const transcript = new Transcript(join(directory, `${failure.name}-${version}.txt`));
  try {
    const outcome = await playFailure(failure, version, transcript, starting);
    outcomes.set(name, outcome);
    const { faults, acknowledged, inGaps } = outcome;
    const counts = `${acknowledged} acknowledged messages, ${inGaps} of them lost inside reported gaps`;
    console.log([`${faults.length === 0 ? "ok    " : "FAILED"} ${name}: ${counts}`, ...faults].join("\n         "));
  } catch (error) {
    transcript.note("NOT PLAYED TO ITS END", String(error));
    console.log(`FAILED ${name}: not played to its end: ${error}`);
  }
});

function cellsOf(outcome: Outcome | undefined): readonly (string | number)[] {
  if (outcome === undefined) return ["FAILED", "-", "-", "-"];
  return [outcome.faults.length === 0 ? "ok" : "FAILED", outcome.commands, outcome.alarms, outcome.maxOpen];
}

const rows = [
  ["failure", "version", "result", "commands", "alarms", "open at once"],
  ...rounds.map(({ failure: { name }, version }) => [name, version, ...cellsOf(outcomes.get(`${name} on ${version}`))]),
];
console.log();
for (const [name, ...cells] of rows)
  console.log(`${String(name).padEnd(22)}${cells.map((cell) => String(cell).padEnd(10)).join("")}`.trimEnd());
const held = [...outcomes.values()].filter(({ faults }) => faults.length === 0).length;
console.log(`\n${Math.round((Date.now() - began) / 1_000)} s\n${held} of ${rounds.length} failures ended well`);
process.exit(held === rounds.length ? 0 : 1);

// npm run bench -- repository: measures repositories beside the `nats` CLI and restic, each figure with its goal.
// Name cases to run only those; --list shows them. --size N sets how much of what a case counts there is. --rounds N
// sets how often a comparison with the CLI is repeated. The package is packed and installed in a temporary
// directory, and that command is measured. --build path/bin/relight.js measures another build.
// The cases *on-2.x run the server in a network namespace, which needs root. --loopback runs it beside the clients.
// --release d20d8b36 builds that commit from git, and lets it take turns with this build in the usual cases.

import { mkdtemp, mkdtempDisposable, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { buildReleased } from "../../test/support/build-released.ts";
import { NatsCli } from "../../test/support/nats-cli.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { agent } from "./repository/agent.ts";
import { Bench, type BenchCase, type Ratio, ratioLine, releaseMeans } from "./repository/bench.ts";
import { besideRestic } from "./repository/beside-restic.ts";
import { catalogue, farCatalogue, wideCatalogue } from "./repository/catalogue.ts";
import { fromS3, noDownload } from "./repository/from-s3.ts";
import { incremental } from "./repository/incremental.ts";
import { installPackage } from "./repository/install-package.ts";
import { manyStreams } from "./repository/many-streams.ts";
import { largeBucket, largeStream } from "./repository/one-stream.ts";
import { searchAndExport, slowPatterns } from "./repository/read-messages.ts";
import { memoryOfStreams, smallStreams, toCluster, toFarServer } from "./repository/restores.ts";
import { smallCommands } from "./repository/small-commands.ts";
import { smallObject } from "./repository/small-object.ts";

/** These run if no case is named. Together they take 10 to 30 minutes. */
const usual: ReadonlyMap<string, BenchCase> = new Map([
  ["on-2.10", besideRestic("2.10", 1e6, { backup: 0.8, next: 0.1, restore: 1.2 })],
  ["random-on-2.10", besideRestic("2.10", 1e6, { restore: 1.2 }, "random")],
  ["on-2.12", besideRestic("2.12", 1e6, { backup: 0.8, restore: 0.8 })],
  ["random-on-2.12", besideRestic("2.12", 1e6, { restore: 0.8 }, "random")],
  ["on-2.15", besideRestic("2.15", 1e6, { backup: 0.8, next: 0.1, restore: 0.4 })],
  ["random-on-2.15", besideRestic("2.15", 1e6, {}, "random")],
  ["small-commands", smallCommands],
]);
const cases: ReadonlyMap<string, BenchCase> = new Map([
  ...usual,
  ["on-2.14", besideRestic("2.14", 1e6, { backup: 0.8, restore: 1.15 })],
  ["5gb-on-2.10", besideRestic("2.10", 1e7, {})],
  ["5gb-on-2.15", besideRestic("2.15", 1e7, {})],
  ["small-streams", smallStreams],
  ["no-download", noDownload],
  ["from-s3", fromS3],
  ["to-far-server", toFarServer],
  ["to-cluster", toCluster],
  ["memory-streams", memoryOfStreams],
  ["large-stream", largeStream],
  ["large-bucket", largeBucket],
  ["small-object", smallObject],
  ["many-streams", manyStreams],
  ["incremental", incremental],
  ["agent", agent],
  ["slow-patterns", slowPatterns],
  ["export", searchAndExport],
  ["catalogue", catalogue],
  ["far-catalogue", farCatalogue],
  ["wide-catalogue", wideCatalogue],
]);

const { values, positionals } = parseArgs({
  options: {
    size: { type: "string" },
    rounds: { type: "string", default: "3" },
    build: { type: "string" },
    release: { type: "string" },
    loopback: { type: "boolean", default: false },
    list: { type: "boolean" },
  },
  allowPositionals: true,
});
const unknown = positionals.filter((name) => !cases.has(name));
if (values.list || unknown.length > 0) {
  if (unknown.length > 0) console.error(`There is no case ${unknown.join(", ")}.`);
  for (const [name, { size, about }] of cases) console.log(`${name.padEnd(16)}${size} ${about}`);
  process.exit(unknown.length > 0 ? 2 : 0);
}
if (![values.size ?? "1", values.rounds].every((count) => /^[1-9]\d*$/.test(count))) {
  console.error("--size and --rounds take a whole number above 0.");
  process.exit(2);
}

if (values.build === undefined) buildIfStale();
await using project = await mkdtempDisposable(join(tmpdir(), "relight-installed-"));
const program = values.build === undefined ? installPackage(project.path) : resolve(values.build);
const nats = (await NatsCli.find(tmpdir(), console.error)).path;
const ratios: Ratio[] = [];
for (const name of positionals.length > 0 ? positionals : usual.keys()) {
  const one = cases.get(name) as BenchCase;
  const size = Number(values.size ?? one.size);
  console.log(`\n${name}: ${size} ${one.about}`);
  const scratch = await mkdtemp(join(tmpdir(), "relight-bench-"));
  try {
    const commit = values.release ?? one.release;
    const release = commit
      ? { commit, program: await buildReleased(commit, await mkdtemp(join(scratch, "release-"))) }
      : undefined;
    const bench = new Bench({
      program,
      release,
      nats,
      size,
      rounds: Number(values.rounds),
      scratch,
      isLoopback: values.loopback,
    });
    await one.run(bench);
    ratios.push(...bench.ratios);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}
if (ratios.length > 0)
  console.log(["\nRelight's time as a multiple of the peer's:", ...ratios.map(ratioLine)].join("\n"));
if (values.release && ratios.length > 0) console.log(releaseMeans(ratios, values.release).map(ratioLine).join("\n"));

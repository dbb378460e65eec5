// npm run bench -- release [--commit bd56c26f] [--servers 1|3] [--server-version 2.15] [--messages 200000]
// [--streams 100] [--rounds 5] [words]: times each kind of restore in turns with a release, which it builds from git.
// Words choose the jobs whose names have them.
import assert from "node:assert/strict";
import { cp, mkdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { cacheDirectory } from "../../src/system/cache-directory.ts";
import { inParallel } from "../../src/system/in-parallel.ts";
import { buildReleased } from "../../test/support/build-released.ts";
import { fillStream } from "../../test/support/fill.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { builtRelight } from "../../test/support/relight-process.ts";
import type { StreamFacts } from "../../test/support/stream-info.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { measure, median } from "./measure-command.ts";

const { values, positionals } = parseArgs({
  options: {
    commit: { type: "string", default: "bd56c26f" },
    servers: { type: "string" },
    "server-version": { type: "string", default: "2.15" },
    messages: { type: "string", default: "200000" },
    streams: { type: "string", default: "100" },
    rounds: { type: "string", default: "5" },
  },
  allowPositionals: true,
});
const messages = Number(values.messages);
const streams = Number(values.streams);
const rounds = Number(values.rounds);
const topologies = ([1, 3] as const).filter((count) => String(count) === (values.servers ?? String(count)));
if (![messages, streams, rounds, topologies.length].every((count) => Number.isSafeInteger(count) && count > 0)) {
  console.error("--messages, --streams and --rounds take whole numbers, and --servers takes 1 or 3");
  process.exit(2);
}

/** Streams of one size. */
interface Load {
  readonly names: readonly string[];
  readonly each: number;
}

interface Job {
  readonly name: string;
  /** The request that each stream gets first. */
  readonly accident?: "DELETE" | "PURGE";
  readonly words: (load: Load, directory: string) => readonly string[];
}

/** What undoes the losses of many streams. */
const mergeAll = ["restore", "latest", "--if-exists", "merge", "--yes"];
const jobs: readonly Job[] = [
  { name: "restore", accident: "DELETE", words: () => ["restore", "latest"] },
  { name: "directory", accident: "DELETE", words: (_, directory) => ["account", "restore", directory] },
  { name: "replace", words: () => ["restore", "latest", "--if-exists", "replace", "--yes"] },
  {
    name: "undo",
    accident: "PURGE",
    words: ({ names }) => (names.length === 1 ? ["undo", ...names, "--yes"] : mergeAll),
  },
];
const loads: readonly Load[] = [
  { names: ["EVENTS"], each: messages },
  { names: Array.from({ length: streams }, (_, index) => `SMALL_${index}`), each: 10 },
];

const askEach = <T>(nc: NatsConnection, { names }: Load, verb: string, check = (_: T): void => {}): Promise<unknown> =>
  inParallel(names, 8, async (name) =>
    check(await jsRequest<T>(nc, `STREAM.${verb}.${name}`, undefined, { timeout: 60_000 })),
  );

async function fill(nc: NatsConnection, { names, each }: Load, replicas: number): Promise<void> {
  await inParallel(names, 8, async (name) => {
    await createStream(nc, { name, subjects: [`${name}.>`] }, { replicas });
    await createConsumer(nc, name, { durable_name: "billing" });
    await fillStream(nc, name, { messages: each, size: 500, kind: "json", subjects: [`${name}.old`] });
  });
}

/** Runs a build with a home and a repository of its own. Returns the seconds, and throws if it fails. */
async function timed(program: string, home: string, url: string, words: readonly string[]): Promise<number> {
  const env = { HOME: home, RELIGHT_REPOSITORY: join(home, "repository"), RELIGHT_PASSWORD: "bench", NATS_URL: url };
  // A host keeps its compiled code from one run to the next. Builds that shared a cache would replace each other's.
  const cache = program === builtRelight ? cacheDirectory(process.env) : join(dirname(program), "cache");
  const run = await measure([process.execPath, program, ...words], {
    env: { ...env, RELIGHT_CACHE: cache },
    cwd: home,
  });
  assert.equal(run.code, 0, `${words.join(" ")}: ${run.said}`);
  return run.seconds;
}

async function compare(scratch: string, released: string, servers: 1 | 3, load: Load, job: Job): Promise<void> {
  await using started = await (servers === 1 ? LocalServer : LocalCluster).start({ version: values["server-version"] });
  await using nc = await connect({ servers: started.url.split(",") });
  const first = join(scratch, "first");
  const directory = join(scratch, "backups");
  await fill(nc, load, servers);
  await mkdir(first);
  const backUp = job.name === "directory" ? [["account", "backup", directory]] : [["init"], ["backup"]];
  for (const words of backUp) await timed(released, first, started.url, words);
  const builds = [released, builtRelight].map((program) => ({ program, seconds: [] as number[] }));
  for (let round = 0; round < rounds; round++) {
    for (const { program, seconds } of round % 2 === 0 ? builds : builds.toReversed()) {
      await inTemporaryDirectory(async (home) => {
        await cp(first, home, { recursive: true });
        // A restore gives the stream a new identity, and an undo needs a backup of that.
        if (job.name === "undo") await timed(released, home, started.url, ["backup"]);
        if (job.accident) await askEach(nc, load, job.accident);
        seconds.push(await timed(program, home, started.url, job.words(load, directory)));
      });
      await askEach<StreamFacts>(nc, load, "INFO", ({ state }) => assert.equal(state.messages, load.each));
    }
  }
  const [before = 0, now = 0] = builds.map(({ seconds }) => median(seconds));
  const what = `${servers === 1 ? "single" : "R3"}, ${load.names.length} x ${load.each} messages, ${job.name}`;
  const figures = [before, now].map((seconds) => `${seconds.toFixed(2)} s`.padStart(10)).join("");
  console.log(`${what.padEnd(44)}${figures}${(now / before).toFixed(2).padStart(8)}`);
}

buildIfStale();
await inTemporaryDirectory(async (checkout) => {
  const released = await buildReleased(values.commit, checkout);
  console.log(`${"".padEnd(44)}${values.commit.padStart(10)}${"now".padStart(10)}${"ratio".padStart(8)}`);
  const chosen = jobs.filter(({ name }) => positionals.length === 0 || positionals.some((word) => name.includes(word)));
  for (const servers of topologies) {
    for (const load of loads) {
      for (const job of chosen) await inTemporaryDirectory((scratch) => compare(scratch, released, servers, load, job));
    }
  }
});

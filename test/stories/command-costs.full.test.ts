// Runs each command on a repository and on one with ten times its history and keys. It counts, and does not time.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { buildLongHistory, type LongHistory, lostKeys, messagesOfEach } from "../support/long-history.ts";
import { startRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { purgeStream } from "../support/stream-setup.ts";
import { isLong } from "../support/tested-versions.ts";

const small = isLong ? { snapshots: 60, keys: 100_000 } : { snapshots: 24, keys: 15_000 };
const sizes = [small, { snapshots: 10 * small.snapshots, keys: 10 * small.keys }];
const mebibyte = 2 ** 20;
/** The garbage collector's timing moves the peak by less. The log or the keys of the larger size take twice as much. */
const spareMemory = 48 * mebibyte;
/** What a command that compares keys may keep for each. */
const keyBytes = 80;

interface Cost {
  readonly requests: number;
  readonly bytes: number;
  readonly memory: number;
}

interface Job {
  /** EARLY and LATE stand for moments, OUT for a new directory, and COPY for another repository. */
  readonly line: string;
  /** What it has to read all of, beside what it works on. */
  readonly reads?: "history" | "bucket";
  readonly code?: number;
  /** A stream, and how many messages it has afterwards. */
  readonly result?: (keys: number) => readonly [string, number];
  readonly purges?: true;
}

const restored = (name: string) => () => [name, messagesOfEach] as const;
const wholeBucket = (keys: number) => ["KV_B", keys] as const;

/** Those that change something come last. */
const jobs: readonly Job[] = [
  { line: "status", code: 1 },
  { line: "snapshots --limit 20" },
  { line: "show latest" },
  { line: "show --at EARLY" },
  { line: "ls latest ORDERS" },
  { line: "ls latest KV_B --limit 5", reads: "bucket" },
  { line: "cat latest KV_B lost.1", reads: "bucket" },
  { line: "export LATE ORDERS" },
  { line: "export-dir latest OUT ORDERS" },
  { line: "diff EARLY LATE" },
  { line: "check" },
  { line: "undo" },
  { line: "snapshots", reads: "history" },
  { line: "find ORDERS --subject none", reads: "history" },
  { line: "stats", reads: "history" },
  { line: "verify", reads: "history" },
  { line: "forget --keep-last 5 --dry-run", reads: "history" },
  { line: "prune --dry-run", reads: "history" },
  { line: "copy latest --to COPY", reads: "bucket" },
  { line: "restore latest --dry-run --if-exists skip" },
  { line: "restore latest KV_B --dry-run --if-exists replace", reads: "bucket" },
  { line: "backup --exclude SKIPPED" },
  { line: "hold latest" },
  { line: "restore latest ORDERS --as A", result: restored("A") },
  { line: "restore EARLY ORDERS --as B", result: restored("B") },
  { line: "restore LATE ORDERS --as C", result: restored("C") },
  { line: "restore latest KV_B ORDERS --if-exists merge --yes", reads: "bucket", result: wholeBucket },
  { line: "undo KV_B --yes", reads: "bucket", purges: true, result: wholeBucket },
  { line: "undo GONE --yes", result: restored("GONE") },
];

/** The quick run measures only the commands that a recovery or a daily backup needs. */
const essential = /^(?:status|backup|restore LATE|undo \w+ --yes)/;

/** With more room, V8 lets garbage pile up, which would look like growth. */
const smallHeap = "--max-old-space-size=96 --max-semi-space-size=2";

/** The process says its own peak. `resourceUsage` would give that of its parent, if that is higher. */
const probe = `const fs = require("node:fs");
process.on("exit", () => fs.writeFileSync(process.env.PEAK, /VmHWM:\\s+(\\d+)/.exec(fs.readFileSync("/proc/self/status", "utf8"))[1]));`;

describe(`with ten times the history and the keys, and ${lostKeys} lost ones`, {
  skip: process.platform !== "linux",
}, () => {
  const scenes: { readonly story: RepositoryStory; readonly history: LongHistory; readonly keys: number }[] = [];
  before(async () => {
    for (const size of sizes) {
      const story = await RepositoryStory.start("2.10", { encrypted: false });
      scenes.push({ story, keys: size.keys, history: await buildLongHistory(story, size) });
      await Repository.init(new DiskStore(story.server.path("copy")), undefined);
      writeFileSync(story.server.path("probe.cjs"), probe);
    }
  });
  after(() => Promise.all(scenes.map(({ story }) => story[Symbol.asyncDispose]())));

  async function costOf(job: Job, { story: { server, store }, history, keys }: (typeof scenes)[number]): Promise<Cost> {
    if (job.purges) await purgeStream(server.nc, "KV_B", { filter: "$KV.B.lost.>" });
    const values: Record<string, string> = {
      EARLY: history.early,
      LATE: history.late,
      OUT: server.path("out"),
      COPY: server.path("copy"),
    };
    const words = job.line.split(" ").map((word) => values[word] ?? word);
    const { code, stdout, stderr } = await startRelight(server.directory, [...words, "--verbose"], undefined, {
      RELIGHT_REPOSITORY: store.address,
      NATS_URL: server.server.url,
      NODE_OPTIONS: `${smallHeap} --require=${server.path("probe.cjs")}`,
      PEAK: server.path("peak"),
    }).ended;
    const lines = Object.groupBy(stderr.split("\n"), (line) => (/^[\d:.]+ +[\d.]+ ms /.test(line) ? "log" : "said"));
    assert.equal(code, job.code ?? 0, `${stdout}${lines.said?.join("\n")}`);
    const [stream, messages] = job.result?.(keys) ?? [];
    if (stream) assert.equal((await server.session.api.streamInfo(stream)).state.messages, messages);
    const requests = lines.log ?? [];
    const bytes = requests.reduce((sum, line) => sum + Number(/: (\d+) bytes$/.exec(line)?.[1] ?? 0), 0);
    return { requests: requests.length, bytes, memory: 1024 * Number(readFileSync(server.path("peak"), "utf8")) };
  }

  it("relight snapshots shows the newest on a terminal, and says how many more there are", async () => {
    const { server, store, repository } = scenes[0]?.story ?? assert.fail();
    const ids = (await repository.snapshots()).map(({ id }) => id);
    const onTerminal = {
      RELIGHT_REPOSITORY: store.address,
      NODE_OPTIONS: "--import=data:text/javascript,process.stdout.isTTY=true",
    };
    const listed = async (...flags: string[]): Promise<string> =>
      (await startRelight(server.directory, ["snapshots", ...flags], undefined, onTerminal).ended).stdout;
    const idsIn = (text: string): readonly string[] => ids.filter((id) => text.includes(id));
    const text = await listed();
    assert.deepEqual(idsIn(text), ids.slice(-20));
    assert.match(text, new RegExp(`^${ids.length - 20} older snapshots not shown`, "m"));
    for (const flag of ["--all", "--json"]) assert.deepEqual(idsIn(await listed(flag)), ids);
  });

  for (const job of jobs.filter(({ line }) => isLong || essential.test(line))) {
    it(`relight ${job.line} ${job.reads ? `reads more only of the ${job.reads}` : "costs the same"}`, async (test) => {
      const [one, ten] = (await Array.fromAsync(scenes, (scene) => costOf(job, scene))) as [Cost, Cost];
      const figures = [one, ten]
        .map(
          ({ requests, bytes, memory }) => `${requests} requests, ${bytes} bytes, ${Math.round(memory / mebibyte)} MiB`,
        )
        .join("; then ");
      test.diagnostic(figures);
      assert.ok(one.requests > 0, figures);
      assert.ok(ten.requests <= one.requests * (job.reads === "history" ? 10 : 1.25) + 5, figures);
      // Longer keys add to a bucket's tenfold size.
      assert.ok(ten.bytes <= one.bytes * (job.reads ? 13 : 1.25) + 5_000, figures);
      const forKeys = job.reads === "bucket" ? keyBytes * 10 * small.keys : 0;
      assert.ok(ten.memory <= one.memory + spareMemory + forKeys && ten.memory < 256 * mebibyte, figures);
    });
  }
});

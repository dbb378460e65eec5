// npm run bench -- shards [--streams 1000] [--messages 5000] [--later 20] [--shards 1,2,4,8,16]: Backs up and restores
// the same streams with each number of shards. It compares their total processor time with that of one process. Each
// stream gets `--messages` of 1 KB, and `--later` percent more before the later backup.
//
// The shards are processes of the built program, one for each core at a time, as pods would be. The repositories are
// directories with an age key. Servers and repositories are stored in TMPDIR, which needs 20 GB.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { newKeyPair } from "../../src/repository/packs/keys.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { inParallel } from "../../src/system/in-parallel.ts";
import { formatBytes, groupDigits } from "../../src/text/text.ts";
import { fillStream } from "../../test/support/fill.ts";
import { builtRelight } from "../../test/support/relight-process.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { measure, median } from "./measure-command.ts";

const defaults = { streams: "1000", messages: "5000", later: "20", shards: "1,2,4,8,16" };
const { values } = parseArgs({
  options: Object.fromEntries(
    Object.entries(defaults).map(([name, usual]) => [name, { type: "string", default: usual }] as const),
  ),
});
const numbersOf = (name: keyof typeof defaults): number[] =>
  String(values[name]).split(",").filter(Boolean).map(Number);
const [streams = 0, messages = 0, later = 0] = (["streams", "messages", "later"] as const).flatMap(numbersOf);
const counts = [...new Set([1, ...numbersOf("shards")])];
if (![streams, messages, later, ...counts].every((one) => Number.isSafeInteger(one) && one > 0)) {
  console.error("Each flag takes whole numbers above 0.");
  process.exit(2);
}
const goal = 1.2;

await buildIfStale();
const scratch = mkdtempSync(join(tmpdir(), "relight-bench-shards-"));
process.once("exit", () => rmSync(scratch, { recursive: true, force: true }));
const { identity = "", recipient } = await newKeyPair();
writeFileSync(join(scratch, "identity"), identity);

/** One repository, and how many shards work on it. */
interface Pass {
  readonly count: number;
  readonly place: string;
}

interface Used {
  readonly cpu: number;
  readonly reads: number;
  readonly writes: number;
  readonly peak: number;
}

async function newPass(count: number): Promise<Pass> {
  const place = mkdtempSync(join(scratch, "repository-"));
  await Repository.init(new DiskStore(place), { recipients: [recipient] });
  return { count, place };
}

async function runShards({ count, place }: Pass, words: string, { server }: StoryServer): Promise<Used> {
  const node = [process.execPath, "--import", new URL("shards/probe.mjs", import.meta.url).href, builtRelight];
  const flags = ["-r", place, "--identity", join(scratch, "identity"), "-s", server.url, "--timeout", "2m"];
  const env = {
    ...process.env,
    HOME: scratch,
    XDG_CONFIG_HOME: scratch,
  };
  const run = async (index: number): Promise<Used> => {
    const shard = count > 1 ? ["--shard", `${index}/${count}`] : [];
    const { code, said, peak } = await measure([...node, ...words.split(" "), ...flags, ...shard], { env });
    assert.equal(code, 0, said);
    return { ...JSON.parse(/^used (.*)$/m.exec(said)?.[1] ?? assert.fail(said)), peak };
  };
  const all: Used[] = [];
  await inParallel([...Array(count).keys()], availableParallelism(), async (index) => void all.push(await run(index)));
  const sum = (field: keyof Used): number => all.reduce((total, one) => total + one[field], 0);
  return {
    cpu: sum("cpu"),
    reads: sum("reads"),
    writes: sum("writes"),
    peak: Math.max(...all.map(({ peak }) => peak)),
  };
}

async function fill({ nc }: StoryServer, names: readonly string[], count: number, seed: number): Promise<void> {
  await inParallel([...names.entries()], 4, async ([index, name]) => {
    if (seed === 0) await createStream(nc, { name, subjects: [`${name}.>`] });
    const subjects = [`${name}.a`, `${name}.b`];
    await fillStream(nc, name, { messages: count, size: 1_000, kind: "json", subjects, seed: 2 * index + seed + 1 });
  });
}

/** Restores into a new server, which must then have every message. */
async function restore(pass: Pass, total: number): Promise<Used> {
  await using target = await StoryServer.start("2.15");
  const used = await runShards(pass, "restore latest", target);
  const { streams: infos } = await target.session.api.streams();
  assert.equal(
    infos.reduce((sum, { state }) => sum + state.messages, 0),
    total,
  );
  return used;
}

/** What one process takes for one stream with one message: start-up, the key, and the requests of every run. */
async function fixedCosts(): Promise<{ readonly backup: number; readonly restore: number }> {
  await using small = await StoryServer.start("2.15");
  await fill(small, ["ONE"], 1, 0);
  const cpu = { backup: [] as number[], restore: [] as number[] };
  for (let round = 0; round < 3; round++) {
    const pass = await newPass(1);
    cpu.backup.push((await runShards(pass, "backup", small)).cpu);
    cpu.restore.push((await restore(pass, 1)).cpu);
  }
  return { backup: median(cpu.backup), restore: median(cpu.restore) };
}

const printRow = (...cells: readonly (string | number)[]): void =>
  console.log(cells.map((one) => String(one).padStart(10)).join(""));

async function compare(title: string, fixed: number, run: (pass: Pass) => Promise<Used>): Promise<void> {
  console.log(`\n${title}`);
  printRow("shards", "processor", "over one", "w/o start", "reads", "writes", "memory");
  let alone = 0;
  for (const pass of passes) {
    const { count } = pass;
    const { cpu, reads, writes, peak } = await run(pass);
    alone ||= cpu;
    const ratio = cpu / alone;
    const net = (cpu - count * fixed) / (alone - fixed);
    const verdict = ratio > goal ? `above ${goal}` : "";
    printRow(
      count,
      `${cpu.toFixed(1)} s`,
      ratio.toFixed(2),
      alone > 4 * fixed ? net.toFixed(2) : "",
      reads,
      writes,
      formatBytes(peak),
      verdict,
    );
  }
}

const fixed = await fixedCosts();
console.log(
  `Fixed cost of a process: ${fixed.backup.toFixed(2)} s for a backup, ${fixed.restore.toFixed(2)} s for a restore`,
);
const passes = await Promise.all(counts.map(newPass));
const names = Array.from({ length: streams }, (_, index) => `S${index}`);
const added = Math.ceil((messages * later) / 100);
const sizeOf = (count: number): string => formatBytes(streams * count * 1_000);
{
  await using source = await StoryServer.start("2.15");
  const backUp = (pass: Pass): Promise<Used> => runShards(pass, "backup", source);
  await fill(source, names, messages, 0);
  await compare(`First backup: ${sizeOf(messages)} in ${groupDigits(streams)} streams`, fixed.backup, backUp);
  await fill(source, names, added, 1);
  await compare(`Later backup: ${sizeOf(added)} more`, fixed.backup, backUp);
  await compare("Backup without a change", fixed.backup, backUp);
}
await compare(`Restore: ${sizeOf(messages + added)}`, fixed.restore, (pass) =>
  restore(pass, streams * (messages + added)),
);

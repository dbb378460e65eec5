// npm run bench -- growth [--backups 3000] [--messages 64] [--message-size 2000] [--commits 100000] [--rounds 3]:
// backs up a growing stream again and again, and prints what a backup adds and asks of the store. Then it compares a
// restore with one from a repository that has a single backup. Server and repositories are stored in TMPDIR.
//
// The backups are real. To reach `--commits`, empty files stand in for earlier snapshots and their packs: a backup or
// a restore that read one would fail. The bucket is the same directory, listed in pages of 1,000 names.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Repository } from "../../src/repository/repository.ts";
import { latestEntries } from "../../src/repository/snapshots/latest-entries.ts";
import { snapshotId } from "../../src/repository/snapshots/snapshot.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import type { Store } from "../../src/repository/store/store.ts";
import { groupDigits } from "../../src/text/text.ts";
import { fillStream } from "../../test/support/fill.ts";
import { pagedStore } from "../../test/support/paged-store.ts";
import { builtRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { watchedStore } from "../../test/support/watched-store.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { measure, median } from "./measure-command.ts";

const defaults = { backups: 3000, messages: 64, "message-size": 2000, commits: 100_000, rounds: 3 };
const { values } = parseArgs({
  options: Object.fromEntries(Object.keys(defaults).map((name) => [name, { type: "string" } as const])),
});
const numbers = Object.entries(defaults).map(([name, usual]) => Number(values[name] ?? usual));
const [backups = 0, messages = 0, size = 0, commits = 0, rounds = 0] = numbers;
if (!numbers.every((number) => Number.isSafeInteger(number) && number > 0)) {
  console.error("Each flag takes a whole number above 0.");
  process.exit(2);
}
/** Each line is about this many backups in a row. */
const span = 16;
const latencyMs = 30;
const stream = "ORDERS";

await using story = await RepositoryStory.start("2.15", { encrypted: false });
const { nc, session } = story.server;
await createStream(nc, { name: stream, subjects: [`${stream}.>`] });
let made = 0;

async function backUp(store?: Store): Promise<void> {
  await fillStream(nc, stream, { messages, size, kind: "json", subjects: [`${stream}.new`], seed: ++made });
  await story.backUp(store && (await story.open(store)));
}

async function bucketOf(store: Store): Promise<(onRequest: (kind: string) => unknown) => Store> {
  const objects = [...(await store.list(""))];
  return (onRequest) => pagedStore(store, { objects, pageNames: 1000, onRequest });
}

/** Each of these backups opens the repository anew, like one from cron. */
async function measureBackups(title: string): Promise<void> {
  const seen = { bytes: [] as number[], requests: [] as number[], pages: [] as number[], files: [] as number[] };
  const bucket = await bucketOf(story.store);
  for (let index = 0; index < span / 2; index++) {
    const counts = { list: 0, other: 0 };
    await backUp(bucket((kind) => counts[kind as keyof typeof counts]++));
    seen.requests.push(counts.list + counts.other);
    seen.pages.push(counts.list);
  }
  for (let index = 0; index < span / 2; index++) {
    let bytes = 0;
    let files = 0;
    const store = watchedStore(story.store, async (request, work) => {
      const result = await work();
      bytes += request.bytes?.length ?? 0;
      if (Array.isArray(result)) files += result.length;
      else files += result instanceof Map ? result.size : 1;
      return result;
    });
    await backUp(store);
    seen.bytes.push(bytes);
    seen.files.push(files);
  }
  const [entry = assert.fail("no backup")] = (await latestEntries(story.repository)).values();
  const { segments } = await story.repository.readRecord(entry.record);
  const figures = [seen.bytes, [entry.record.length], seen.requests, seen.pages, seen.files].map(median);
  printRow([title, ...[...figures, segments.length, entry.packs.length].map((one) => groupDigits(one))]);
}

const printRow = (cells: readonly string[]): void => console.log(cells.map((cell) => cell.padStart(14)).join(""));

/** Seconds and processor seconds of a restore, and its requests if they were counted. */
type Restored = readonly [seconds: number, cpu: number, requests?: number];

async function fromDirectory({ address }: Store): Promise<Restored> {
  const words = ["restore", "latest", "-r", address, "-s", story.server.server.url];
  const { seconds, cpu, code, said } = await measure([process.execPath, builtRelight, ...words]);
  assert.equal(code, 0, said);
  return [seconds, cpu];
}

async function fromBucket(store: Store): Promise<Restored> {
  let requests = 0;
  const bucket = (store === single ? singleBucket : grownBucket)(() => sleep(latencyMs, requests++));
  const began = performance.now();
  const used = process.cpuUsage();
  const repository = await story.open(bucket);
  await story.restore({}, { repository }, repository);
  const { user, system } = process.cpuUsage(used);
  return [(performance.now() - began) / 1000, (user + system) / 1e6, requests];
}

buildIfStale();
console.log(`Each backup finds ${messages} new messages of ${size} bytes. The figures are medians.`);
printRow(["backup", "bytes written", "of it record", "requests", "of it lists", "files touched", "segments", "packs"]);
for (const at of new Set([300, 1000, 3000, 10_000, 30_000, backups].filter((one) => one <= backups))) {
  while (made < at - span) await backUp();
  await measureBackups(groupDigits(at));
}
for (let index = commits - made - span; index > 0; index--) {
  const id = snapshotId(new Date(Date.parse(story.repository.config.created) - index * 300_000));
  const packs = [1, 2].map(() => `packs/${randomBytes(16).toString("hex")}`);
  for (const name of [`snapshots/${id}`, ...packs]) writeFileSync(join(story.store.address, name), "");
}
await measureBackups(`${groupDigits(commits)}*`);
console.log(`* ${groupDigits(made)} of them are real`);

const single = new DiskStore(story.server.path("single"));
const { snapshot } = await story.backUp(await Repository.init(single, undefined));
const written = (await story.repository.packs()).reduce((sum, { bytes }) => sum + bytes, 0);
console.log(
  `With merges, the packs have ${(written / snapshot.addedBytes).toFixed(2)} times the bytes of one full backup.`,
);

await session.api.deleteStream(stream);
const singleBucket = await bucketOf(single);
const grownBucket = await bucketOf(story.store);
for (const [kind, restore] of [
  ["the command, from a directory", fromDirectory],
  [`the library, from a bucket with ${latencyMs} ms a request`, fromBucket],
] as const) {
  const one: Restored[] = [];
  const many: Restored[] = [];
  for (let turn = 0; turn < 2 * rounds; turn++) {
    const isSingle = turn % 4 === 0 || turn % 4 === 3;
    (isSingle ? one : many).push(await restore(isSingle ? single : story.store));
    assert.equal((await session.api.streamInfo(stream)).state.messages, made * messages);
    await session.api.deleteStream(stream);
  }
  console.log(`Restore of ${((made * messages * size) / 1e6).toFixed(0)} MB by ${kind}:`);
  printRow(["", "1 commit", groupDigits(commits), "ratio"]);
  for (const [index, title] of ["seconds", "cpu seconds", "requests"].slice(0, one[0]?.length).entries()) {
    const [a = 0, b = 0] = [one, many].map((runs) => median(runs.map((run) => run[index] ?? 0)));
    printRow([title, ...[a, b, b / a].map((figure) => String(Number(figure.toFixed(2))))]);
  }
}

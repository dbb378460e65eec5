import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { copySnapshots } from "../../src/maintenance/copy/copy-snapshots.ts";
import { repositoryStats } from "../../src/maintenance/inspect/repository-stats.ts";
import type { Repository } from "../../src/repository/repository.ts";
import { readPackNeeds } from "../../src/repository/retention/pack-needs.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { messagesDocument } from "../../src/web/server/documents/messages-document.ts";
import { valuesDocument } from "../../src/web/server/documents/values-document.ts";
import { RawBucket, RawObjectStore } from "../support/bucket-clients.ts";
import { lastBackup } from "../support/grown-repository.ts";
import { RandomBytes } from "../support/random-bytes.ts";
import { runRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { watchedStore } from "../support/watched-store.ts";

const stream = "OBJ_files";
/** Records, pack headers and metadata pieces. It is 1% of the store. */
const overheadBytes = 200_000;

/** A small object between a large one and mid-sized ones, which put metadata into every segment. */
async function fillStore(
  story: RepositoryStory,
): Promise<{ readonly files: RawObjectStore; upload(name: string, bytes: number): Promise<void> }> {
  const files = await RawObjectStore.create(story.server.nc, "files", { max_bytes: 2 ** 30 });
  const random = new RandomBytes(127);
  const upload = (name: string, bytes: number): Promise<void> =>
    files.put(name, Buffer.from(random.next(bytes)), { chunkBytes: 128 * 1024 });
  await upload("video", 8_000_000);
  await files.put("note", "first");
  for (let index = 0; index < 24; index++) await upload(`photo-${index}`, 500_000);
  return { files, upload };
}

/** Runs a command, and adds up what it reads from packs. */
async function bytesReadBy(story: RepositoryStory, expected: RegExp, words: readonly string[]): Promise<number> {
  const server = words[0] === "undo" ? ["--server", story.server.server.url] : [];
  const run = await runRelight(story.server.directory, [...words, ...server, "--verbose", "-r", story.store.address]);
  assert.match(run.stdout, expected, run.stdout + run.stderr.slice(-1000));
  return [...run.stderr.matchAll(/ get packs\/\S+ (\d+) bytes/g)].reduce((sum, [, size]) => sum + Number(size), 0);
}

describe("one key in a large bucket", () => {
  it("costs an undo one read of the bucket", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const bucket = await RawBucket.create(story.server.nc, "big");
    const random = new RandomBytes(4);
    const bucketBytes = 400 * 50_000;
    for (let index = 0; index < 400; index++) {
      if (index === 200) await bucket.putAll({ flag: "old", lost: "back" });
      await bucket.put(`other-${index}`, random.next(50_000));
    }
    await story.backUp();
    const before = await story.moment();
    await bucket.put("flag", "new");
    const check = async (expected: RegExp, key: string, ...words: string[]): Promise<void> => {
      const bytes = await bytesReadBy(story, expected, ["undo", bucket.stream, "--key", key, ...words]);
      assert.ok(bytes > 0 && bytes < 1.05 * bucketBytes, `${key} ${words.join(" ")} read ${bytes} bytes`);
    };
    await check(/Earlier: revision/, "flag", "--dry-run");
    await check(/flag/, "flag", "--at", before, "--yes");
    await bucket.update({ deny_purge: false });
    await story.server.nc.request(`$JS.API.STREAM.PURGE.${bucket.stream}`);
    await check(/lost/, "lost", "--yes");
    await story.backUp();
    await check(/flag/, "flag", "--yes");
    assert.deepEqual(await bucket.values(), { flag: "old", lost: "back" });
  });
});

describe("one small object in a large store", () => {
  it("costs commands only its own segment", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { files, upload } = await fillStore(story);
    const noteSequence = Math.ceil(8_000_000 / 2 ** 17) + 4;
    await story.backUp();
    await upload("photo-0", 500_000);
    const between = await story.moment();
    await files.put("note", "second");
    await files.delete("photo-1");
    await files.link("shortcut", "note");
    await story.backUp();
    const { segments } = (await lastBackup(story.repository, stream)).record;
    const sizeAt = (sequence: number): number =>
      segments.find(({ first, last }) => first <= sequence && sequence <= last)?.length ?? assert.fail();
    const first = sizeAt(noteSequence);
    const second = segments.at(-1)?.length ?? 0;
    assert.ok(first + second < 5_000_000);
    const { deleted } = await repositoryStats(story.repository);
    assert.equal(deleted.unlistedBytes, 0, "metadata pieces are not taken for deleted messages");

    const check = async (maxBytes: number, expected: RegExp, ...words: string[]): Promise<void> => {
      const bytes = await bytesReadBy(story, expected, words);
      assert.ok(bytes > 0 && bytes < maxBytes + overheadBytes, `${words.join(" ")} read ${bytes} bytes`);
    };
    await check(0, /photo-1 .* deleted.*video .* digest not checked/s, "ls", "latest", stream);
    await check(0, /shortcut/, "diff", (await story.repository.snapshots())[0]?.id ?? "", "latest", stream);
    await check(0, /M\.bm90ZQ/, "find", stream, "--subject", "$O.files.M.>");
    await check(second, /^second$/, "cat", "latest", stream, "note");
    await check(first + second, /^first$/, "cat", "latest", stream, "note", "--at", between);
    await check(first, /^first$/, "cat", "latest", stream, "note", "--revision", String(noteSequence));
    await check(first + second, /Earlier: revision/, "undo", stream, "--key", "note", "--dry-run");
    await check(first + 2 * second, /note/, "undo", stream, "--key", "note", "--at", between, "--yes");
    assert.equal((await files.contents()).note, "first");
  });

  it("is as cheap in the web UI and in a copy, and its name stays hidden from a write-only key", async () => {
    await using story = await RepositoryStory.start("2.15");
    await fillStore(story);
    const writeOnly = await story.openWriteOnly();
    await story.backUp(writeOnly);
    const { entry, record } = await lastBackup(writeOnly, stream);
    const piece = record.segments.find(({ metadata }) => metadata)?.metadata ?? assert.fail("no metadata piece");
    await assert.rejects(writeOnly.readRedundantPiece(piece), { code: "WRONG_KEY" });
    assert.equal((await story.backUp(writeOnly)).snapshot.streams[0]?.record.pack, entry.record.pack);
    const needs = await readPackNeeds(story.repository, new Date(Date.now() + 86_400_000));
    assert.ok(needs.some(({ pack, needed }) => pack.id === piece.pack && needed.has(piece.offset)));

    const copyStore = new DiskStore(story.server.path("copy"));
    await copySnapshots(story.repository, await story.init(copyStore), { tool: "test" });
    const bytesRead = async (work: (repository: Repository) => Promise<unknown>): Promise<number> => {
      let bytes = 0;
      const counting = watchedStore(copyStore, async (_request, send) => {
        const result = await send();
        if (result instanceof Uint8Array) bytes += result.length;
        return result;
      });
      await work(await story.open(counting));
      return bytes;
    };
    const { signal } = new AbortController();
    const list = async (repository: Repository): Promise<void> => {
      const wanted = { stream, at: undefined, before: Number.MAX_SAFE_INTEGER, subject: undefined, limit: 50, signal };
      const { messages, warnings } = await messagesDocument(repository, wanted);
      assert.deepEqual([messages.length, warnings], [26, []]);
    };
    assert.ok((await bytesRead(list)) < overheadBytes);
    const history = async (repository: Repository): Promise<void> =>
      assert.equal((await valuesDocument(repository, { stream, name: "note", signal }, [])).values.length, 1);
    assert.ok((await bytesRead(history)) < overheadBytes);
  });
});

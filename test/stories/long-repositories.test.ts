import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backupAccount } from "../../src/backup/account/backup-account.ts";
import { backupToRepository } from "../../src/backup/repository/backup-to-repository.ts";
import { copySnapshots } from "../../src/maintenance/copy/copy-snapshots.ts";
import { repositoryStats } from "../../src/maintenance/inspect/repository-stats.ts";
import { releaseStream } from "../../src/maintenance/release/release-stream.ts";
import type { Repository } from "../../src/repository/repository.ts";
import { forgetSnapshots } from "../../src/repository/retention/forget.ts";
import { holdSnapshot } from "../../src/repository/retention/holds.ts";
import { pruneRepository } from "../../src/repository/retention/prune.ts";
import { Run } from "../../src/repository/runs/run.ts";
import { encodeRecord } from "../../src/repository/snapshots/stream-record.ts";
import { verifyAndReport, verifyRepository } from "../../src/repository/verify/verify-repository.ts";
import { assertSameStream } from "../support/compare-streams.ts";
import { CrashingStore } from "../support/crashing-store.ts";
import { fillStream } from "../support/fill.ts";
import { assertRestores, cutIntoSegments, lastBackup, pagesIn } from "../support/grown-repository.ts";
import { MemoryStore } from "../support/memory-store.ts";
import { pagedStore } from "../support/paged-store.ts";
import { readStream, type StreamContents } from "../support/read-stream.ts";
import { runRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { createStream, deleteMessage, purgeStream } from "../support/stream-setup.ts";
import { isLong, testedCases, widens } from "../support/tested-versions.ts";

const tool = "relight test";
let seed = 0;

/** Adds enough for a batch. Eight of them are merged. */
const grow = ({ server }: RepositoryStory): Promise<unknown> =>
  fillStream(server.nc, "S", { messages: 4, size: 10_000, kind: "random", subjects: ["S.new"], seed: ++seed });

/** Makes the stream S, whose next backup needs index pages. */
async function backUpLong(story: RepositoryStory, repository: Repository, config: object = {}): Promise<void> {
  await createStream(story.server.nc, { name: "S", subjects: ["S.>"], ...config });
  await fillStream(story.server.nc, "S", { messages: 110, size: 10_000, kind: "json", subjects: ["S.old"] });
  await story.backUp(repository);
  await cutIntoSegments(repository, "S");
}

/** The same, in a new repository in memory. */
async function longStream(
  story: RepositoryStory,
  config?: object,
): Promise<{ readonly store: MemoryStore; readonly repository: Repository }> {
  const store = new MemoryStore();
  const repository = await story.init(store);
  await backUpLong(story, repository, config);
  return { store, repository };
}

async function backUpOften(story: RepositoryStory, repository: Repository, count: number): Promise<void> {
  for (let run = 0; run < count; run++) {
    await grow(story);
    assert.deepEqual((await story.backUp(repository)).snapshot.unexpected, []);
  }
}

const damagesOf = async (repository: Repository): Promise<readonly string[]> =>
  (await verifyRepository(repository, { share: 1 })).damages.map(({ object }) => object).sort();

const assertLatest = async (story: RepositoryStory, repository: Repository): Promise<void> =>
  await assertRestores(story, await readStream(story.server.nc, "S"), {}, repository);

async function flipLastByte(store: MemoryStore, name: string): Promise<void> {
  const bytes = Buffer.from(await store.get(name));
  bytes[bytes.length - 1] = (bytes.at(-1) as number) ^ 1;
  await store.delete(name);
  await store.put(name, bytes);
}

describe("a repository with merged segments and index pages", () => {
  it("RP-90, RP-92: restores every snapshot and the moments between them, also from a copy and from a hold", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc } = story.server;
    const { repository } = await longStream(story);
    const target = await story.init(new MemoryStore());
    const states: (readonly [snapshot: string, contents: StreamContents])[] = [];
    for (let run = 0; run < 19; run++) {
      await grow(story);
      states.push([await story.moment(), await readStream(nc, "S")]);
      await story.publish("S", 1);
      if (run % 5 === 2) await deleteMessage(nc, "S", 109 + run, false);
      states.push([(await story.backUp(repository)).snapshot.id, await readStream(nc, "S")]);
      if (run % 3 === 0) await copySnapshots(repository, target, { tool });
    }
    for (const one of [repository, target]) {
      const { record } = await lastBackup(one, "S");
      assert.ok(record.segments.length < 110 + 6 && pagesIn(record).length === 2);
      assert.deepEqual(await damagesOf(one), []);
      // Five is odd, so the short run restores both moments and snapshots.
      for (const [snapshot, contents] of states.filter((_, index) => isLong || index % 5 === 2))
        await assertRestores(story, contents, { snapshot }, one);
    }
    const [held = "", contents] = states[5] ?? assert.fail();
    await holdSnapshot(repository, held);
    await forgetSnapshots(repository, { last: 1 });
    for (let step = 0; step < 2; step++) await pruneRepository(repository, { graceMs: 0 });
    await assertRestores(story, contents, { snapshot: held }, repository);
    await assertLatest(story, repository);
    assert.ok((await repositoryStats(repository)).bytes > 110 * 10_000);
    assert.deepEqual((await story.backUp(target)).snapshot.unexpected, []);
  });

  it("RP-92: keeps the pages of the backup before a loss until that is released", widens, async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository } = await longStream(story);
    await backUpOften(story, repository, 2);
    const { entry, record } = await lastBackup(repository, "S");
    const before = await readStream(story.server.nc, "S");
    await purgeStream(story.server.nc, "S");
    await story.backUp(repository);
    const isKept = async (): Promise<boolean> => {
      await forgetSnapshots(repository, { last: 1 });
      for (let step = 0; step < 2; step++) await pruneRepository(repository, { graceMs: 0 });
      return (await repository.packs()).some(({ id }) => id === pagesIn(record)[0]?.pack);
    };
    assert.ok(await isKept());
    await assertRestores(story, before, { snapshot: entry.takenAt }, repository);
    await releaseStream(repository, "S", { tool });
    assert.ok(!(await isKept()));
  });

  it("RP-92: is searched, imported into and used by an undo", widens, async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { nc, session, directory } = story.server;
    const { repository } = story;
    await backUpLong(story, repository);
    await backupAccount(session, { directory: story.server.path("backup"), tool });
    await backUpOften(story, repository, 9);
    const relight = async (...words: readonly string[]): Promise<string> => {
      const { code, stdout, stderr } = await runRelight(directory, [...words, "-r", story.store.address]);
      assert.equal(code, 0, stdout + stderr);
      return stdout;
    };
    await relight("import", story.server.path("backup"));
    await backUpOften(story, repository, 1);
    assert.equal(pagesIn((await lastBackup(repository, "S")).record).length, 2);
    assert.equal((await relight("find", "S", "--subject", "S.new")).match(/S\.new/g)?.length, 40);
    const before = await readStream(nc, "S");
    await purgeStream(nc, "S");
    await relight("undo", "S", "--yes", "-s", story.server.server.url);
    assertSameStream(before, await readStream(nc, "S"));
  });

  it("RP-91: keeps segments that the server contradicts, and the next backup reports them", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository } = await longStream(story);
    await backUpOften(story, repository, 8);
    const { entry, record } = await lastBackup(repository, "S");
    // For a write-only key, another hash is the same as another message on the server.
    const segments = record.segments.map((one, index) => (index === 112 ? { ...one, name: "0".repeat(32) } : one));
    {
      await using run = await Run.begin(repository);
      const changed = { ...entry, record: await run.records.add(encodeRecord({ ...record, segments })) };
      await run.commit({ tool, server: "", unexpected: [], streams: [changed] });
    }
    const writer = await story.openWriteOnly(repository);
    await backUpOften(story, writer, 1);
    assert.deepEqual((await lastBackup(repository, "S")).record.segments.slice(0, -1), segments);
    const { unexpected } = (await story.backUp(writer)).snapshot;
    assert.deepEqual(
      unexpected.map(({ code }) => code),
      ["differed"],
    );
    await assertLatest(story, repository);
  });

  it("RP-95: names each damaged copy of a page, restores with one copy, and replaces the page", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { store: whole, repository } = await longStream(story);
    await backUpOften(story, repository, 2);
    const copies = pagesIn((await lastBackup(repository, "S")).record).map(({ pack }) => `packs/${pack}`);
    for (const damaged of [copies.slice(0, 1), copies.slice(1), copies]) {
      for (const damage of testedCases([flipLastByte], (store, name) => store.delete(name))) {
        const store = new MemoryStore(whole);
        for (const name of damaged) await damage(store, name);
        const opened = await story.open(store);
        if (damaged.length === 1) await assertLatest(story, opened);
        const { damages } = await verifyAndReport(opened);
        assert.deepEqual(damages.map(({ object }) => object).sort(), damaged.toSorted());
        assert.ok(damages.every(({ snapshots }) => snapshots.length === 2));
        assert.deepEqual((await story.backUp(opened)).snapshot.unexpected, []);
        await forgetSnapshots(opened, { last: 1 });
        assert.deepEqual(await damagesOf(opened), []);
        await assertLatest(story, opened);
      }
    }
  });

  it("RP-95: still keeps the backup before a loss when both copies of a later page are damaged", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { store, repository } = await longStream(story);
    await purgeStream(story.server.nc, "S");
    await fillStream(story.server.nc, "S", { messages: 110, size: 10_000, kind: "json", subjects: ["S.again"] });
    await story.backUp(repository);
    await cutIntoSegments(repository, "S");
    await backUpOften(story, repository, 1);
    const { record } = await lastBackup(repository, "S");
    for (const { pack } of pagesIn(record)) await flipLastByte(store, `packs/${pack}`);
    const opened = await story.open(store);
    await story.backUp(opened);
    assert.deepEqual([record.before.length, pagesIn(record).length], [1, 2]);
    assert.deepEqual((await lastBackup(opened, "S")).record.before, record.before);
    await assertLatest(story, opened);
  });

  it("RP-50: is whole after a crash at any write of a backup that merges and writes pages", widens, async () => {
    await using story = await RepositoryStory.start("2.15");
    const { store, repository } = await longStream(story);
    await backUpOften(story, repository, 8);
    // The last record lists every segment itself, so the next one needs new pages.
    const { entry, record } = await lastBackup(repository, "S");
    {
      await using run = await Run.begin(repository);
      const flat = { ...entry, record: await run.records.add(encodeRecord(record)) };
      await run.commit({ tool, server: "", unexpected: [], streams: [flat] });
    }
    await grow(story);
    let crashes = 0;
    for (const end of ["nothing", "half"] as const) {
      for (let at = 0, hasCrashed = true; hasCrashed; at++) {
        const crashed = new MemoryStore(store);
        const crashing = new CrashingStore(crashed, at, end);
        await backupToRepository(await story.open(crashing.store), story.server.session, { tool }).catch(() => {});
        hasCrashed = crashing.hasCrashed;
        if (hasCrashed) crashes++;
        const healed = await story.open(crashed);
        await story.backUp(healed);
        assert.deepEqual(await damagesOf(healed), [], `write ${at}, ${end} is left`);
        const { record: next } = await lastBackup(healed, "S");
        assert.deepEqual([new Set(next.segments.map(({ pack }) => pack)).size, pagesIn(next).length], [3, 2]);
      }
    }
    assert.equal(crashes, 22);
  });

  it("RP-93, RP-94: asks a bucket as much after 150 backups as after 50, and finds a deleted pack", async () => {
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    let requests = 0;
    const store = pagedStore(new MemoryStore(), { objects: [], pageNames: 40, onRequest: () => requests++ });
    const repository = await story.init(store);
    const counts: number[] = [];
    for (let run = 0; run < 150; run++) {
      requests = 0;
      await backUpOften(story, await story.open(store), 1);
      counts.push(requests);
    }
    const [early = 0, late = 0] = [50, 130].map((from) => counts.slice(from, from + 20).reduce((a, b) => a + b));
    assert.ok(late < 1.15 * early, counts.join(" "));
    const lost = (await lastBackup(repository, "S")).record.segments[0]?.pack;
    await store.delete(`packs/${lost}`);
    for (let run = 0; (await lastBackup(repository, "S")).entry.packs.includes(lost as string); run++) {
      assert.ok(run < 400, "no backup has looked for the pack");
      await story.backUp(await story.open(store));
    }
    await assertLatest(story, await story.open(store));
  });

  for (const config of testedCases<object>([{ retention: "workqueue" }, { max_msgs: 140 }], { max_age: 3.6e12 })) {
    it(`RP-90: stays exact and reports no loss with ${JSON.stringify(config)}`, widens, async () => {
      await using story = await RepositoryStory.start("2.10");
      const { repository } = await longStream(story, config);
      await backUpOften(story, await story.openWriteOnly(repository), 20);
      assert.ok(new Set((await lastBackup(repository, "S")).record.segments.map(({ pack }) => pack)).size <= 7);
      assert.deepEqual((await story.backUp(repository, { compareWithinMs: 0 })).snapshot.unexpected, []);
      await assertLatest(story, repository);
    });
  }
});

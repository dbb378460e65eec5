import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { CrashingStore } from "../../../test/support/crashing-store.ts";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { type StoreRequest, type Watch, watchedStore } from "../../../test/support/watched-store.ts";
import { RelightError } from "../../errors.ts";
import { Repository } from "../../repository/repository.ts";
import { pruneRepository } from "../../repository/retention/prune.ts";
import { pendingPacks } from "../../repository/runs/prune-notes.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { listExpectedIds } from "../../repository/snapshots/receipts.ts";
import { packsOf, type Snapshot, snapshotId } from "../../repository/snapshots/snapshot.ts";
import { changedStore } from "../../repository/store/guarded-store.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { sum } from "../../system/sum.ts";
import { dayMs } from "../../time/duration.ts";
import { copySite } from "./copy-sites.ts";
import { copySnapshots } from "./copy-snapshots.ts";

const tool = "relight test";
const backups = 24;

const isSnapshotWrite = ({ kind, name }: StoreRequest): boolean => kind === "put" && /^snapshots\/\d/.test(name);
const watched = (repository: Repository, watch: Watch): Repository =>
  repository.wrapped((store) => watchedStore(store, watch));
const readSnapshots = async (repository: Repository): Promise<readonly Snapshot[]> =>
  await Array.fromAsync(await repository.snapshots(), (name) => repository.readSnapshot(name));
const newTarget = (store = new MemoryStore()): Promise<Repository> => Repository.init(store, undefined);

/** Answers all waiting requests together, so that `trips` is their serial depth. */
class RoundTrips {
  readonly requests: StoreRequest[] = [];
  trips = 0;
  #answer: Promise<void> | undefined;

  readonly watch: Watch = async (request, work) => {
    this.requests.push(request);
    this.#answer ??= setImmediate().then(() => {
      this.#answer = undefined;
      this.trips++;
    });
    await this.#answer;
    return await work();
  };
}

describe("a copy in batches", () => {
  let story: RepositoryStory;
  let source: Repository;
  let ids: readonly string[];

  before(async () => {
    story = await RepositoryStory.start("2.15");
    source = await Repository.init(new MemoryStore(), undefined);
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    for (let backup = 0; backup < backups; backup++) {
      await story.publish("S", 1);
      await story.backUp(source);
    }
    ids = (await source.snapshots()).map(({ id }) => id);
  });
  after(() => story[Symbol.asyncDispose]());

  it("RP-140: writes two objects for each snapshot, and reads and writes them concurrently", async () => {
    const [reads, writes] = [new RoundTrips(), new RoundTrips()];
    const target = await newTarget();
    const { results } = await copySnapshots(watched(source, reads.watch), watched(target, writes.watch), { tool });
    assert.deepEqual(
      results.map(({ id }) => id),
      ids,
    );
    assert.deepEqual(await listExpectedIds(target), ids);
    const packs = await target.packs();
    const addedBytes = (await readSnapshots(target)).map((snapshot) => snapshot.addedBytes);
    assert.equal(sum(addedBytes), sum(packs.map(({ bytes }) => bytes)));
    assert.equal(packs.length, 4);
    assert.ok(writes.requests.length < 2 * backups + 60, `${writes.requests.length} requests to the target`);
    assert.ok(writes.trips < 60, `${writes.trips} round trips to the target`);
    assert.ok(reads.requests.length < 5 * backups + 30, `${reads.requests.length} requests to the source`);
    assert.ok(reads.trips < 30, `${reads.trips} round trips to the source`);
  });

  it("lists all snapshots of the target once, and reads none of the source, if there is nothing to copy", async () => {
    const store = new MemoryStore();
    const target = await newTarget(store);
    await copySite(source, target, { tool });
    let listings = 0;
    const counted = changedStore(store, {
      listEnds: (prefix) => store.list(prefix),
      list: (prefix) => {
        if (prefix === "snapshots/") listings++;
        return store.list(prefix);
      },
    });
    const reads = new RoundTrips();
    await copySite(watched(source, reads.watch), target.through(counted), { tool });
    assert.equal(listings, 1);
    assert.deepEqual(
      reads.requests.filter(({ kind, name }) => kind === "get" && !name.startsWith("daily/")),
      [],
    );
  });

  it("RP-141: resumes after a crash at any write, and stores no message again once a snapshot was due", async () => {
    const snapshots = ids.slice(0, 4);
    const empty = new MemoryStore();
    const initial = await newTarget(empty);
    for (const end of ["nothing", "half"] as const) {
      for (let at = 0; ; at++) {
        const store = new MemoryStore(empty);
        const crashing = new CrashingStore(store, at, end);
        let hasBegunSnapshots = false;
        const crashed = watched(initial.through(crashing.store), (request, work) => {
          hasBegunSnapshots ||= isSnapshotWrite(request);
          return work();
        });
        await copySnapshots(source, crashed, { tool, snapshots }).catch(() => {});
        if (!crashing.hasCrashed) break;
        const target = initial.through(store);
        const packsBefore = new Set((await target.packs()).map(({ id }) => id));
        await copySnapshots(source, target, { tool, snapshots });
        const label = `write ${at}, ${end} is left`;
        const copies = await readSnapshots(target);
        assert.deepEqual(
          copies.map(({ id }) => id),
          snapshots,
          label,
        );
        assert.deepEqual((await verifyRepository(target, { share: 1 })).damages, [], label);
        // The newest snapshot is a batch by itself.
        const messagePacks = copies.slice(0, -1).flatMap(({ streams }) => streams.flatMap(({ packs }) => packs));
        if (hasBegunSnapshots)
          assert.deepEqual(
            messagePacks.filter((pack) => !packsBefore.has(pack)),
            [],
            label,
          );
      }
    }
  });

  it("RP-141: fills a gap that a failed batch has left, and `latest` is right before and after", async () => {
    const target = await newTarget();
    const failing = watched(target, (request, work) =>
      isSnapshotWrite(request) && request.name.endsWith(ids[3] as string)
        ? Promise.reject(new RelightError("STORE_FAILED", "the write has failed"))
        : work(),
    );
    const reported: string[] = [];
    const copying = copySnapshots(source, failing, { tool, onResult: ({ id }) => reported.push(id) });
    await assert.rejects(copying, { code: "STORE_FAILED" });
    const latestMessages = async () => [...(await latestEntries(target)).values()].map(({ messages }) => messages);
    assert.deepEqual(reported, ids.slice(0, -1).toSpliced(3, 1));
    assert.deepEqual(await listExpectedIds(target), reported);
    assert.deepEqual(await latestMessages(), [backups - 1]);
    const { results } = await copySnapshots(source, target, { tool });
    assert.deepEqual(
      results.map(({ id }) => id),
      [ids[3], ids.at(-1)],
    );
    assert.deepEqual(await latestMessages(), [backups]);
    assert.deepEqual((await verifyRepository(target, { share: 1 })).damages, []);
  });

  it("RP-141: stores the finished snapshots if the source fails", async () => {
    const target = await newTarget();
    const failing = watched(source, (request, work) =>
      request.name === `snapshots/${ids[5]}` ? Promise.reject(new RelightError("STORE_FAILED", "failed")) : work(),
    );
    await assert.rejects(copySnapshots(failing, target, { tool }), { code: "STORE_FAILED" });
    assert.deepEqual(await listExpectedIds(target), ids.slice(0, 5));
  });

  it("RP-53: protects the packs of a batch until its last write has ended, even if another one has failed", async () => {
    const target = await newTarget();
    const original = (await readSnapshots(source))[1];
    let isProtected = false;
    const slow = watched(target, async (request, work) => {
      if (!isSnapshotWrite(request)) return await work();
      if (!request.name.endsWith(original?.id ?? "")) throw new RelightError("STORE_FAILED", "the write has failed");
      for (let prune = 0; prune < 2; prune++) await pruneRepository(target, { graceMs: 0 });
      const { packs } = await pendingPacks(target, await target.store.now());
      const result = await work();
      isProtected = packsOf((await readSnapshots(target))[0] as Snapshot).isSubsetOf(packs);
      return result;
    });
    await assert.rejects(copySnapshots(source, slow, { tool, snapshots: ids.slice(0, 3) }), { code: "STORE_FAILED" });
    assert.ok(isProtected);
    assert.deepEqual((await verifyRepository(target, { share: 1 })).damages, []);
  });

  it("RP-142: shares a pack only between small snapshots of one day", async () => {
    const large = await Repository.init(new MemoryStore(), undefined);
    for (let backup = 0; backup < 3; backup++) {
      await publishAll(story.server.nc, [{ subject: "S.large", payload: randomBytes(600_000) }]);
      await story.backUp(large);
    }
    const store = new MemoryStore(source.deleting as MemoryStore);
    const daily = source.through(store);
    const dailyIds = await Array.fromAsync((await readSnapshots(source)).slice(0, 3), async (snapshot, day) => {
      const id = snapshotId(new Date(Date.now() - (9 - 2 * day) * dayMs));
      await daily.writeSnapshot({ ...snapshot, id });
      return id;
    });
    for (const [repository, snapshots] of [
      [large, undefined],
      [daily, dailyIds],
    ] as const) {
      const target = await newTarget();
      await copySnapshots(repository, target, { tool, snapshots });
      assert.equal((await target.packs()).length, 6);
    }
  });
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { Repository } from "../repository.ts";
import { Run } from "../runs/run.ts";
import { perStreamMarker } from "../snapshots/expiry-notes.ts";
import { latestEntries } from "../snapshots/latest-entries.ts";
import { isInShard, type Shard } from "../snapshots/shard.ts";
import type { Store } from "../store/store.ts";
import { forgetBackups } from "./forget.ts";

const streamNames = ["A", "B", "C", "D"];

async function backUp(repository: Repository, shard?: Shard): Promise<void> {
  await using run = await Run.begin(repository, undefined, shard);
  const record = await run.records.add(Buffer.from("record"));
  const state = { messages: 0, lastSequence: 0, takenAt: run.started.toISOString(), vanishedAt: null };
  const streams = streamNames.map((stream) => ({ account: "APP", stream, record, packs: [], ...state }));
  await run.commit({
    tool: "",
    server: "",
    unexpected: [],
    streams: streams.filter((entry) => isInShard(entry, shard)),
  });
}

async function withBackups(count: number): Promise<{ readonly store: Store; readonly repository: Repository }> {
  const store = new MemoryStore();
  const repository = await Repository.init(store, undefined);
  for (let run = 0; run < count; run++) await backUp(repository);
  return { store, repository };
}

/** The streams of each snapshot, as another process sees them. */
async function contents(repository: Repository, store: Store): Promise<readonly string[]> {
  const reopened = repository.through(store);
  const snapshots = await Array.fromAsync(await reopened.snapshots(), (name) => reopened.readSnapshot(name));
  return snapshots.map(({ streams }) => streams.map(({ stream }) => stream).join(""));
}

const names = async (store: Store, prefix: string): Promise<readonly string[]> =>
  (await store.list(prefix)).map(({ name }) => name);

describe("expiry notes", () => {
  it("RT-07: are not written by a dry run, by a policy for whole snapshots, or if nothing is removed", async () => {
    const { store, repository } = await withBackups(3);
    await forgetBackups(repository, { last: 1, streams: ["A"] }, { dryRun: true });
    await forgetBackups(repository, { last: 9, streams: ["A"] });
    await forgetBackups(repository, { last: 2 });
    assert.deepEqual(
      await names(store, "snapshots/"),
      (await repository.snapshots()).map(({ name }) => name),
    );
    await forgetBackups(repository, { last: 9, perStream: [{ match: "A", last: 99 }] });
    assert.deepEqual(await names(store, "snapshots/9"), [perStreamMarker]);
  });

  it("RT-08: add up in one note, and name the streams that a snapshot has lost", async () => {
    const { store, repository } = await withBackups(3);
    await forgetBackups(repository, { last: 2, streams: ["A"] });
    await forgetBackups(repository, { last: 1, streams: ["B"] });
    assert.deepEqual(await contents(repository, store), ["CD", "ACD", "ABCD"]);
    assert.equal((await names(store, "snapshots/expired-")).length, 1);
    const { expired } = await repository.readSnapshot((await repository.snapshots())[1] ?? assert.fail());
    assert.deepEqual(
      expired?.map(({ stream }) => stream),
      ["B"],
    );
    await forgetBackups(repository, { last: 2, streams: ["C", "D"] });
    assert.deepEqual(await contents(repository, store), ["ACD", "ABCD"]);
  });

  it("RT-08: lose nothing if a second forget runs at any request of the first, or of a reader", async () => {
    const template = await withBackups(2);
    await forgetBackups(template.repository, { last: 1, streams: ["A"] });
    for (let at = 0, hasRaced = true; hasRaced; at++) {
      const store = new MemoryStore(template.store as MemoryStore);
      let requests = 0;
      hasRaced = false;
      const racing = watchedStore(store, async (_request, work) => {
        if (requests++ === at) {
          hasRaced = true;
          await forgetBackups(template.repository.through(store), { last: 1, streams: ["C"] });
        }
        return await work();
      });
      assert.doesNotMatch((await contents(template.repository, racing))[0] ?? "", /A/);
      await forgetBackups(template.repository.through(racing), { last: 1, streams: ["B"] });
      assert.deepEqual(await contents(template.repository, store), [hasRaced ? "D" : "CD", "ABCD"], `request ${at}`);
    }
  });

  it("RT-08: keep what has expired from a snapshot that cannot be read for now", async () => {
    const { store, repository } = await withBackups(3);
    await forgetBackups(repository, { last: 1, streams: ["A"] });
    const { name } = (await repository.snapshots())[0] ?? assert.fail();
    const intact = await store.get(name);
    await store.delete(name).then(() => store.put(name, intact.subarray(0, 50)));
    await forgetBackups(repository, { last: 1, streams: ["B"] });
    await store.delete(name).then(() => store.put(name, intact));
    assert.deepEqual(await contents(repository, store), ["BCD", "CD", "ABCD"]);
  });

  it("RT-09: count each stream's backups in its own shard, also after the number of shards has changed", async () => {
    const { store, repository } = await withBackups(1);
    for (const count of [2, 2, 3])
      for (let index = 0; index < count; index++) await backUp(repository, { index, count });
    const latest = await latestEntries(repository);
    await forgetBackups(repository, {
      last: 1,
      perStream: [
        { match: "A", last: 4 },
        { match: "B", last: 2 },
      ],
    });
    const all = (await contents(repository, store)).join("");
    assert.deepEqual(
      streamNames.map((stream) => all.split(stream).length - 1),
      [4, 2, 1, 1],
    );
    assert.deepEqual(await latestEntries(repository.through(store)), latest);
  });
});

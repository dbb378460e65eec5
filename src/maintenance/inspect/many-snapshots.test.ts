import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { cutIntoSegments, lastBackup } from "../../../test/support/grown-repository.ts";
import { publishAll } from "../../../test/support/publish.ts";
import type { RepositoryStory } from "../../../test/support/repository-story.ts";
import { openShop, orders } from "../../../test/support/shop.ts";
import { deleteMessage, purgeStream } from "../../../test/support/stream-setup.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { forgetBackups } from "../../repository/retention/forget.ts";
import { pruneRepository } from "../../repository/retention/prune.ts";
import { snapshotId } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { findMessages } from "../../source/find-message.ts";
import { sum } from "../../system/sum.ts";
import { findEverywhere } from "./find-everywhere.ts";
import { listSnapshots } from "./list-snapshots.ts";
import { repositoryStats } from "./repository-stats.ts";

const copies = 100;
const minuteMs = 60_000;
let story: RepositoryStory;

before(async () => {
  story = await openShop("2.15");
  const { repository, server } = story;
  await publishAll(server.nc, orders(1, 600));
  await story.backUp();
  await cutIntoSegments(repository, "ORDERS");
  for (let step = 1; step <= 6; step++) {
    await publishAll(server.nc, orders(1000 * step, 5));
    if (step % 2 === 0) await purgeStream(server.nc, "ORDERS", { seq: 7 * step });
    else await deleteMessage(server.nc, "ORDERS", 100 * step, true);
    await story.backUp();
  }
  assert.ok((await lastBackup(repository, "ORDERS")).record.pages, "the records share index pages");
  const [oldest = assert.fail()] = await repository.snapshots();
  const snapshot = await repository.readSnapshot(oldest);
  for (let copy = 1; copy <= copies; copy++)
    await repository.writeSnapshot({ ...snapshot, id: snapshotId(new Date(+oldest.time - copy * minuteMs)) });
});
after(() => story[Symbol.asyncDispose]());

/** The record of ORDERS in each snapshot, expanded on its own. */
async function readEachRecord(): Promise<readonly (readonly [id: string, record: StreamRecord])[]> {
  const { repository } = story;
  return await Array.fromAsync(await repository.snapshots(), async (name) => {
    const entry = (await repository.readSnapshot(name)).streams.find(({ stream }) => stream === "ORDERS");
    return [name.id, await repository.readRecord(entry?.record ?? assert.fail())] as const;
  });
}

async function watchReads(job: (repository: Repository) => Promise<unknown>) {
  const names: string[] = [];
  let active = 0;
  let maxActive = 0;
  const store = watchedStore(story.store, async ({ kind, name }, work) => {
    if (kind !== "get") return await work();
    names.push(name);
    maxActive = Math.max(maxActive, ++active);
    await nextTurn();
    return await work().finally(() => active--);
  });
  await job(await story.open(store));
  return { snapshots: names.filter((name) => name.startsWith("snapshots/")), maxActive };
}

async function findOrder(repository: Repository, sequence: number) {
  const { entry } = await lastBackup(story.repository, "ORDERS");
  return await findMessages({}, repository, entry, { id: { sequence } });
}

describe("a scan of many snapshots", () => {
  it("finds each message in exactly the snapshots whose records have it", async () => {
    const expected = new Map<number, string[]>();
    for (const [id, { live }] of await readEachRecord())
      for (const [first, last] of live)
        for (let sequence = first; sequence <= last; sequence++) expected.getOrInsert(sequence, []).push(id);
    const found = await Array.fromAsync(findEverywhere(story.repository, { streams: ["ORDERS"] }));
    assert.deepEqual(
      found.flat().map(({ message, snapshots }) => [message.sequence, snapshots]),
      [...expected].map(([sequence, ids]) => [sequence, { count: ids.length, first: ids[0], last: ids.at(-1) }]),
    );
  });

  it("counts each segment of all records once", async () => {
    const records = (await readEachRecord()).map(([, record]) => record);
    const segments = new Map(records.flatMap((record) => record.segments).map((one) => [pieceLocationKey(one), one]));
    const stats = (await repositoryStats(story.repository)).streams.find(({ stream }) => stream.endsWith("/ORDERS"));
    assert.equal(stats?.bytes, sum([...segments.values()].map(({ bytes }) => bytes)));
    assert.equal(stats?.deleted, 630 - (records.at(-1)?.live.count ?? 0));
  });

  const jobs: Readonly<Record<string, (repository: Repository) => Promise<unknown>>> = {
    snapshots: listSnapshots,
    stats: repositoryStats,
    find: (repository) => findEverywhere(repository, { streams: ["ORDERS"] }).next(),
    "a search for one message": (repository) => findOrder(repository, 3),
    verify: verifyRepository,
    forget: (repository) => forgetBackups(repository, { last: 1000 }, { dryRun: true }),
    prune: (repository) => pruneRepository(repository, { dryRun: true }),
  };
  for (const [name, job] of Object.entries(jobs)) {
    it(`by ${name} reads each snapshot once, and many at a time`, async () => {
      const { snapshots, maxActive } = await watchReads(job);
      assert.ok(new Set(snapshots).size > copies);
      // The newest few are read again for the latest state.
      assert.ok(snapshots.length < new Set(snapshots).size + 10, `${snapshots.length} reads`);
      assert.ok(maxActive >= 32, `${maxActive} at a time`);
    });
  }

  it("for one message returns the newest backup that has it", async () => {
    const [, newestWithIt] = (await readEachRecord()).findLast(([, { live }]) => live.has(3)) ?? assert.fail();
    const matches = await findOrder(story.repository, 3);
    assert.deepEqual(
      matches.map(({ message, state }) => [message.sequence, state.entry.lastSequence]),
      [[3, newestWithIt.through]],
    );
  });

  it("for a period reads no snapshot outside it, except the newest", async () => {
    const names = await story.repository.snapshots();
    const wanted = names.slice(10, 15);
    const { snapshots } = await watchReads(async (repository) => {
      const list = await listSnapshots(repository, { since: wanted[0]?.time, until: wanted.at(-1)?.time });
      assert.deepEqual(
        list.snapshots.map(({ id }) => id),
        wanted.map(({ id }) => id),
      );
      assert.equal(list.outside, names.length - wanted.length);
    });
    assert.ok(snapshots.length < wanted.length + 10, `${snapshots.length} reads`);
  });
});

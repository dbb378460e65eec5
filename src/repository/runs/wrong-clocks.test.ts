import assert from "node:assert/strict";
import { utimes } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { isLong, testedCases } from "../../../test/support/tested-versions.ts";
import { copySnapshots } from "../../maintenance/copy/copy-snapshots.ts";
import { planRelease, releaseStream } from "../../maintenance/release/release-stream.ts";
import { readChosenStates } from "../../source/choose-state.ts";
import { Lease } from "../leases/lease.ts";
import { listReports, readReport, writeReport } from "../reports/reports.ts";
import type { Repository } from "../repository.ts";
import { forgetSnapshots } from "../retention/forget.ts";
import { pruneRepository } from "../retention/prune.ts";
import { snapshotId } from "../snapshots/snapshot.ts";
import { DiskStore } from "../store/disk/disk-store.ts";

const year = 365 * 24 * 3_600_000;
const tool = "relight test";

/** A directory whose clock can be wrong. */
class SkewedStore extends DiskStore {
  aheadMs = 0;

  override async now(): Promise<Date> {
    return new Date(Number(await super.now()) + this.aheadMs);
  }

  override async put(name: string, bytes: Uint8Array): Promise<void> {
    await super.put(name, bytes);
    const now = await this.now();
    await utimes(join(this.address, name), now, now);
  }
}

/** Runs `work` while the clock of this process is wrong. */
async function onWrongHost<Result>(aheadMs: number, work: () => Promise<Result>): Promise<Result> {
  const right = Date;
  const now = (): number => right.now() + aheadMs;
  globalThis.Date = new Proxy(right, {
    construct: (_date, given) => Reflect.construct(right, given.length === 0 ? [now()] : given),
    get: (date, key) => (key === "now" ? now : Reflect.get(date, key)),
  });
  try {
    return await work();
  } finally {
    globalThis.Date = right;
  }
}

describe("a repository whose clock is wrong for a while", () => {
  let story: RepositoryStory;
  let cases = 0;
  before(async () => {
    story = await RepositoryStory.start("2.15");
  });
  after(() => story[Symbol.asyncDispose]());

  async function begin() {
    const stream = `S${cases++}`;
    const store = new SkewedStore(story.server.path(stream));
    const repository = await story.init(store);
    await createStream(story.server.nc, { name: stream, subjects: [`${stream}.>`] });
    const backUp = async (aheadMs = 0, { isHostWrong = false } = {}) => {
      await story.publish(stream, 10);
      await story.moment();
      store.aheadMs = aheadMs;
      const backup = await onWrongHost(isHostWrong ? aheadMs : 0, () =>
        story.backUp(repository, { streams: [stream] }),
      );
      store.aheadMs = 0;
      return backup;
    };
    return { stream, store, repository, backUp };
  }

  /** The messages in each snapshot, oldest first. */
  async function counts(repository: Repository): Promise<readonly (number | undefined)[]> {
    const snapshots = await Promise.all((await repository.snapshots()).map((name) => repository.readSnapshot(name)));
    return snapshots.map(({ streams }) => streams[0]?.messages);
  }

  const countAt = async (repository: Repository, snapshot: string): Promise<number | undefined> =>
    [...(await readChosenStates(repository, { snapshot })).values()][0]?.entry.messages;

  const skews = {
    "ahead once": [0, year, 0, 0],
    "ahead at first": [year, year, 0, 0],
    "behind once": [0, 0, -year, 0],
    "ahead, then behind": [0, year, -year, 0],
  };
  for (const [name, offsets] of Object.entries(skews).slice(0, isLong ? undefined : 1)) {
    for (const isHostWrong of [false, true]) {
      it(`RP-58: keeps the order of backups: ${isHostWrong ? "host and store" : "the store"} ${name}`, async () => {
        const { store, backUp } = await begin();
        const moments: string[] = [];
        for (const [index, offset] of offsets.entries()) {
          await backUp(offset, { isHostWrong });
          moments.push(await story.moment());
          assert.equal(await countAt(await story.open(store), "latest"), 10 * (index + 1));
        }
        const repository = await story.open(store);
        assert.deepEqual(await counts(repository), [10, 20, 30, 40]);
        for (const [index, moment] of moments.entries())
          assert.equal(await countAt(repository, moment), 10 * index + 10);
        await forgetSnapshots(repository, { last: 1, daily: 1 });
        assert.deepEqual(await counts(repository), [40]);
      });
    }
  }

  for (const offset of testedCases([year], -year)) {
    it(`RP-59: finds the place of a snapshot that an earlier version dated ${offset > 0 ? "ahead" : "behind"}`, async () => {
      const { store, repository, backUp } = await begin();
      await backUp();
      const { snapshot } = await backUp();
      if (offset > 0) await backUp();
      const wrong = (time: string): string => new Date(Date.parse(time) + offset).toISOString();
      const finished = wrong(snapshot.finished);
      store.aheadMs = offset;
      await repository.writeSnapshot({
        ...snapshot,
        id: snapshotId(new Date(finished)),
        started: wrong(snapshot.started),
        finished,
        streams: snapshot.streams.map((entry) => ({ ...entry, takenAt: wrong(entry.takenAt) })),
      });
      store.aheadMs = 0;
      await store.delete(`snapshots/${snapshot.id}`);
      const expected = offset > 0 ? [10, 20, 30] : [10, 20];
      const objects = await store.list("");
      assert.deepEqual(await counts(await story.open(store)), expected);
      assert.equal(await countAt(await story.open(store), "latest"), expected.at(-1));
      assert.deepEqual(await store.list(""), objects, "a reader writes nothing");
      await backUp();
      const later = await onWrongHost(2 * year, async () => counts(await story.open(store)));
      assert.deepEqual(later, [...expected, 10 * expected.length + 10]);
    });
  }

  it("RP-59: a reader or a forget with a wrong clock changes no order, and deletes nothing young", async () => {
    const { store, repository, backUp } = await begin();
    await backUp();
    await backUp(3_600_000, { isHostWrong: true });
    assert.deepEqual(await counts(await story.open(store)), [10, 20]);
    store.aheadMs = year;
    await forgetSnapshots(repository, { withinMs: 3_600_000 });
    assert.deepEqual(await counts(repository), [10, 20]);
  });

  it("RP-58: a loss after a backup from the future can be restored, copied and released", async () => {
    const { stream, repository, backUp } = await begin();
    const target = await story.init(new DiskStore(story.server.path(`${stream}-copy`)));
    await backUp();
    assert.match((await backUp(year)).clockWarning ?? "", /the storage clock/);
    await copySnapshots(repository, target, { tool });
    await story.server.session.api.request(`STREAM.PURGE.${stream}`);
    assert.match((await backUp()).clockWarning ?? "", /found 1 snapshot with a future timestamp/);
    await copySnapshots(repository, target, { tool });
    for (const one of [repository, target]) {
      await forgetSnapshots(one, { last: 1 });
      assert.deepEqual(await counts(one), [20, 10]);
      const [entry] = (await readChosenStates(one, { snapshot: "latest" })).values();
      assert.ok(Date.parse(entry?.entry.compared?.at ?? "") <= Date.now());
      const [kept] = (await planRelease(one, stream)).kept;
      assert.equal(await countAt(one, kept?.takenAt ?? ""), 20);
      await releaseStream(one, stream, { tool });
      await forgetSnapshots(one, { last: 1 });
      assert.deepEqual(await counts(one), [10]);
    }
  });

  it("reports, prune notes and leases from the future do not last until then", async () => {
    const { store, repository } = await begin();
    await store.put(`packs/${"0".repeat(32)}`, new Uint8Array(1));
    for (const [number, offset] of [0, year, 0, -year].entries()) {
      store.aheadMs = offset;
      await writeReport(repository, "test", { number });
      const [last = assert.fail("no report")] = (await listReports(repository)).slice(-1);
      assert.deepEqual(await readReport(repository, last), { number });
      assert.ok(Math.abs(Number(last.time) - Date.now() - offset) < year / 2);
    }
    store.aheadMs = year;
    await pruneRepository(repository, { graceMs: 0 });
    assert.ok(await new Lease(store, Buffer.from("dead")).ask());
    store.aheadMs = 0;
    for (let step = 0; step < 2; step++) await pruneRepository(repository, { graceMs: 0 });
    assert.deepEqual(await repository.packs(), []);
    assert.ok(await new Lease(store, Buffer.from("next")).ask());
  });
});

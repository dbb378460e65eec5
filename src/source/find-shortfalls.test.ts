import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { MemoryStore } from "../../test/support/memory-store.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { Repository } from "../repository/repository.ts";
import { writeExpiryNote } from "../repository/snapshots/expiry-notes.ts";
import { writeRelease } from "../repository/snapshots/releases.ts";
import { hasLongInterval } from "./backup-gaps.ts";
import { findStreams, type StreamSelection, selectStreams } from "./select-streams.ts";
import { StreamReader } from "./stream-reader.ts";

/** A snapshot, and a time just before it at which the streams had the same messages. */
interface Step {
  readonly id: string;
  readonly at: Date;
}

describe("a point in time whose snapshots are gone", () => {
  let story: RepositoryStory;
  let repository: Repository;

  before(async () => {
    story = await RepositoryStory.start("2.15", { encrypted: false });
  });
  after(() => story[Symbol.asyncDispose]());
  beforeEach(async () => {
    const { api } = story.server.session;
    for (const { config } of (await api.streams()).streams) await api.deleteStream(config.name);
    await create("LEDGER");
    await create("RING", { max_msgs: 3 });
    repository = await Repository.init(new MemoryStore(), undefined);
  });

  const create = (name: string, config = {}) =>
    createStream(story.server.nc, { name, subjects: [`${name}.>`], ...config });
  const now = async (): Promise<Date> => new Date(await story.moment());

  async function backUp(count = 0, streams = ["LEDGER", "RING"]): Promise<Step> {
    for (const name of streams) await story.publish(name, count);
    const at = await now();
    await story.backUp(repository, { streams });
    await now();
    return { id: (await repository.snapshots()).at(-1)?.id ?? assert.fail(), at };
  }

  async function forget(...steps: readonly Step[]): Promise<void> {
    for (const { id } of steps) await repository.deleting.delete(`snapshots/${id}`);
  }

  async function expire(stream: string, { id }: Step): Promise<void> {
    await repository.enablePerStreamRetention();
    const streams = new Map([[`$G/${stream}`, SequenceRanges.from([[1, 1]])]]);
    await writeExpiryNote(repository, { snapshots: [id], streams });
  }

  async function select(stream: string, moment: Partial<StreamSelection>) {
    return (await selectStreams(repository, { snapshot: "latest", streams: [stream], ...moment }))[0] ?? assert.fail();
  }

  async function read(stream: string, at: Date): Promise<string> {
    const sequences = await (await StreamReader.open(repository, await select(stream, { at }))).sequences();
    return [...sequences].map((run) => run.join("-")).join();
  }

  function readAsEarlierRelease(): void {
    const readRecord = repository.readRecord.bind(repository);
    repository.readRecord = async (place) => ({ ...(await readRecord(place)), previous: undefined });
  }

  const lacks = (message: RegExp) => ({ code: "BACKUP_EXPIRED", message });

  for (const [how, remove] of [
    ["snapshot", forget],
    ["backup", async (step: Step) => (await expire("RING", step)) ?? (await expire("LEDGER", step))],
  ] as const) {
    it(`RT-48: fails where a removed ${how} had messages that no other has`, async () => {
      const [first, middle, last] = [await backUp(5), await backUp(5), await backUp(5)];
      await remove(middle);
      const hint = RegExp(`Earlier .*${first.id}.*\n.*Later .*${last.id}`);
      await assert.rejects(read("RING", middle.at), { ...lacks(/7 messages .* \(sequences 6 to 12\)$/), hint });
      assert.equal(await read("LEDGER", middle.at), "1-10");
      const skipped: string[] = [];
      const onExpired: StreamSelection["onExpired"] = (streams) => skipped.push(...streams.map(({ stream }) => stream));
      const states = await findStreams(repository, { snapshot: "latest", at: middle.at, streams: [], onExpired });
      assert.deepEqual([states.map(({ entry }) => entry.stream), skipped], [["LEDGER"], ["RING"]]);

      assert.equal(await read("RING", last.at), "13-15", "the stream had no room for more");
      const [firstName = assert.fail()] = await repository.snapshots();
      assert.equal(await read("RING", firstName.time), "3-5", "the time of a snapshot means its backups");
    });
  }

  it("RT-48: before the oldest backup, only a stream that has all its messages is read", async () => {
    const first = await backUp(2);
    await backUp(5);
    await forget(first);
    assert.equal(await read("LEDGER", first.at), "1-2");
    await assert.rejects(read("RING", first.at), lacks(/or never existed: .* \(sequences 1 to 4\)$/));
  });

  it("RT-48: a record from before the time shows that the stream has not changed since", async () => {
    await create("KEYS", { max_msgs_per_subject: 1 });
    const steps = [await backUp(20, ["KEYS"]), await backUp(0, ["KEYS"])];
    await backUp(0, ["KEYS"]);
    await forget(...steps);
    assert.equal(await read("KEYS", steps[1]?.at ?? assert.fail()), "14-20");
  });

  it("RT-49: messages that no backup ever had are no reason to fail", async () => {
    await backUp(1);
    const [unchanged, ofOthers] = [await backUp(0), await backUp(1, ["LEDGER"])];
    await create("NEW", { max_msgs: 3 });
    const at = await now();
    await backUp(9, ["RING", "NEW"]);
    await forget(unchanged, ofOthers);
    assert.deepEqual([await read("RING", at), await read("NEW", at)], ["1-1", ""]);
  });

  it("RT-48: a stream that was created in the gap needs all its messages too", async () => {
    await backUp(1);
    await create("NEW", { max_msgs: 3 });
    const middle = await backUp(2, ["NEW"]);
    await backUp(9, ["NEW"]);
    await forget(middle);
    await assert.rejects(read("NEW", middle.at), lacks(/sequences 1 to 8/));
  });

  it("RT-48: another lifetime of the name proves nothing", async () => {
    await backUp(2);
    const lastOfOld = await backUp(2);
    await story.server.session.api.deleteStream("LEDGER");
    // Like a release, this leaves a snapshot without the stream, so that the next backup pins nothing.
    const [, name = assert.fail()] = await repository.snapshots();
    const snapshot = await repository.readSnapshot(name);
    const { takenAt: until } = snapshot.streams.find(({ stream }) => stream === "LEDGER") ?? assert.fail();
    await writeRelease(repository, { account: "$G", stream: "LEDGER", until });
    await forget(lastOfOld);
    await repository.writeSnapshot({
      ...snapshot,
      streams: snapshot.streams.filter(({ stream }) => stream === "RING"),
    });
    await assert.rejects(read("LEDGER", lastOfOld.at), lacks(/published after/));

    await create("LEDGER");
    const firstOfNew = await backUp(1);
    await backUp(6);
    await forget(lastOfOld, firstOfNew);
    await assert.rejects(read("LEDGER", lastOfOld.at), lacks(/published after/));
    assert.equal(await read("LEDGER", firstOfNew.at), "1-1");
  });

  it("RT-49: a record of an earlier release shows a gap by the segments of another run", async () => {
    await create("WIDE", { max_msgs: 5000 });
    await backUp(1, ["WIDE"]);
    const middle = await backUp(5000, ["WIDE"]);
    await backUp(1, ["WIDE"]);
    readAsEarlierRelease();
    await forget(middle);
    await assert.rejects(read("WIDE", middle.at), lacks(/sequence 2\)$/));
  });

  for (const hasGap of [true, false]) {
    it(`RT-49: the packs of another stream show that an earlier release ${hasGap ? "left a" : "left no"} gap`, async () => {
      await backUp(5);
      const removed = hasGap ? [await backUp(5)] : [];
      const at = await now();
      await backUp(5, ["RING"]);
      readAsEarlierRelease();
      await forget(...removed);
      if (hasGap) await assert.rejects(read("RING", at), lacks(/sequences 6 to 12/));
      else assert.equal(await read("RING", at), "3-5");
    });
  }

  /** Lists each pack with the time that `dateOf` returns for its real one. */
  function datePacks(dateOf: (ms: number) => number): void {
    const listPacks = repository.packs.bind(repository);
    repository.packs = async () =>
      (await listPacks()).map((pack) => ({ ...pack, modified: new Date(dateOf(pack.modified.getTime())) }));
  }

  async function nextWholeSecond(): Promise<number> {
    const ms = Math.ceil((Date.now() + 1) / 1_000) * 1_000;
    while (Date.now() <= ms) await sleep(ms - Date.now() + 1);
    return ms;
  }

  it("RT-49: a pack that was written exactly on a second shows a gap too", async () => {
    await backUp(5);
    const secondMs = await nextWholeSecond();
    const removed = await backUp(5);
    const at = await now();
    await backUp(5, ["RING"]);
    readAsEarlierRelease();
    await forget(removed);
    datePacks((ms) => (secondMs <= ms && ms <= at.getTime() ? secondMs : ms));
    await assert.rejects(read("RING", at), lacks(/sequences 6 to 12/));
  });

  it("RT-49: a store that rounds down to seconds shows no gap where there is none", async () => {
    await backUp(5);
    await nextWholeSecond();
    const at = await now();
    await backUp(5, ["RING"]);
    readAsEarlierRelease();
    datePacks((ms) => ms - (ms % 1_000));
    assert.equal(await read("RING", at), "3-5");
  });

  it("RT-40: an expired repeat means the backup that it repeats", async () => {
    await backUp(5);
    const repeat = await backUp(1, ["LEDGER"]);
    await backUp(0);
    await expire("RING", repeat);
    for (const moment of [{ snapshot: repeat.id }, { at: repeat.at }]) {
      const { entry, warnings = [] } = await select("RING", moment);
      assert.deepEqual([entry.lastSequence, warnings], [5, []]);
    }
  });
});

describe("hasLongInterval", () => {
  const minutes = (...times: number[]): number[] => times.map((time) => time * 60_000);
  const isLong = (times: number[], from: number, to: number): boolean =>
    hasLongInterval(minutes(...times), from * 60_000, to * 60_000);

  it("RT-49: compares an interval with those of the newest snapshots", () => {
    const thinned = [0, 60, 120, 130, 135, 140, 146, 150];
    assert.deepEqual(
      [isLong(thinned, 0, 60), isLong(thinned, 120, 130), isLong(thinned, 140, 146)],
      [true, true, false],
    );
    assert.equal(isLong([0, 60, 120, 180], 60, 120), false, "an hourly schedule");
    assert.equal(isLong(thinned, 70, 120), true, "from a pinned backup");
    assert.deepEqual([isLong([0, 5], 0, 5), isLong([0, 60], 0, 60)], [false, true], "the default schedule");
  });
});

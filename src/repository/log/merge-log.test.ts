import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryOf, hoursAgo } from "../../../test/support/plain-catalogue.ts";
import {
  changeOf,
  RepositoryScene,
  seenState,
  sequences,
  smallLogName,
} from "../../../test/support/repository-scene.ts";
import { SleeplessClock } from "../../../test/support/test-clock.ts";
import { hashMessage } from "../snapshots/keyed-hash.ts";
import { SegmentReader } from "../snapshots/segment-reader.ts";
import { randomPart } from "../snapshots/shard.ts";
import type { MessageMark } from "../snapshots/stream-record.ts";
import type { Change } from "./change.ts";
import { listLog } from "./log-names.ts";
import { readLog, readLogIndex, sealLog } from "./log-object.ts";
import { mergeLog } from "./merge-log.ts";

async function merge({ repository }: RepositoryScene): Promise<readonly string[]> {
  const newest = (await repository.snapshots()).at(-1) ?? assert.fail();
  await mergeLog(repository, await repository.readSnapshot(newest), { clock: new SleeplessClock() });
  const { objects } = await listLog(repository.store);
  return objects.filter(({ isMerged }) => isMerged).map(({ first, last }) => `${first}-${last}`);
}

describe("merging the log", () => {
  it("covers no object that is missing, damaged, of another writer, or not backed up yet", async (context) => {
    const scene = await RepositoryScene.start(context);
    await scene.snapshot(1, [entryOf("A", 1), entryOf("STALE", 9)]);
    for (const number of [1, 2, 4, 5, 6, 8, 10]) await scene.log(smallLogName(5, number), [changeOf("A", 5)]);
    await scene.damage(smallLogName(5, 5));
    await scene.log(smallLogName(5, 7), [changeOf("A", 5), changeOf("NEW", 5)]);
    await scene.log(smallLogName(5, 9), [changeOf("A", 5), changeOf("STALE", 5)]);
    await scene.log(smallLogName(5, 11, "0000000b"), [changeOf("A", 5)]);
    await scene.log(smallLogName(1, 12, "0000000b"), []);
    assert.deepEqual(await merge(scene), ["1-2", "4-4", "6-6", "8-8", "10-10", "11-11"]);
  });

  it("deletes the small objects a minute after the merge, not after their own creation", async (context) => {
    const scene = await RepositoryScene.start(context);
    await scene.snapshot(1);
    const small = await scene.at(5, () => scene.log(smallLogName(5, 1), []));
    await merge(scene);
    scene.advance(59_999);
    await merge(scene);
    assert.deepEqual(scene.deleted(), []);
    scene.advance(1);
    assert.deepEqual(await merge(scene), ["1-1"]);
    assert.deepEqual(scene.deleted(), [small]);
  });

  it("leaves objects that can have streams of another shard", async (context) => {
    const scene = await RepositoryScene.start(context);
    const shard = { index: 0, count: 2 };
    await scene.snapshot(1, [], { shard });
    await scene.log(smallLogName(5, 1, randomPart(shard)), []);
    await scene.log(smallLogName(5, 2, randomPart({ index: 1, count: 2 })), []);
    await scene.log(smallLogName(5, 3), []);
    assert.deepEqual(await merge(scene), ["1-1"]);
  });

  it("keeps the tombstones of expired changes, and orders objects by number", async (context) => {
    const scene = await RepositoryScene.start(context);
    await scene.snapshot(1);
    const tombstones = [{ account: "APP", stream: "A", from: hoursAgo(6), until: hoursAgo(6) }];
    const name = smallLogName(6, 2);
    await scene.memory.put(name, await sealLog(scene.repository.keyRing, name, [], tombstones));
    await scene.log(smallLogName(5, 1), []);
    assert.deepEqual(await merge(scene), ["1-2"]);
    const [merged = assert.fail()] = (await listLog(scene.store)).objects;
    assert.deepEqual((await readLogIndex(scene.repository, merged)).expired, tombstones);
    await scene.snapshot(0);
    assert.deepEqual(await merge(scene), ["1-2"], "a merged object is not merged again");
  });

  it("does not replace an object whose messages fail their checksum", async (context) => {
    const scene = await RepositoryScene.start(context);
    await scene.snapshot(1);
    await scene.log(smallLogName(5, 1), [
      changeOf("ORDERS", 5, { segments: [{ ...scene.segment(1), name: "wrong" }] }),
    ]);
    assert.deepEqual(await merge(scene), []);
  });

  it("drops messages from the log only if the snapshot provably has all of them", async (context) => {
    const scene = await RepositoryScene.start(context);
    const marksAt = (sequence: number): MessageMark[] => {
      const marks: MessageMark[] = [];
      new SegmentReader().read(scene.segment(sequence).content, (batch) => {
        marks.push({ sequence, mark: hashMessage(batch, 0, scene.repository.hash) });
      });
      return marks;
    };
    const segments = await scene.pack(
      1,
      [1, 2, 3].map((sequence) => scene.segment(sequence)),
    );
    const whole = { segments, live: sequences(1, 3) };
    const entries = [
      await scene.backup("SAME", 1, whole),
      await scene.backup("LACKS_FIRST", 1, { segments, live: sequences(2, 3) }),
      await scene.backup("LACKS_MIDDLE", 1, { segments, live: sequences(1, 1).union(sequences(3, 3)) }),
      await scene.backup("OTHER_HISTORY", 1, { ...whole, segments: await scene.pack(1, [scene.segment(3, "y")]) }),
      await scene.backup("NO_SEGMENT", 1, { ...whole, segments: [] }),
      await scene.backup("OLD_MARK", 1, whole),
      entryOf("NO_RECORD", 1),
    ];
    const id = await scene.snapshot(1, entries);
    const changes = entries.flatMap(({ stream }) => [
      changeOf(stream, 5, { came: sequences(1, 1), segments: [scene.segment(1)] }),
      changeOf(stream, 5, {
        came: sequences(2, 3),
        segments: [scene.segment(2), scene.segment(3)],
        marks: marksAt(stream === "OLD_MARK" ? 2 : 3),
      }),
    ]);
    // The snapshot has only one of this change's two ranges.
    changes.push(
      changeOf("LACKS_FIRST", 5, {
        chain: "gaps",
        came: sequences(1, 1).union(sequences(3, 3)),
        segments: [scene.segment(1), scene.segment(3)],
        marks: marksAt(3),
      }),
    );
    await scene.log(smallLogName(5, 1), changes);
    assert.deepEqual(await merge(scene), ["1-1"]);
    const merged = await readLog(scene.repository, (await listLog(scene.store)).objects[0] ?? assert.fail());
    assert.deepEqual(
      merged.map((change) => [change.stream, change.segments.length, change.heldBy]),
      changes.map((change) =>
        change.stream === "SAME" ? ["SAME", 0, id] : [change.stream, change.segments.length, undefined],
      ),
    );
  });

  it("with a write-only key, needs a shared mark or a later confirmation of the same chain", async (context) => {
    const scene = await RepositoryScene.start(context);
    const mark = (sequence: number, text = "a") => ({ sequence, mark: text });
    const confirmed = { seen: seenState(0.5, 3) };
    const laterChanges: Record<string, Partial<Change<never>>> = {
      SHARED_MARK: { marks: [mark(2, "b"), mark(3)] },
      CONFIRMED: confirmed,
      OTHER_MARK: { marks: [mark(3, "b"), mark(4)] },
      EARLIER_MARK: { marks: [mark(1)] },
      OTHER_CHAIN: { ...confirmed, chain: "other" },
      RECREATED: { ...confirmed, created: hoursAgo(2) },
      TOO_EARLY: { seen: seenState(1, 3) },
      BEHIND: { seen: seenState(0.5, 2) },
    };
    const streams = Object.keys(laterChanges);
    const record = { created: hoursAgo(999), through: 3, live: sequences(1, 3), marks: [mark(1), mark(3)] };
    await scene.snapshot(1, await Array.fromAsync(streams, (stream) => scene.backup(stream, 1, record)));
    for (const [index, stream] of streams.entries())
      await scene.log(smallLogName(5, index + 1), [
        changeOf(stream, 5, { came: sequences(2, 2), segments: [scene.segment(2)], marks: [mark(2)] }),
        changeOf(stream, 5),
      ]);
    await scene.log(
      smallLogName(0.5, 9),
      streams.map((stream) => changeOf(stream, 5, { number: 2, ...laterChanges[stream] })),
    );
    Object.defineProperty(scene.repository, "readsMessages", { value: false });
    assert.deepEqual(await merge(scene), ["1-2"]);
  });
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { Following, momentOf, stateOf } from "../../../test/support/following.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { RelightError } from "../../errors.ts";
import { copySnapshots } from "../../maintenance/copy/copy-snapshots.ts";
import { marginMs } from "../../repository/log/change.ts";
import { listLog } from "../../repository/log/log-names.ts";
import { mergeLog } from "../../repository/log/merge-log.ts";
import type { Repository } from "../../repository/repository.ts";
import { forgetSnapshots } from "../../repository/retention/forget.ts";
import { pruneRepository } from "../../repository/retention/prune.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { StreamReader } from "../../source/stream-reader.ts";

describe("merging, retention and copies of the log", () => {
  it("FO-9, FO-10, FO-11: change no moment", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository, server } = story;
    await createStream(server.nc, { name: "S", subjects: ["S.>"] });
    await story.publish("S", 10);
    const bucket = await RawBucket.create(server.nc, "B");
    await using following = await Following.start(repository, server.session);
    const times: (Date | undefined)[] = [undefined];
    const write = async (rounds: number): Promise<void> => {
      for (let round = 0; round < rounds; round++) {
        await story.publish("S", 10);
        await bucket.put("k", `${times.length}`);
        times.push(new Date(await story.moment()));
        await sleep(300);
      }
      for (const name of ["S", "KV_B"]) await following.caughtUp(name);
    };
    await write(5);
    await following.snapshot();
    await write(5);
    await sleep(marginMs);
    const { snapshot } = await following.snapshot();
    await write(3);
    await following.stop();
    times.pop();
    const read = (from: Repository): Promise<unknown[]> =>
      Array.fromAsync(times, async (at) => [await momentOf(from, "S", at), await momentOf(from, "KV_B", at)]);
    const moments = await read(repository);
    for (const [index, at] of times.entries()) {
      const stream = await momentOf(repository, "S", at);
      const values = await momentOf(repository, "KV_B", at);
      const round = at ? index : 13;
      assert.deepEqual([stream.messages.length, values.messages], [10 + 10 * round, [`${round} $KV.B.k ${round}`]]);
      assert.deepEqual([...stream.warnings, ...values.warnings], []);
    }
    const target = await story.init(new DiskStore(server.path("copy")));
    await copySnapshots(repository, target, { tool: "test" });
    assert.deepEqual(await read(target), moments);

    const slowRepository = await story.open();
    const slow = await StreamReader.open(slowRepository, await stateOf(slowRepository, "S", times[4]));
    // The merge is killed before each of its writes in turn.
    for (let allowed = 0; (await listLog(story.store)).covered.length > 0 || allowed < 2; allowed++) {
      let left = allowed;
      const dying = watchedStore(story.store, async ({ kind }, work) => {
        if (["put", "delete"].includes(kind) && left-- <= 0) throw new RelightError("STORE_FAILED", "killed");
        return await work();
      });
      await mergeLog(repository.through(dying), snapshot, { keepMs: 0 }).catch(({ message }) =>
        assert.equal(message, "killed"),
      );
      assert.deepEqual(await read(await story.open()), moments);
    }
    const merged = (await listLog(story.store)).objects.filter(({ isMerged }) => isMerged);
    assert.equal(merged.length, 1);
    const changes = await repository.log.changesIn(merged[0] ?? assert.fail());
    assert.deepEqual(new Set(changes.flatMap(({ stream, segments }) => segments.map(() => stream))), new Set(["KV_B"]));
    const sequences: number[] = [];
    for await (const _ of slow.read(({ rows, count }) => sequences.push(...rows.sequence.subarray(0, count))));
    assert.deepEqual(
      sequences,
      Array.from({ length: 50 }, (_, index) => index + 1),
    );

    await story.forgetAll();
    assert.deepEqual(await read(await story.open()), moments);
    for (let turn = 0; turn < 2; turn++) await copySnapshots(repository, target, { tool: "test" });
    assert.deepEqual(await read(target), moments);
    assert.equal((await target.store.list("logs/")).length, (await story.store.list("logs/")).length);
    for (const one of [repository, target]) assert.deepEqual((await verifyRepository(one, { share: 1 })).damages, []);

    const expire = async (): Promise<void> => {
      await forgetSnapshots(repository, { last: 1, momentsMs: 0 });
      for (let step = 0; step < 2; step++) await pruneRepository(repository, { graceMs: 0 });
    };
    await expire();
    assert.deepEqual(
      (await listLog(story.store)).objects.filter(({ isMerged }) => isMerged),
      [],
    );
    times.length = 1;
    assert.deepEqual(await read(await story.open()), moments.slice(0, 1));
    await sleep(marginMs);
    await story.backUp();
    await expire();
    assert.deepEqual([await story.store.list("logs/"), (await repository.snapshots()).length], [[], 1]);
    assert.deepEqual(await read(await story.open()), moments.slice(0, 1));
  });
});

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it, type TestContext } from "node:test";
import { type LockedBucket, lockedBuckets } from "../../../test/support/locked-days.ts";
import { entryOf } from "../../../test/support/plain-catalogue.ts";
import { changeOf, RepositoryScene, smallLogName } from "../../../test/support/repository-scene.ts";
import { dayMs } from "../../time/duration.ts";
import { listLog } from "../log/log-names.ts";
import { readLog, sealLog } from "../log/log-object.ts";
import { Repository } from "../repository.ts";
import { forgetBackups } from "./forget.ts";
import { pruneRepository } from "./prune.ts";

const lockedDays = 3;
const days = 9;
/** Everything in the bucket but the object under test is smaller than one segment. */
const segmentBytes = 20_000;

async function sceneIn(context: TestContext, bucket: LockedBucket): Promise<RepositoryScene> {
  const scene = await RepositoryScene.start(context);
  scene.repository = await scene.at(10, () => Repository.init(bucket.open(), undefined));
  return scene;
}

const segmentIn = (scene: RepositoryScene) => scene.segment(1, randomBytes(2 * segmentBytes).toString("base64"));
const largeVersions = (bucket: LockedBucket): readonly number[] =>
  bucket.expire().filter((bytes) => bytes > segmentBytes);

for (const name of ["S3 with Object Lock", "Azure with version-level immutability"] as const) {
  describe(`deleted objects that stay as versions in ${name}`, () => {
    it("RT-16: a pack that loses a piece every day has at most one extra copy, and still shrinks", async (context) => {
      await using bucket = await lockedBuckets[name](lockedDays);
      const scene = await sceneIn(context, bucket);
      const contents = Array.from({ length: days + 1 }, () => segmentIn(scene));
      const segments = await scene.pack(9, contents);
      await scene.repository.enablePerStreamRetention();
      const sizes: (readonly number[])[] = [];
      let waits = 0;
      for (let day = 0; day < days; day++) {
        const age = -24 * day;
        await scene.snapshot(age, [await scene.backup("A", age, { segments: segments.slice(day + 1) })]);
        const repository = scene.repository.through(bucket.open());
        await forgetBackups(repository, { last: 1 });
        waits += (await pruneRepository(repository)).trimmed?.locked.packs ?? 0;
        sizes.push(largeVersions(bucket));
        scene.advance(dayMs);
      }
      const totals = sizes.map((versions) => versions.reduce((sum, bytes) => sum + bytes));
      context.diagnostic(`at most ${Math.max(...totals)} bytes for a pack of ${sizes[0]?.[0]}`);
      assert.equal(Math.max(...sizes.map(({ length }) => length)), 2);
      assert.ok(Number(totals.at(-1)) < 0.7 * Number(totals[0]), `bytes by day: ${totals}`);
      assert.ok(waits > 0);
      await scene.repository.through(bucket.open()).readPiece(segments.at(-1) ?? assert.fail());
    });

    it("RT-63: a log object whose streams expire on successive days has at most one extra copy", async (context) => {
      await using bucket = await lockedBuckets[name](lockedDays);
      const scene = await sceneIn(context, bucket);
      const streams = ["A", "B", "C", "KEPT"];
      const entries = streams.map((stream) => entryOf(stream, 1));
      await scene.snapshot(1, entries);
      const changes = streams.map((stream) => changeOf(stream, 6, { segments: [segmentIn(scene)] }));
      const { store, keyRing } = scene.repository;
      await store.put(smallLogName(5, 1), await sealLog(keyRing, smallLogName(5, 1), changes));
      const perStream = streams
        .slice(0, -1)
        .map((stream, day) => ({ match: `APP/${stream}`, last: 9, momentsMs: day * dayMs }));
      const reasons = new Set<string>();
      for (let day = 0; day < 5; day++) {
        const policy = { last: 9, momentsMs: 99 * dayMs, perStream };
        const { log } = await forgetBackups(scene.repository.through(bucket.open()), policy);
        for (const { reason } of log.left) reasons.add(reason);
        assert.ok(largeVersions(bucket).length <= 2, `day ${day}`);
        scene.advance(dayMs);
      }
      assert.deepEqual([...reasons], ["old version"]);
      const [object = assert.fail()] = (await listLog(bucket.open())).objects;
      const remaining = (await readLog(scene.repository, object)).map(({ stream }) => stream);
      assert.deepEqual(remaining, ["KEPT"]);
    });
  });
}

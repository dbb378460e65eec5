import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { RepositoryScene } from "../../test/support/repository-scene.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { s3Error, UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { thinOut } from "../agent/maintenance-jobs.ts";
import { Repository } from "../repository/repository.ts";
import { pruneRepository } from "../repository/retention/prune.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";
import { s3Store } from "../repository/store/s3/s3-store.ts";
import { dayMs } from "../time/duration.ts";

const quotaExceeded = s3Error(400, "XMinioAdminBucketQuotaExceeded", "", "Bucket quota exceeded");

/**
 * A locked bucket that refuses the objects below `refused`. One unused pack and one replaced pack are due. Retention still
 * has to write an expiry note, a prune note and a generation.
 */
async function fillBucket(context: TestContext, s3: UnrulyS3, refused: string) {
  Object.assign(s3.amazon, { lockedDays: 30, pageSize: 1_000 });
  const open = () => s3Store(`s3://${s3.bucket}`, { endpoint: s3.endpoint });
  const scene = await RepositoryScene.start(context);
  scene.repository = await scene.at(10, () => Repository.init(open(), undefined));
  const firstOfNewPack = async (): Promise<Segment> =>
    (await scene.pack(9, [scene.segment(1), scene.segment(2)]))[0] ?? assert.fail();
  const [unused, replaced] = [await firstOfNewPack(), await firstOfNewPack()];
  const backUp = (stream: string, age: number, segments: readonly Segment[] = []) =>
    scene.backup(stream, age, { segments });
  const forgotten = await scene.snapshot(7, [await backUp("A", 7)]);
  await scene.snapshot(6, [await backUp("A", 6), await backUp("B", 6, [replaced])]);
  await scene.repository.enablePerStreamRetention();
  await pruneRepository(scene.repository);
  await firstOfNewPack();
  await scene.snapshot(5, [await backUp("A", 5, [await firstOfNewPack()]), await backUp("B", 5)]);
  context.mock.timers.reset();
  s3.fault = ({ query, key }) =>
    query.get("x-id") === "PutObject" && key.startsWith(refused) ? quotaExceeded : undefined;
  return {
    repository: scene.repository.through(open()),
    assertPruned({ hasForgotten }: { readonly hasForgotten: boolean }): void {
      const names = [`packs/${unused.pack}`, `packs/${replaced.pack}`, `snapshots/${forgotten}`];
      assert.deepEqual(
        names.map((name) => s3.objects.has(name)),
        [false, false, !hasForgotten],
      );
      assert.ok(Number(s3.objects.get("config")?.lockedUntil) > Date.now() + 29 * dayMs, "the locks were not renewed");
    },
  };
}

const run = (s3: UnrulyS3, words: string) =>
  inTemporaryDirectory((home) =>
    runRelight(home, [...words.split(" "), "-r", `s3://${s3.bucket}`, "--s3-endpoint", s3.endpoint]),
  );

describe("RT-80: a full bucket gets its deletions and its locks, and the failure is reported", () => {
  it("by prune, if only a repack does not fit", async (context) => {
    await using s3 = await UnrulyS3.start();
    const { assertPruned } = await fillBucket(context, s3, "packs/");
    const pruned = await run(s3, "prune --json");
    assert.equal(pruned.code, 14, pruned.stdout + pruned.stderr);
    assert.match(JSON.stringify(summaryOf(pruned).error), /storage quota exceeded/);
    assertPruned({ hasForgotten: false });
  });

  it("by forget --prune, if no object fits", async (context) => {
    await using s3 = await UnrulyS3.start();
    const { assertPruned } = await fillBucket(context, s3, "");
    const { code, stdout, stderr } = await run(s3, "forget --stream A --keep-last 1 --prune");
    assert.equal(code, 14, stdout + stderr);
    assert.match(stderr, /storage quota exceeded/);
    assert.match(stdout, /Deleted: 1 pack.*Locks renewed/s);
    assertPruned({ hasForgotten: true });
  });

  it("by the agent, if no note fits", async (context) => {
    await using s3 = await UnrulyS3.start();
    const { repository, assertPruned } = await fillBucket(context, s3, "snapshots/");
    const policy = { last: 1, perStream: [{ match: "APP/B", last: 2 }] };
    await assert.rejects(thinOut(repository, { policy }, new AbortController().signal), /storage quota exceeded/);
    assertPruned({ hasForgotten: true });
  });
});

it("RT-80: the time of a full bucket is never ahead of this host's", async () => {
  await using s3 = await UnrulyS3.start();
  const date = new Date(Date.now() + 99 * dayMs).toUTCString();
  const listing = { status: 200, headers: { date }, body: "<ListBucketResult></ListBucketResult>" };
  s3.fault = ({ method }) => (method === "PUT" ? quotaExceeded : listing);
  assert.ok(Number(await s3Store(`s3://${s3.bucket}`, { endpoint: s3.endpoint }).now()) < Date.now() + dayMs);
});

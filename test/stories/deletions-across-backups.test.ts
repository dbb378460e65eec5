import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AgentProcess } from "../support/agent-process.ts";
import { RawBucket, RawObjectStore } from "../support/bucket-clients.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { runRelight, startRelight } from "../support/relight-process.ts";
import { testedCases, widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

const names = (first: number, last: number): string[] =>
  Array.from({ length: last - first + 1 }, (_, index) => `u${first + index}`);

type Variant = "del" | "purge" | "history" | "objects";

describe("KY-11: a backup runs during a mass deletion, and the application adds keys", () => {
  let stage: UndoStage;
  before(async () => {
    stage = await UndoStage.start({ version: "2.15" });
  });
  after(() => stage[Symbol.asyncDispose]());

  /** Creates a bucket with the keys u1 to u100, and backs it up. */
  async function createBucket(name: string, variant: Variant = "del") {
    const client =
      variant === "objects"
        ? await RawObjectStore.create(stage.nc, name)
        : await RawBucket.create(stage.nc, name, { max_msgs_per_subject: variant === "history" ? 5 : 1 });
    const { stream } = client;
    const bucket = {
      stream,
      async put(first: number, last: number, value = "value"): Promise<void> {
        await Promise.all(names(first, last).map((key) => client.put(key, value)));
      },
      async delete(first: number, last: number): Promise<void> {
        const remove = (key: string) =>
          variant === "purge" && client instanceof RawBucket ? client.purge(key) : client.delete(key);
        await Promise.all(names(first, last).map(remove));
      },
      async compact(first: number, last: number): Promise<void> {
        for (const key of names(first, last))
          await jsRequest(stage.nc, `STREAM.PURGE.${stream}`, { filter: `$KV.${name}.${key}` });
      },
      values: (): Promise<Record<string, string>> =>
        client instanceof RawBucket ? client.values() : client.contents(),
      async missing(): Promise<string[]> {
        const values = await bucket.values();
        return names(1, 100).filter((key) => !(key in values));
      },
      isLossOpen: async (): Promise<boolean> => (await stage.run("backup", name, "--fail-until-released")).code !== 0,
    };
    await bucket.put(1, 100);
    await stage.expect(0, "backup", stream);
    return bucket;
  }

  for (const variant of testedCases<Variant>(["del"], "purge", "history", "objects")) {
    it(`restores the end of the deletion too (${variant})`, async () => {
      const bucket = await createBucket(variant, variant);
      await bucket.delete(1, 50);
      await bucket.put(80, 80, "newer");
      await stage.expect(16, "backup", variant);
      await bucket.delete(51, 80);
      await bucket.put(101, 130);
      await stage.expect(0, "backup", variant);
      assert.match(
        await stage.expect(0, "undo", variant, "--yes"),
        /after the data loss was detected\. The plan also restores 30 \w+/,
      );
      const expected = Object.fromEntries(names(1, 130).map((key) => [key, "value"]));
      assert.deepEqual(await bucket.values(), { ...expected, u80: "newer" });
      assert.equal(await bucket.isLossOpen(), false);
    });
  }

  it("keeps the loss open for a few keys deleted after a pause, until the operator selects them", async () => {
    const bucket = await createBucket("few");
    await bucket.delete(1, 50);
    await stage.expect(16, "backup", "few");
    await sleep(200);
    await bucket.delete(51, 53);
    assert.match(
      await stage.expect(3, "undo", "few", "--yes"),
      /will report data loss until .*\n +relight undo KV_few --key '>'/,
    );
    assert.match(await stage.expect(3, "undo", "few", "--yes"), /relight undo KV_few --key '>'/);
    assert.deepEqual([await bucket.missing(), await bucket.isLossOpen()], [names(51, 53), true]);
    await stage.expect(0, "undo", "few", "--key", ">", "--yes");
    assert.deepEqual([await bucket.missing(), await bucket.isLossOpen()], [[], false]);
  });

  for (const isReported of [true, false]) {
    it(
      `finds a start that new keys concealed, ${isReported ? "after" : "before"} the alarm`,
      isReported ? widens : {},
      async () => {
        const name = `start${isReported}`;
        const bucket = await createBucket(name);
        for (const first of [1, 9]) {
          await bucket.delete(first, first + 7);
          await bucket.put(100 + first, 107 + first);
          await stage.expect(0, "backup", name);
        }
        await sleep(200);
        await bucket.delete(17, 80);
        if (isReported) await stage.expect(16, "backup", name);
        await stage.expect(3, "undo", name, "--yes");
        assert.deepEqual([await bucket.missing(), await bucket.isLossOpen()], [names(1, 16), true]);
        await stage.expect(0, "undo", name, "--key", ">", "--yes");
        assert.deepEqual([await bucket.missing(), await bucket.isLossOpen()], [[], false]);
      },
    );
  }

  for (const compactedTo of [50, 80]) {
    it(`restores the keys after ${compactedTo} markers were compacted`, widens, async () => {
      const name = `compacted${compactedTo}`;
      const bucket = await createBucket(name);
      await bucket.delete(1, 50);
      await stage.expect(16, "backup", name);
      await bucket.delete(51, 80);
      await bucket.put(101, 130);
      await stage.expect(0, "backup", name);
      await bucket.compact(1, compactedTo);
      await stage.expect(0, "undo", name, "--yes");
      assert.deepEqual([await bucket.missing(), await bucket.isLossOpen()], [[], false]);
    });
  }

  it("keeps the loss open if the markers of its start were compacted before the alarm", async () => {
    const bucket = await createBucket("early");
    await bucket.delete(1, 50);
    await bucket.compact(1, 50);
    await stage.expect(16, "backup", "early");
    await bucket.delete(51, 80);
    await bucket.put(101, 130);
    await stage.expect(0, "backup", "early");
    await stage.expect(3, "undo", "early", "--yes");
    assert.deepEqual([await bucket.missing(), await bucket.isLossOpen()], [names(51, 80), true]);
    await stage.expect(0, "undo", "early", "--key", ">", "--yes");
    assert.deepEqual([await bucket.missing(), await bucket.isLossOpen()], [[], false]);
  });

  it("restores the end of the deletion in a followed bucket", widens, async () => {
    const bucket = await createBucket("followed");
    const home = stage.path("");
    await bucket.delete(1, 50);
    await stage.expect(16, "backup", "followed");
    const settings = [`server: ${stage.url}`, `repository: ${stage.path("repository")}`, "rpo: 5s", "drill: false"];
    await using agent = new AgentProcess(home, stage.path("agent.yaml"), [...settings, "listen: 127.0.0.1:0"]);
    await agent.says("following");
    await bucket.delete(51, 80);
    await bucket.put(101, 130);
    const read = () => runRelight(home, ["cat", "latest", "followed", "u130", ...stage.repository]);
    await eventually(async () => assert.equal((await read()).code, 0), 500);
    await stage.expect(0, "undo", "followed", "--yes");
    assert.deepEqual(await bucket.missing(), []);
  });

  /** Deletes 105 keys and writes 5 while only a continuous backup runs, and then deletes the bucket. */
  async function wipeAndDelete(name: string, bucket: Awaited<ReturnType<typeof createBucket>>): Promise<void> {
    const home = stage.path("");
    const follower = startRelight(home, ["backup", name, "--follow", "--server", stage.url, ...stage.repository]);
    const awaitStored = (key: string) =>
      eventually(
        async () => assert.equal((await runRelight(home, ["cat", "latest", name, key, ...stage.repository])).code, 0),
        200,
      );
    try {
      await bucket.put(101, 105);
      await awaitStored("u105");
      await bucket.delete(1, 105);
      await bucket.put(106, 110);
      await awaitStored("u110");
    } finally {
      follower.child.kill("SIGKILL");
      await follower.ended;
    }
    await jsRequest(stage.nc, `STREAM.DELETE.${bucket.stream}`);
  }

  const lostBuckets = testedCases<[Variant, "deleted" | "recreated"]>(
    [
      ["del", "deleted"],
      ["objects", "recreated"],
    ],
    ["del", "recreated"],
    ["objects", "deleted"],
  );
  for (const [variant, fate] of lostBuckets) {
    it(`reports a deletion that only a continuous backup has stored before the bucket was ${fate} (${variant})`, async () => {
      const name = `${variant}-${fate}`;
      const bucket = await createBucket(name, variant);
      const { config } = await jsRequest<{ config: object }>(stage.nc, `STREAM.INFO.${bucket.stream}`);
      await wipeAndDelete(name, bucket);
      if (fate === "recreated") await jsRequest(stage.nc, `STREAM.CREATE.${bucket.stream}`, config);
      await stage.expect(16, "backup", "--allow-empty");
      // If the follower has taken a snapshot during the deletion, the backup does not report that loss again.
      const status = await runRelight(stage.path(""), ["status", "--json", ...stage.repository]);
      // If that snapshot has the markers of objects but not the purge of their chunks, the alarm names the purge.
      const orPurge = variant === "objects" ? "|the stream lost \\d+ of \\d+ messages" : "";
      assert.match(status.stdout, new RegExp(`${name}: (?:(?:9[5-9]|100) of 10[0-5] \\w+ were deleted${orPurge})`));
      assert.equal(await bucket.isLossOpen(), true);

      // One undo takes back the whole incident of a live bucket. A missing one is created first.
      if (fate === "deleted")
        assert.match(await stage.expect(3, "undo", name, "--yes"), /105 \w+ are only in the backup/);
      await stage.expect(0, "undo", name, "--yes");
      assert.deepEqual(
        [Object.keys(await bucket.values()).sort(), await bucket.isLossOpen()],
        [names(1, 110).sort(), false],
      );
    });
  }

  it("does not report such a deletion once a backup from before it was restored", async () => {
    const bucket = await createBucket("restored-before");
    const before = new Date().toISOString();
    await wipeAndDelete("restored-before", bucket);
    await stage.expect(0, "restore", before, "restored-before");
    await stage.expect(0, "backup", "--allow-empty");
    assert.deepEqual([Object.keys(await bucket.values()).length, await bucket.isLossOpen()], [100, false]);
  });

  it("ignores locks that come and go afterwards", widens, async () => {
    const bucket = await createBucket("locks", "history");
    await bucket.delete(1, 50);
    await stage.expect(16, "backup", "locks");
    await bucket.put(101, 130);
    await bucket.delete(101, 130);
    await stage.expect(0, "backup", "locks");
    await stage.expect(0, "undo", "locks", "--yes");
    assert.deepEqual([Object.keys(await bucket.values()).length, await bucket.isLossOpen()], [100, false]);
  });
});

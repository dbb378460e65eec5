import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { sameMomentMs } from "../../src/jetstream/server-times.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { RawBucket, RawObjectStore } from "../support/bucket-clients.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { runRelight } from "../support/relight-process.ts";
import { SharedRepository, withConnection } from "../support/sites.ts";
import { createConsumer, createStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

const names = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const valuesOf = (keys: readonly string[]): Record<string, string> =>
  Object.fromEntries(keys.map((key) => [key, `of ${key}`]));

describe("KY-08: a clean-up script deletes the keys of a bucket", () => {
  let stage: UndoStage;
  before(async () => {
    stage = await UndoStage.start({ version: "2.15" });
  });
  after(() => stage[Symbol.asyncDispose]());

  it("is listed and undone before any backup has seen it, with the latest values of the history", async () => {
    const bucket = await RawBucket.create(stage.nc, "conf", { max_msgs_per_subject: 5 });
    const keys = names("k", 20);
    await bucket.putAll({ ...valuesOf(keys), retired: "long ago" });
    await bucket.delete("retired");
    await stage.expect(0, "backup", "conf");
    await bucket.put("k0", "after the backup");
    for (const key of keys) await bucket.delete(key);
    await bucket.put("k1", "after the accident");
    assert.match(await stage.expect(0, "undo"), /KV_conf had 19 keys deleted after the backup/);
    await stage.expect(0, "undo", "conf", "--yes");
    assert.deepEqual(await bucket.values(), { ...valuesOf(keys), k0: "after the backup", k1: "after the accident" });
    assert.doesNotMatch(await stage.expect(0, "undo"), /KV_conf/);
    await stage.expect(0, "backup", "conf");
  });

  it("is a loss for the next backup, and a merge takes back only those deletions", async () => {
    const bucket = await RawBucket.create(stage.nc, "users");
    const store = await RawObjectStore.create(stage.nc, "docs");
    const keys = names("k", 20);
    await bucket.putAll({ ...valuesOf(keys), later: "stays for now" });
    for (const key of keys) await store.put(key, `of ${key}`);
    await stage.expect(0, "backup", "users", "docs");
    const deletionBegan = performance.now();
    for (const key of keys) await Promise.all([bucket.purge(key), store.delete(key)]);
    const deletionMs = performance.now() - deletionBegan;
    const said = await stage.expect(16, "backup", "users", "docs");
    assert.match(said, /20 of 21 keys were deleted/);
    assert.match(said, /20 of 20 objects were deleted/);
    // A deletion that keeps the script's pace belongs to the accident, and a busy machine makes that pace slow.
    await sleep(deletionMs);
    await bucket.delete("later");
    // Depending on that pace, the key is skipped as doubtful, which leaves the loss open.
    const merged = await stage.run("restore", "latest", "users", "docs", "--if-exists", "merge", "--yes");
    assert.equal(merged.code, merged.said.includes("possibly deleted on purpose") ? 3 : 0, merged.said);
    assert.deepEqual([await bucket.values(), await store.contents()], [valuesOf(keys), valuesOf(keys)]);
    await stage.expect(0, "backup", "users", "docs");
  });

  it("stays a loss after the merge of a bucket that was deleted since, which restores the markers", async () => {
    const bucket = await RawBucket.create(stage.nc, "wiped", { max_msgs_per_subject: 5 });
    const keys = names("k", 20);
    await bucket.putAll(valuesOf(keys));
    await stage.expect(0, "backup", "wiped");
    for (const key of keys) await bucket.delete(key);
    await bucket.put("later", "stays");
    await stage.expect(16, "backup", "wiped");
    await jsRequest(stage.nc, "STREAM.DELETE.KV_wiped");

    const merged = await stage.expect(3, "restore", "latest", "wiped", "--if-exists", "merge", "--yes");
    assert.match(merged, /Repeat the merge/);
    assert.match(merged, /20 keys are only in the backup .*\n +relight undo KV_wiped/);
    await stage.expect(0, "backup", "wiped");
    await stage.expect(0, "undo", "wiped", "--yes");
    assert.deepEqual(await bucket.values(), { ...valuesOf(keys), later: "stays" });
  });

  for (const isRefilled of [false, true]) {
    it(`KY-17: is not all that a recreated bucket lacks if a consumer went with it (refilled: ${isRefilled})`, async () => {
      const name = `indexed-${isRefilled}`;
      await (await RawBucket.create(stage.nc, name)).put("key", "1");
      await createConsumer(stage.nc, `KV_${name}`, { durable_name: "indexer", ack_policy: "explicit" });
      await stage.expect(0, "backup", name);
      await sleep(sameMomentMs);
      await jsRequest(stage.nc, `STREAM.DELETE.KV_${name}`);
      const bucket = await RawBucket.create(stage.nc, name);
      if (isRefilled) await bucket.put("key", "1");
      const output = await stage.expect(3, "undo", name, "--yes");
      assert.match(output, /^Not restored \(still in a backup\):\n.*consumer "indexer"/m);
      assert.deepEqual(await bucket.values(), { key: "1" });
    });
  }

  it("is a loss if it strikes between the bucket's restore and the next backup", async () => {
    const bucket = await RawBucket.create(stage.nc, "again");
    const keys = names("k", 20);
    await bucket.putAll(valuesOf(keys));
    await stage.expect(0, "backup", "again");
    await jsRequest(stage.nc, "STREAM.DELETE.KV_again");
    await stage.expect(0, "undo", "again", "--yes");
    for (const key of keys) await bucket.delete(key);

    assert.match(await stage.expect(0, "undo"), /KV_again had 20 keys deleted/);
    assert.match(await stage.expect(16, "backup", "again"), /20 of 20 keys were deleted/);
    await stage.expect(0, "undo", "again", "--yes");
    assert.deepEqual(await bucket.values(), valuesOf(keys));
    await stage.expect(0, "backup", "again");
  });

  it("is no loss where keys come and go, until far more go than usual", widens, async () => {
    const bucket = await RawBucket.create(stage.nc, "sessions");
    await bucket.putAll(valuesOf(names("user", 100)));
    await stage.expect(0, "backup", "sessions");
    let open: string[] = [];
    for (const round of ["a", "b", "c"]) {
      const brief = names(`brief-${round}`, 12);
      const next = names(round, 30);
      await bucket.putAll(valuesOf([...brief, ...next]));
      for (const key of [...brief, ...open]) await bucket.delete(key);
      open = next;
      assert.doesNotMatch(await stage.expect(0, "undo"), /sessions/);
      await stage.expect(0, "backup", "sessions");
    }
    for (const key of names("user", 100)) await bucket.delete(key);
    assert.match(await stage.expect(16, "backup", "sessions"), /100 of 130 keys were deleted/);
  });

  for (const isLastStepSeen of [true, false]) {
    it(
      `is one loss over several backups, which one undo takes back ${isLastStepSeen ? "after" : "before"} the last`,
      widens,
      async () => {
        const name = `steps${isLastStepSeen}`;
        const bucket = await RawBucket.create(stage.nc, name);
        const keys = names("k", 100);
        await bucket.putAll(valuesOf(keys));
        await stage.expect(0, "backup", name);
        for (const [from, to, code] of [
          [0, 15, 0],
          [15, 30, 0],
          [30, 60, 16],
          [60, 100, 0],
        ] as const) {
          if (from === 15) await bucket.putAll(valuesOf(["meanwhile"]));
          if (from === 30) await bucket.delete("meanwhile");
          for (const key of keys.slice(from, to)) await bucket.delete(key);
          if (to < 100 || isLastStepSeen) await stage.expect(code, "backup", name);
        }
        await stage.expect(0, "undo", name, "--yes");
        assert.deepEqual(await bucket.values(), valuesOf([...keys, "meanwhile"]));
        assert.doesNotMatch(await stage.expect(0, "backup", name, "--fail-until-released"), /LOSS/);
      },
    );
  }

  it("is a new loss if it goes on after a release", widens, async () => {
    const bucket = await RawBucket.create(stage.nc, "twice");
    const keys = names("k", 100);
    await bucket.putAll(valuesOf(keys));
    await stage.expect(0, "backup", "twice");
    for (const some of [keys.slice(0, 25), keys.slice(25)]) {
      await stage.run("release", bucket.stream);
      for (const key of some) await bucket.delete(key);
      await stage.expect(16, "backup", "twice");
    }
    await stage.expect(0, "undo", "twice", "--yes");
    assert.deepEqual(await bucket.values(), valuesOf(keys.slice(25)));
  });

  it("brings back keys and objects that only a follower has", widens, async () => {
    await using own = await UndoStage.start({ version: "2.15" });
    const bucket = await RawBucket.create(own.nc, "users");
    const keys = names("k", 130);
    await bucket.putAll(valuesOf(keys.slice(0, 100)));
    const stores = [await RawObjectStore.create(own.nc, "docs"), await RawObjectStore.create(own.nc, "files")] as const;
    const objects = names("o", 13);
    for (const store of stores) for (const name of objects.slice(1)) await store.put(name, "old");
    const settings = [`server: ${own.url}`, `repository: ${own.path("repository")}`, "rpo: 5s", "drill: false"];
    await using agent = new AgentProcess(own.path(""), own.path("agent.yaml"), [...settings, "listen: 127.0.0.1:0"]);
    await agent.says("following");
    const hasFollowed = (stream: string, text: RegExp): Promise<void> =>
      eventually(
        async () =>
          assert.match((await runRelight(own.path(""), ["export", "latest", stream, ...own.repository])).stdout, text),
        500,
      );
    for (const lock of names("lock", 20)) await bucket.delete(lock);
    await bucket.putAll(valuesOf(keys.slice(100)));
    for (const store of stores) for (const name of ["o1", "o0"]) await store.put(name, `${name}!`);
    const contents = await stores[0].contents();
    await hasFollowed("KV_users", /k129/);
    for (const { stream } of stores) await hasFollowed(stream, /M\.bzA=/);
    await sleep(5);
    for (const key of keys.slice(0, -1)) await bucket.delete(key);
    // This value is written after the deletion has begun.
    await bucket.put("k129", "last");
    await hasFollowed("KV_users", /k129.*(last|bGFzdA==)/);
    await bucket.delete("k129");
    for (const store of stores) for (const name of objects) await store.delete(name);
    await hasFollowed("KV_users", /k129.*DEL/);
    await own.expect(0, "undo", "users", "--yes");
    assert.deepEqual(await bucket.values(), { ...valuesOf(keys), k129: "last" });
    await own.expect(0, "undo", "docs", "--yes");
    // The other store is undone after a backup has seen its deletions. That may be the agent's.
    await runRelight(own.path(""), ["backup", "files", ...own.repository, "--server", own.url]);
    await own.expect(0, "undo", "files", "--yes");
    for (const store of stores) assert.deepEqual(await store.contents(), contents, store.stream);
  });

  it("commands take the name of a bucket where it means one stream", async () => {
    await (await RawBucket.create(stage.nc, "named")).put("a", "1");
    assert.match(await stage.expect(0, "stream", "info", "named"), /KV_named/);
    await stage.expect(0, "stream", "backup", "named", stage.path("named"));
    await stage.expect(0, "backup", "named");
    assert.match(await stage.expect(0, "find", "named", "--subject", ">"), /\$KV.named.a/);
    assert.match(await stage.expect(0, "restore", "latest", "named", "--as", "named2"), /plain stream.*--as KV_named2/);
    await RawObjectStore.create(stage.nc, "named");
    await stage.expect(0, "backup", "OBJ_named");
    assert.match(await stage.expect(1, "undo", "named"), /stream named not found/);
  });
});

it(
  "an undo of a bucket that went back brings its later writes and deletions, and keeps the newest",
  widens,
  async () => {
    await using shared = await SharedRepository.start();
    const place = await shared.place("one");
    const old = join(shared.directory, "old-disk");
    const put = (values: Readonly<Record<string, string | undefined>>): Promise<void> =>
      withConnection(place.url, async (nc) => {
        const config = { name: "KV_conf", subjects: ["$KV.conf.>"], max_msgs_per_subject: 1, allow_rollup_hdrs: true };
        await createStream(nc, config);
        const bucket = new RawBucket(nc, config.name);
        for (const [key, value] of Object.entries(values)) await (value ? bucket.put(key, value) : bucket.delete(key));
      });
    await put({ price: "old", token: "valid", owner: "old" });
    await place.restart({}, () => cp(place.disk, old, { recursive: true }));
    await put({ price: "new", token: undefined, owner: "lost", added: "x" });
    await shared.backUp(place);
    await place.restart({ emptyDisk: true }, () => cp(old, place.disk, { recursive: true }));
    await put({ owner: "newest" });
    await shared.ends(16, place, "backup");
    await shared.ends(0, place, "undo conf --yes");
    const values = await withConnection(place.url, (nc) => new RawBucket(nc, "KV_conf").values());
    assert.deepEqual(values, { price: "new", owner: "newest", added: "x" });
  },
);

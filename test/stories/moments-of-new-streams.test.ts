import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { sameMomentMs } from "../../src/jetstream/server-times.ts";
import { type ScratchDirectory, scratchDirectory } from "../../src/system/files/scratch-directory.ts";
import { RawBucket } from "../support/bucket-clients.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { createStream, purgeStream } from "../support/stream-setup.ts";
import { testedCases, widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

describe("a moment", () => {
  let stage: UndoStage;
  let safety: ScratchDirectory;
  before(async () => {
    safety = await scratchDirectory();
    stage = await UndoStage.start({ version: "2.15" });
  });
  after(() => Promise.all([stage, safety].map((one) => one[Symbol.asyncDispose]())));

  /** Without a directory, the safety backup would go into the checkout. */
  const replacing = (): string[] => ["--if-exists", "replace", "--yes", "--safety-dir", safety.path];

  async function moment(): Promise<string> {
    await sleep(20);
    const time = new Date().toISOString();
    await sleep(20);
    return time;
  }

  for (const isBackedUp of testedCases([true], false)) {
    it(`RP-41: after a KV bucket was created again has none of the old keys; backed up since: ${isBackedUp}`, async () => {
      const name = `again_${isBackedUp}`;
      const stream = `KV_${name}`;
      await (await RawBucket.create(stage.nc, name, { max_msgs_per_subject: 5 })).putAll({ old: "1", both: "old" });
      await stage.expect(0, "backup", stream);
      const early = await moment();
      await jsRequest(stage.nc, `STREAM.DELETE.${stream}`);
      const bucket = await RawBucket.create(stage.nc, name, { max_msgs_per_subject: 5 });
      await bucket.putAll({ fresh: "1", both: "new" });
      const late = await moment();
      await bucket.put("both", "bad");
      if (isBackedUp) {
        await stage.expect(16, "backup", stream);
        assert.match(
          await stage.expect(0, "cat", late, stream, "both"),
          /^(?=.*new)(?=.*after the stream was recreated)/s,
        );
        assert.match(
          await stage.expect(0, "cat", early, stream, "old"),
          /history was interrupted after the backup from/,
        );
      }
      const result = await stage.expect(0, "undo", name, "--at", late, "--yes");
      assert.match(result, /1 key is only in the backup/);
      assert.deepEqual(await bucket.values(), { fresh: "1", both: "new" });
    });
  }

  for (const flag of testedCases(["time"], "snapshot")) {
    it(`RP-41: after a rollback to a ${flag} has none of the values that it took back`, async () => {
      const stream = `KV_back_${flag}`;
      const bucket = await RawBucket.create(stage.nc, `back_${flag}`, { max_msgs_per_subject: 1 });
      await bucket.putAll({ a: "1", b: "1" });
      const [snapshot = ""] = /\d{8}T\S+(?=:)/.exec(await stage.expect(0, "backup", stream)) ?? [];
      const first = await moment();
      await bucket.putAll({ a: "2", b: "2", c: "2" });
      await stage.expect(0, "backup", stream);
      const second = await moment();
      await stage.expect(0, "restore", flag === "time" ? first : snapshot, stream, ...replacing());
      const time = await moment();
      await bucket.put("a", "bad");
      assert.match(await stage.expect(0, "cat", time, stream, "b"), /^1/);
      assert.match(await stage.expect(0, "cat", second, stream, "b"), /^2/);
      await stage.expect(0, "undo", stream, "--at", time, "--yes");
      assert.deepEqual(await bucket.values(), { a: "1", b: "1" });
      // What a later restore brings has old times, and was not there at the moment all the same.
      await stage.expect(0, "restore", second, stream, ...replacing());
      await stage.expect(0, "undo", stream, "--at", time, "--yes");
      assert.deepEqual(await bucket.values(), { a: "1", b: "1" });
    });
  }

  it(
    "after the undo of a deletion counts no skipped revision as a write, and knows which keys were left out",
    widens,
    async () => {
      const bucket = await RawBucket.create(stage.nc, "undone");
      await bucket.putAll({ a: "1", b: "1" });
      await stage.expect(0, "backup", "KV_undone");
      await jsRequest(stage.nc, "STREAM.DELETE.KV_undone");
      await stage.expect(0, "undo", "undone", "--key", "a", "--yes");
      const time = await moment();
      await bucket.put("later", "1");
      const plan = await stage.expect(0, "undo", "undone", "--at", time, "--dry-run", "--verbose");
      assert.match(plan, /1 key will be deleted.*1 key unchanged/s);
    },
  );

  it("after a backup warns that purged keys may have been gone by then", widens, async () => {
    await (await RawBucket.create(stage.nc, "emptied")).put("key", "1");
    await stage.expect(0, "backup", "KV_emptied");
    await purgeStream(stage.nc, "KV_emptied");
    const plan = await stage.expect(0, "undo", "emptied", "--at", await moment(), "--dry-run");
    assert.match(plan, /1 value may not have existed at the specified time .*purged/);
  });

  it("after a restore in which messages have expired takes the later ones from the next backup", widens, async () => {
    const bucket = await RawBucket.create(stage.nc, "aging", { max_msgs_per_subject: 1, allow_msg_ttl: true });
    await bucket.put("key", "old");
    await bucket.put("brief", "1", { "Nats-TTL": "3s" });
    await stage.expect(0, "backup", "KV_aging");
    await eventually(async () => assert.equal(await bucket.entry("brief"), undefined));
    await jsRequest(stage.nc, "STREAM.DELETE.KV_aging");
    await stage.expect(0, "restore", "latest", "KV_aging");
    await bucket.put("key", "good");
    const time = await moment();
    await stage.expect(0, "backup", "KV_aging");
    await bucket.put("key", "bad");
    await stage.expect(0, "undo", "aging", "--at", time, "--yes");
    assert.deepEqual(await bucket.values(), { key: "good" });
  });

  it("after a restore to a time has all that this has brought", widens, async () => {
    const bucket = await RawBucket.create(stage.nc, "timed", { max_msgs_per_subject: 1 });
    await bucket.put("host", "old");
    await stage.expect(0, "backup", "KV_timed");
    await bucket.putAll({ host: "good", port: "good" });
    const first = await moment();
    await stage.expect(0, "backup", "KV_timed");
    await jsRequest(stage.nc, "STREAM.DELETE.KV_timed");
    await stage.expect(0, "restore", first, "KV_timed");
    const second = await moment();
    await bucket.putAll({ host: "bad", port: "bad" });
    await stage.expect(0, "undo", "timed", "--at", second, "--yes");
    assert.deepEqual(await bucket.values(), { host: "good", port: "good" });
  });

  it("before a replacement is exact if a backup is between them", widens, async () => {
    const bucket = await RawBucket.create(stage.nc, "replaced");
    await bucket.put("a", "1");
    const first = await moment();
    await bucket.put("b", "1");
    await stage.expect(0, "backup", "KV_replaced");
    const second = await moment();
    await stage.expect(0, "backup", "KV_replaced");
    await stage.expect(0, "restore", first, "KV_replaced", ...replacing());
    await bucket.put("junk", "1");
    assert.doesNotMatch(await stage.expect(0, "undo", "replaced", "--at", second, "--yes"), /warning/);
    assert.deepEqual(await bucket.values(), { a: "1", b: "1" });
  });

  it(
    "KY-13: in a new KV bucket whose first sequences are gone is refused until a backup has seen the bucket",
    widens,
    async () => {
      await (await RawBucket.create(stage.nc, "unclear")).put("old", "1");
      await stage.expect(0, "backup", "KV_unclear");
      await sleep(sameMomentMs);
      await jsRequest(stage.nc, "STREAM.DELETE.KV_unclear");
      const bucket = await RawBucket.create(stage.nc, "unclear", { max_msgs_per_subject: 1 });
      for (const value of ["1", "2"]) await bucket.put("fresh", value);
      const undo = ["undo", "unclear", "--yes", "--at"];
      const time = await moment();
      const refusal = await stage.expect(1, ...undo, time);
      assert.match(refusal, /1 value from before the bucket's creation.*relight backup KV_unclear/s);
      const [, earlier = ""] = /specify\s+the\s+time\s+(\S+Z)/.exec(refusal) ?? assert.fail(refusal);
      assert.match(await stage.expect(0, ...undo, earlier, "--key", "old", "--dry-run"), /1 key will be restored/);
      await stage.expect(16, "backup", "KV_unclear");
      await stage.expect(0, ...undo, time);
      assert.deepEqual(await bucket.values(), { fresh: "2" });
    },
  );

  it("of a deleted KV bucket warns of a mirror that answers its reads with later values", widens, async () => {
    const bucket = await RawBucket.create(stage.nc, "gone", { allow_direct: true });
    await createStream(stage.nc, { name: "GONE_COPY", mirror: { name: "KV_gone" }, mirror_direct: true });
    await bucket.put("key", "good");
    await stage.expect(0, "backup", "KV_gone");
    const time = await moment();
    await bucket.put("key", "bad");
    await eventually(async () => assert.equal((await stage.info("GONE_COPY")).state.last_seq, 2));
    await jsRequest(stage.nc, "STREAM.DELETE.KV_gone");
    assert.match(
      await stage.expect(0, "undo", "gone", "--at", time, "--yes"),
      /some reads of "KV_gone" will return messages newer than the backup/,
    );
  });

  for (const isDirect of [true, false]) {
    it(
      `before a purge takes later keys from a mirror only if it answers the bucket's reads: ${isDirect}`,
      widens,
      async () => {
        const name = `purged_${isDirect}`;
        const stream = `KV_${name}`;
        const copy = `COPY_${isDirect}`;
        const bucket = await RawBucket.create(stage.nc, name, { allow_direct: isDirect });
        await createStream(stage.nc, { name: copy, mirror: { name: stream }, mirror_direct: isDirect });
        await bucket.put("good", "1");
        await stage.expect(0, "backup", stream);
        const time = await moment();
        await bucket.put("bad", "x");
        await stage.expect(0, "backup", stream);
        const hasCopied = async (): Promise<void> =>
          assert.equal((await stage.info(copy)).state.last_seq, await bucket.lastSequence());
        await eventually(hasCopied);
        await purgeStream(stage.nc, stream);
        assert.match(
          await stage.expect(0, "undo", name, "--at", time, "--yes"),
          /downstream stream .* may have newer values/,
        );
        await eventually(hasCopied);
        const last = await jsRequest(stage.nc, `STREAM.MSG.GET.${copy}`, { last_by_subj: `$KV.${name}.bad` });
        assert.equal((last.message as { data?: string }).data, isDirect ? undefined : btoa("x"));
        assert.deepEqual(await bucket.values(), { good: "1" });
      },
    );
  }
});

import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { RawBucket } from "../../../../test/support/bucket-clients.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { actionsOf, bucketBackup, thisMoment } from "../../../../test/support/keys-story.ts";
import { StoryServer } from "../../../../test/support/story-server.ts";
import { createConsumer, createStream, purgeStream } from "../../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../../test/support/tested-versions.ts";
import { type ExecutedKeys, executeKeys, keysShortfall } from "./execute-keys.ts";
import { type KeysOptions, type PreparedKeys, prepareKeys } from "./prepare-keys.ts";
import type { BucketBackup } from "./read-contents.ts";

for (const version of testedVersions(["2.15"], "2.10", "2.9", "2.11", "2.12", "2.14")) {
  describe(`old values in a live bucket on ${version}`, () => {
    let story: StoryServer;
    before(async () => {
      story = await StoryServer.start(version);
    });
    after(() => story[Symbol.asyncDispose]());

    const backUp = ({ stream }: RawBucket): Promise<BucketBackup> => bucketBackup(story.session, stream);
    const prepare = ({ stream }: RawBucket, options: KeysOptions): Promise<PreparedKeys> =>
      prepareKeys(story.session.api, stream, options);
    const execute = (prepared: PreparedKeys): Promise<ExecutedKeys> => executeKeys(story.session.api, prepared);

    it("KY-01: goes back to a moment with new revisions, which a watcher sees, and writes nothing the second time", async () => {
      const kv = await RawBucket.create(story.nc, "moment", { max_msgs_per_subject: 3 });
      const then = { "db.host": "a", "db.port": "1", "db.user": "u", "db.same": "s", "db.größe": "", other: "o" };
      await kv.putAll({ ...then, "db.gone": "g" });
      await kv.delete("db.gone");
      const options = { backups: [await backUp(kv)], to: await thisMoment(), keys: ["db.*"] };
      await kv.putAll({
        "db.host": "bad",
        "db.same": "s",
        "db.größe": "bad",
        "db.new": "n",
        "db.gone": "n",
        other: "new",
      });
      await kv.delete("db.port");
      await kv.purge("db.user");
      const seen: string[] = [];
      story.nc.subscribe("watch", {
        callback: (_, message) => void seen.push(message.subject.slice(kv.prefix.length)),
      });
      const watcher = { name: "watcher", deliver_subject: "watch", deliver_policy: "new", ack_policy: "none" };
      await createConsumer(story.nc, kv.stream, watcher);

      const prepared = await prepare(kv, options);
      const actions = {
        "db.gone": "delete",
        "db.größe": "change-back",
        "db.host": "change-back",
        "db.new": "delete",
        "db.port": "bring-back",
        "db.user": "bring-back",
      };
      assert.deepEqual(actionsOf(prepared.plan), actions);
      assert.deepEqual([prepared.plan.unchanged, prepared.warnings], [1, []]);
      assert.deepEqual(await execute(prepared), { changedBack: 2, broughtBack: 2, deleted: 2, left: [], notes: [] });
      assert.deepEqual(await kv.values(), { ...then, other: "new" });
      assert.equal((await kv.subjects())[`${kv.prefix}db.new`], 2, "the history stays");
      await eventually(() => assert.deepEqual(seen.toSorted(), Object.keys(actions)));
      assert.deepEqual((await prepare(kv, options)).plan.keys, []);
    });

    it("KY-02: leaves a key alone that was written after the plan", async () => {
      const kv = await RawBucket.create(story.nc, "race");
      await kv.putAll({ a: "1", b: "1", c: "1" });
      const options = { backups: [await backUp(kv)], to: await thisMoment() };
      await kv.putAll({ a: "bad", b: "bad", d: "bad" });
      await purgeStream(story.nc, kv.stream, { filter: `${kv.prefix}c` });
      const prepared = await prepare(kv, options);
      await kv.putAll({ a: "newer", c: "newer", d: "newer" });
      const outcome = await execute(prepared);
      assert.deepEqual(await kv.values(), { a: "newer", b: "1", c: "newer", d: "newer" });
      assert.deepEqual(
        outcome.left.map(({ key, outcome }) => `${key} ${outcome}`),
        ["a changed", "c changed", "d changed"],
      );
      assert.equal(keysShortfall(prepared.plan, outcome.left)?.exitCode, 3);
    });

    it("takes a value from the live history that no backup has, and warns of those that are gone", async () => {
      const kv = await RawBucket.create(story.nc, "history", { max_msgs_per_subject: 2 });
      await kv.putAll({ a: "backed up", b: "backed up" });
      const backups = [await backUp(kv)];
      await kv.putAll({ a: "later", b: "later" });
      const to = await thisMoment();
      await kv.putAll({ a: "bad", b: "bad" });
      await kv.put("b", "worse");
      const prepared = await prepare(kv, { backups, to });
      await execute(prepared);
      assert.deepEqual(await kv.values(), { a: "later", b: "backed up" });
      assert.match(prepared.warnings.join(), /^1 write /);
    });

    it("does not delete a key whose old value is older than every backup", async () => {
      const kv = await RawBucket.create(story.nc, "early");
      await kv.put("a", "old");
      const to = await thisMoment();
      await kv.put("a", "new");
      const { plan } = await prepare(kv, { backups: [await backUp(kv)], to });
      assert.deepEqual(actionsOf(plan), { a: "impossible" });
    });

    it("KY-09: does not delete a key that may have had a value which no backup has", async () => {
      const kv = await RawBucket.create(story.nc, "unknown");
      await kv.put("known", "old");
      const backups = [await backUp(kv)];
      await kv.put("a", "old");
      const to = await thisMoment();
      await kv.putAll({ a: "new", known: "new" });
      const prepared = await prepare(kv, { backups, to });
      assert.deepEqual(actionsOf(prepared.plan), { a: "impossible", known: "change-back" });
      assert.equal(keysShortfall(prepared.plan, (await execute(prepared)).left)?.exitCode, 3);
      assert.deepEqual(await kv.values(), { a: "new", known: "old" });
    });

    it("KY-04: brings back only what has no entry, from the newest backup that knows it", async () => {
      const kv = await RawBucket.create(story.nc, "missing");
      await kv.putAll({ lost: "1", newer: "1", deleted: "1", twice: "1", deletedBetween: "1" });
      const first = await backUp(kv);
      await story.session.api.deleteStream(kv.stream);
      await RawBucket.create(story.nc, "missing");
      await kv.put("twice", "2");
      await kv.delete("deletedBetween");
      const backups = [first, await backUp(kv)];
      await purgeStream(story.nc, kv.stream);
      await kv.putAll({ newer: "3", added: "3" });
      await kv.delete("deleted");
      const prepared = await prepare(kv, { backups });
      assert.deepEqual(actionsOf(prepared.plan), { lost: "bring-back", twice: "bring-back" });
      await execute(prepared);
      assert.deepEqual(await kv.values(), { lost: "1", newer: "3", twice: "2", added: "3" });
    });

    it("keeps the user's headers, and none that the server would act on again", async () => {
      const kv = await RawBucket.create(story.nc, "headers", { max_msgs_per_subject: 5 });
      const acted = { "Nats-Msg-Id": "once", "Nats-Rollup": "sub", "Nats-Expected-Last-Subject-Sequence": "0" };
      await kv.put("a", Uint8Array.of(0, 255), { ...acted, Price: "5 €" });
      const options = { backups: [await backUp(kv)], to: await thisMoment() };
      await kv.put("a", Uint8Array.of(0, 255), { Price: "6 €" });
      await execute(await prepare(kv, options));
      const entry = await kv.entry("a");
      assert.deepEqual([entry?.sequence, entry?.data], [3, Buffer.of(0, 255)]);
      assert.match(
        String(entry?.headers),
        /^NATS\/1.0\r\n(Nats-Expected-Last-Subject-Sequence: 2\r\n)?Price: 5 €\r\n\r\n$/,
      );
      assert.deepEqual(Object.values(await kv.subjects()), [3]);
    });

    it("names keys whose lifetime is over, and those that do not fit", async () => {
      const kv = await RawBucket.create(story.nc, "limits");
      await kv.putAll({ small: "1", large: "x".repeat(2000), filling: "x".repeat(900) });
      const backups = [await backUp(kv)];
      await purgeStream(story.nc, kv.stream);
      await kv.update({ max_msg_size: 1000, max_bytes: 500 });
      const prepared = await prepare(kv, { backups });
      assert.match(prepared.warnings.join(), /max_bytes/);
      const { left } = await execute(prepared);
      assert.deepEqual(await kv.values(), { small: "1" });
      assert.match(
        left.map(({ key, reason }) => `${key}: ${reason}`).join("\n"),
        /^filling: .*rejected.*\nlarge: .*max_msg_size/,
      );
      await kv.update({ max_msg_size: -1, max_bytes: -1, max_age: 100_000_000, duplicate_window: 100_000_000 });
      await eventually(async () => assert.deepEqual(await kv.values(), {}));
      const { plan } = await prepare(kv, { backups });
      assert.deepEqual(actionsOf(plan), { filling: "expired", large: "expired", small: "expired" });
    });

    it("refuses where a write is impossible or would push other keys out", async () => {
      const kv = await RawBucket.create(story.nc, "refused");
      await kv.put("a", "x".repeat(500));
      const options = { backups: [await backUp(kv)], to: await thisMoment() };
      await kv.put("a", "bad");
      const codes = async (stream: string, keys?: readonly string[]): Promise<readonly string[]> => {
        const prepared = await prepareKeys(story.session.api, stream, { ...options, keys });
        await assert.rejects(execute(prepared), { code: "RESTORE_REFUSED" });
        return prepared.refusals.map(({ code }) => code);
      };
      assert.deepEqual(await codes(kv.stream, ["a", "b.*"]), ["no-match"]);
      await createStream(story.nc, { name: "KV_copy", mirror: { name: kv.stream } });
      assert.deepEqual(await codes("KV_copy"), ["mirror"]);
      await kv.update({ discard: "old", max_bytes: 600 });
      assert.deepEqual(await codes(kv.stream), ["no-room"]);
      await kv.update({ sealed: true });
      assert.deepEqual(await codes(kv.stream), ["sealed"]);
      assert.deepEqual(await kv.values(), { a: "bad" });
    });

    it("pushes out no key that was written after the plan", async () => {
      const kv = await RawBucket.create(story.nc, "rolling", { max_msgs: 3, discard: "old" });
      await kv.put("a", "1");
      const options = { backups: [await backUp(kv)], to: await thisMoment() };
      await kv.put("a", "bad");
      const prepared = await prepare(kv, options);
      await kv.putAll({ b: "new", c: "new" });
      await assert.rejects(execute(prepared), { code: "RESTORE_REFUSED" });
    });

    it("does not write into a bucket that was created again after the plan", async () => {
      const kv = await RawBucket.create(story.nc, "again");
      await kv.put("a", "1");
      const options = { backups: [await backUp(kv)], to: await thisMoment() };
      await kv.put("a", "bad");
      const prepared = await prepare(kv, options);
      await story.session.api.deleteStream(kv.stream);
      await RawBucket.create(story.nc, "again");
      await kv.putAll({ b: "new", a: "new" });
      await assert.rejects(execute(prepared), { code: "PLAN_OUTDATED" });
    });
  });
}

import assert from "node:assert/strict";
import { after, before, describe, it, type TestContext } from "node:test";
import { RawObjectStore } from "../../../../test/support/bucket-clients.ts";
import { actionsOf, bucketBackup, thisMoment } from "../../../../test/support/keys-story.ts";
import { StoryServer } from "../../../../test/support/story-server.ts";
import { purgeStream } from "../../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../../test/support/tested-versions.ts";
import { type ExecutedKeys, executeKeys } from "./execute-keys.ts";
import { type KeysOptions, type PreparedKeys, prepareKeys } from "./prepare-keys.ts";
import type { BucketBackup } from "./read-contents.ts";

for (const version of testedVersions(["2.15"], "2.10", "2.9", "2.11", "2.12", "2.14")) {
  describe(`old objects in a live object store on ${version}`, () => {
    let story: StoryServer;
    before(async () => {
      story = await StoryServer.start(version);
    });
    after(() => story[Symbol.asyncDispose]());

    const backUp = ({ stream }: RawObjectStore): Promise<BucketBackup> => bucketBackup(story.session, stream);
    const prepare = ({ stream }: RawObjectStore, options: KeysOptions): Promise<PreparedKeys> =>
      prepareKeys(story.session.api, stream, options);
    const execute = (prepared: PreparedKeys): Promise<ExecutedKeys> => executeKeys(story.session.api, prepared);

    it("goes back to a moment, with links and empty objects, and leaves no chunks behind", async () => {
      const store = await RawObjectStore.create(story.nc, "moment");
      const then = {
        "a/b/report.v1.pdf": "the first report",
        "東京.pdf": "deleted later",
        "empty.pdf": "",
        "same.pdf": "same",
      };
      for (const [name, text] of Object.entries(then)) await store.put(name, text, { metadata: { of: name } });
      await store.put("other.txt", "not selected");
      await store.link("link.pdf", "same.pdf");
      const options = { backups: [await backUp(store)], to: await thisMoment(), keys: ["*.pdf"] };
      for (const name of ["a/b/report.v1.pdf", "empty.pdf", "new.pdf", "other.txt", "link.pdf"])
        await store.put(name, "bad");
      await store.put("same.pdf", "same", { metadata: { of: "same.pdf" }, chunkBytes: 3 });
      await store.delete("東京.pdf");
      const prepared = await prepare(store, options);
      assert.deepEqual(actionsOf(prepared.plan), {
        "a/b/report.v1.pdf": "change-back",
        "empty.pdf": "change-back",
        "link.pdf": "change-back",
        "new.pdf": "delete",
        "東京.pdf": "bring-back",
      });
      assert.deepEqual(await execute(prepared), { changedBack: 3, broughtBack: 1, deleted: 1, left: [], notes: [] });
      assert.deepEqual(await store.contents(), { ...then, "link.pdf": "-> same.pdf", "other.txt": "bad" });
      assert.deepEqual((await store.description("東京.pdf"))?.metadata, { of: "東京.pdf" });
      assert.deepEqual(await store.orphans(), []);
      assert.deepEqual((await prepare(store, options)).plan.keys, []);
    });

    it("KY-02, KY-05: leaves an object alone that was written after the plan, and one whose backup is wrong", async () => {
      const store = await RawObjectStore.create(story.nc, "race");
      await store.put("a", "the old content");
      await store.put("wrong", "the old content", { digest: "SHA-256=AAAA" });
      await store.put("short", "the old content", { chunks: 9 });
      const options = { backups: [await backUp(store)], to: await thisMoment() };
      for (const name of ["a", "wrong", "short"]) await store.put(name, "bad");
      const prepared = await prepare(store, options);
      await store.put("a", "newer");
      const { left } = await execute(prepared);
      assert.deepEqual(
        left.map(({ key, outcome }) => `${key} ${outcome}`),
        ["a changed", "short failed", "wrong failed"],
      );
      assert.deepEqual(await store.contents(), { a: "newer", wrong: "bad", short: "bad" });
      assert.deepEqual(await store.orphans(), []);
    });

    it("brings back what a purge took, also where it left the description", async () => {
      const store = await RawObjectStore.create(story.nc, "purged");
      for (const name of ["lost", "newer", "deleted", "cut"]) await store.put(name, `old ${name}`);
      const backups = [await backUp(store)];
      await store.put("newer", "new");
      await store.delete("deleted");
      await purgeStream(story.nc, store.stream, { seq: 13 });
      const prepared = await prepare(store, { backups });
      assert.deepEqual(actionsOf(prepared.plan), { cut: "bring-back", lost: "bring-back" });
      await execute(prepared);
      assert.deepEqual(await store.contents(), { lost: "old lost", newer: "new", cut: "old cut" });
      assert.deepEqual(await store.orphans(), []);
    });

    it("KY-06: removes the chunks that its earlier runs have left, and not those of another client's upload", async () => {
      const store = await RawObjectStore.create(story.nc, "orphans");
      await store.put("a", "the old content");
      const options = { backups: [await backUp(store)], to: await thisMoment() };
      await store.put("a", "bad");
      const { api } = story.session;
      const withoutPurges: typeof api = Object.assign(
        Object.create(api, { hostVersion: { value: api.hostVersion }, streams: { value: () => api.streams() } }),
        {
          request: (subject: string, body: unknown) =>
            api.request(subject.replace("PURGE", "NOTHING"), body, {
              timeoutMs: subject.includes("PURGE") ? 50 : api.timeoutMs,
            }),
        },
      );
      const { notes } = await executeKeys(withoutPurges, await prepare(store, options));
      assert.match(notes.join(), /chunks of 1 object/);
      for (const nuid of ["relight0123456789abcde", "UPLOADING"]) await store.publish(store.chunksOf(nuid), "half");
      assert.equal((await store.orphans()).length, 3);
      await execute(await prepare(store, options));
      assert.deepEqual(await store.orphans(), [store.chunksOf("UPLOADING")]);
      assert.deepEqual(await store.contents(), { a: "the old content" });
    });

    it("KY-06: removes the old chunks of an object that it restores, unless a renamed object uses them", async () => {
      const store = await RawObjectStore.create(story.nc, "revived");
      for (const name of ["deleted", "renamed"]) await store.put(name, `old ${name}`);
      const options = { backups: [await backUp(store)], to: await thisMoment(), keys: ["deleted", "renamed"] };
      const { nuid } = (await store.description("deleted")) ?? assert.fail();
      await store.delete("deleted");
      await store.publish(store.chunksOf(nuid), "restored by a merge");
      await store.rename("renamed", "other");
      await execute(await prepare(store, options));
      assert.deepEqual(await store.contents(), {
        deleted: "old deleted",
        renamed: "old renamed",
        other: "old renamed",
      });
      assert.deepEqual(await store.orphans(), []);
    });

    /** Writes just before each description is fetched by its sequence. */
    function beforeEachFetch(test: TestContext, write: () => Promise<void>): void {
      const { api } = story.session;
      const request = api.request.bind(api);
      test.mock.method(api, "request", async (...[subject, body, ...rest]: Parameters<typeof request>) => {
        if (subject.startsWith("STREAM.MSG.GET.") && "seq" in Object(body)) await write();
        return await request(subject, body, ...rest);
      });
    }

    it("KY-06: keeps the chunks that it once wrote, while their description is updated", async (test) => {
      const store = await RawObjectStore.create(story.nc, "updated");
      for (const name of ["a", "b"]) await store.put(name, `old ${name}`);
      const options = { backups: [await backUp(store)], to: await thisMoment() };
      for (const name of ["a", "b"]) await store.delete(name);
      await execute(await prepare(store, { ...options, keys: ["a"] }));
      const description = (await store.description("a")) ?? assert.fail();
      beforeEachFetch(test, () => store.describe(description));
      await execute(await prepare(store, { ...options, keys: ["b"] }));
      assert.deepEqual(await store.contents(), { a: "old a", b: "old b" });
    });

    it("KY-06: purges no chunks of earlier runs while the store is written to", async (test) => {
      const store = await RawObjectStore.create(story.nc, "written");
      await store.put("a", "old a");
      const options = { backups: [await backUp(store)], to: await thisMoment() };
      await store.delete("a");
      await store.publish(store.chunksOf("relight0123456789abcde"), "half");
      const prepared = await prepare(store, options);
      beforeEachFetch(test, async () => void (await store.publish(store.chunksOf("UPLOADING"), "half")));
      await execute(prepared);
      assert.ok((await store.orphans()).includes(store.chunksOf("relight0123456789abcde")));
    });

    it("sees an object that is put again while the store is read, and takes it for whole", async (test) => {
      const store = await RawObjectStore.create(story.nc, "hot");
      await store.put("hot", "old");
      const options = { backups: [await backUp(store)], to: await thisMoment() };
      await store.put("hot", "new");
      let puts = 0;
      beforeEachFetch(test, () => store.put("hot", `put ${++puts}`));
      assert.deepEqual(actionsOf((await prepare(store, options)).plan), { hot: "change-back" });
      assert.deepEqual(actionsOf((await prepare(store, { backups: options.backups })).plan), {});
    });

    it("keeps the live object if the old one does not fit", async () => {
      const store = await RawObjectStore.create(story.nc, "full");
      await store.put("a", "x".repeat(4000), { chunkBytes: 500 });
      const options = { backups: [await backUp(store)], to: await thisMoment() };
      await store.put("a", "small");
      await store.update({ max_bytes: 2000 });
      const { left } = await execute(await prepare(store, options));
      assert.match(String(left[0]?.reason), /rejected by the server/);
      assert.deepEqual([await store.contents(), await store.orphans()], [{ a: "small" }, []]);
    });
  });
}

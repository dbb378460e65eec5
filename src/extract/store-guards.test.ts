import assert from "node:assert/strict";
import { mkdir, readdir, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { observeStore, type StreamCache } from "./observe-store.ts";
import { StagedStream } from "./staged-stream.ts";

const streamPath = (store: string): string => join(store, "jetstream", "APP", "streams", "S");
const needsLinks = { skip: process.platform === "win32" };

async function touch(path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, "");
}

const treeOf = async (store: string): Promise<string[]> => (await readdir(store, { recursive: true })).sort();

describe("a staged stream", () => {
  const occupants = {
    "a stream": (path: string) => touch(join(path, "meta.inf")),
    // rename() would silently replace it.
    "an empty directory": (path: string) => mkdir(path),
    "a link to an unmounted disk": (path: string) => symlink("unmounted", path),
  };
  for (const [name, occupy] of Object.entries(occupants)) {
    it(`does not replace ${name}`, needsLinks, () =>
      inTemporaryDirectory(async (store) => {
        await mkdir(dirname(streamPath(store)), { recursive: true });
        await occupy(streamPath(store));
        const before = await treeOf(store);
        {
          await using staged = await StagedStream.create(store, streamPath(store), undefined);
          await touch(join(staged.path, "extracted"));
          await assert.rejects(staged.commit(), { code: "STREAM_EXISTS" });
        }
        assert.deepEqual(await treeOf(store), before);
      }),
    );
  }

  it("rolls back only the directories that it has created, and only while they are empty", () =>
    inTemporaryDirectory(async (store) => {
      await mkdir(join(store, "jetstream"));
      await (await StagedStream.create(store, streamPath(store), undefined))[Symbol.asyncDispose]();
      assert.deepEqual(await treeOf(store), ["jetstream"]);
      const staged = await StagedStream.create(store, streamPath(store), undefined);
      await touch(join(streamPath(store), "meta.inf"));
      await staged[Symbol.asyncDispose]();
      assert.deepEqual(await readdir(streamPath(store)), ["meta.inf"]);
    }));
});

describe("observeStore", () => {
  const observe = (...files: string[]) =>
    inTemporaryDirectory(async (store) => {
      for (const file of files) await touch(join(store, file));
      return await observeStore(store, "APP");
    });

  it("reads each stream once in a run, and still finds new ones", () =>
    inTemporaryDirectory(async (store) => {
      const cache: StreamCache = new Map();
      await touch(join(streamPath(store), "meta.inf"));
      await observeStore(store, "APP", cache);
      await touch(join(streamPath(store), "meta.key"));
      await touch(join(dirname(streamPath(store)), "T", "msgs", "index.db"));
      const { streams, encrypted, indexed } = await observeStore(store, "APP", cache);
      assert.deepEqual([streams.map(({ name }) => name), encrypted, indexed], [["S", "T"], false, true]);
    }));

  it("lists the streams of the account, including unreadable ones", async () => {
    const files = [
      "APP/streams/A/meta.key",
      "APP/streams/A/meta.inf",
      "APP/streams/B/other",
      "APP2/streams/C/meta.inf",
    ];
    const { streams, encrypted, raft } = await observe(...files.map((file) => `jetstream/${file}`));
    assert.deepEqual(
      streams,
      ["A", "B"].map((name) => ({ name, subjects: undefined })),
    );
    assert.deepEqual([encrypted, raft], [true, undefined]);
  });

  it("finds Raft state in any account", async () => {
    const { raft } = await observe("jetstream/APP/streams/A/meta.inf", "jetstream/SYS/_js_/log");
    assert.equal(raft, join("jetstream", "SYS", "_js_"));
  });

  it("tells an empty volume from a directory with other files", async () => {
    assert.equal((await observe("lost+found/a", ".hidden")).kind, "empty");
    assert.equal((await observe("notes")).kind, "other");
    assert.equal((await observe("A/notes", "SYS/_js_/log")).kind, "inside");
  });

  it("does not take an unreadable directory for an empty one", needsLinks, () =>
    inTemporaryDirectory(async (store) => {
      await symlink("jetstream", join(store, "jetstream"));
      await assert.rejects(observeStore(store, "APP"), { code: "FILE_SYSTEM" });
    }),
  );
});

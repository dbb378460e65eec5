import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { checkedJson } from "../../test/support/checked-json.ts";
import { objectsWith } from "../../test/support/decrypt-everything.ts";
import { eventually } from "../../test/support/eventually.ts";
import { Following } from "../../test/support/following.ts";
import { publishAll } from "../../test/support/publish.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { newKeyPair } from "../repository/packs/keys.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

const secret = "Ada-Lovelace-1815";

describe("the steps that erase a message", () => {
  it("RP-65: take it out of the packs, the log and a copy, and keep the history of other streams", async () => {
    await using server = await StoryServer.start("2.15");
    const { identity = "", recipient } = await newKeyPair();
    await writeFile(server.path("identity"), identity);
    const stores = ["source", "copy"].map((name) => new DiskStore(server.path(name)));
    const [source, copy] = stores as [DiskStore, DiskStore];
    const repository = await Repository.init(source, { recipients: [recipient] });
    await Repository.init(copy, { recipients: [recipient] });
    const json = checkedJson(server.directory, () => "repository");
    const opened = ({ address }: DiskStore): string[] => ["-r", address, "--identity", server.path("identity")];
    const run = (store: DiskStore, ...args: string[]): ReturnType<typeof json> => json(0, ...args, ...opened(store));
    const copyAll = () => run(source, "copy", "--to", copy.address, "--to-identity", server.path("identity"));
    const deletedIn = async (store: DiskStore) => (await run(store, "stats")).deleted as Record<string, unknown>;

    await createStream(server.nc, { name: "S", subjects: ["S.>"] });
    await server.fill("STILL", 0.25);
    await createStream(server.nc, { name: "OTHER", subjects: ["OTHER.>"] });
    const messages = Array.from({ length: 30 }, (_, index) => ({
      subject: "S.x",
      payload: index === 9 ? secret : "-",
    }));
    {
      await using following = await Following.start(repository, server.session);
      await publishAll(server.nc, messages);
      await publishAll(server.nc, [{ subject: "OTHER.x", payload: "old" }]);
      await following.caughtUp("S");
      await following.caughtUp("OTHER");
      await following.snapshot();
    }
    const oldSnapshot = (await repository.snapshots()).at(-1)?.id ?? "";
    const oldContents = await readStream(server.nc, "OTHER");
    await publishAll(server.nc, [{ subject: "OTHER.x", payload: "new" }]);
    await copyAll();
    for (const store of stores) {
      const folders = (await objectsWith(store, identity, secret)).map((name) => name.split("/")[0]);
      assert.deepEqual([...new Set(folders)], ["packs", "logs"]);
    }
    await server.session.api.request("STREAM.MSG.DELETE.S", { seq: 10 });
    const forget = (store: DiskStore) =>
      run(store, "forget", "--stream", "S", "--keep-last", "1", "--keep-point-in-time", "0");
    await run(source, "backup", "--repack", "-s", server.server.url);
    assert.equal((await deletedIn(source)).messages, 1);
    const { stdout } = await runRelight(server.directory, ["stats", ...opened(source)]);
    assert.match(stdout, /Deleted Messages: 1\n +By Stream: \$G\/S \(1\)/);
    // The log goes once a snapshot is clearly later than its last change.
    await eventually(async () => {
      await run(source, "backup", "-s", server.server.url);
      await forget(source);
      assert.equal((await deletedIn(source)).messages, 0);
    }, 2_000);
    await copyAll();
    await forget(copy);
    for (const store of stores) {
      for (let step = 0; step < 2; step++) await run(store, "prune", "--grace", "0");
      const { messages, unlisted_bytes } = await deletedIn(store);
      assert.deepEqual([messages, unlisted_bytes, await objectsWith(store, identity, secret)], [0, 0, []]);
      const restore = ["restore", oldSnapshot, "OTHER", "--as", "RESTORED", "-s", server.server.url];
      const restored = await runRelight(server.directory, [...restore, ...opened(store)]);
      assert.equal(restored.code, 0, restored.stderr);
      assert.deepEqual((await readStream(server.nc, "RESTORED")).messages, oldContents.messages);
      await server.session.api.deleteStream("RESTORED");
    }
  });
});

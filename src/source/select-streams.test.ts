import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { entryOf, hoursAgo } from "../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../test/support/repository-scene.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { writeRelease } from "../repository/snapshots/releases.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { selectStreams } from "./select-streams.ts";

/** Account APP has S1 and S2. Returns a function that selects from `latest` for a connected account. */
async function withShop(context: TestContext, ...shopEntries: StreamEntry[]) {
  const scene = await RepositoryScene.start(context);
  const { repository } = scene;
  await scene.snapshot(4, [entryOf("S1", 5), entryOf("S2", 5), ...shopEntries]);
  const select = async (account: string, ...streams: string[]): Promise<readonly string[]> =>
    (await selectStreams(repository, { snapshot: "latest", streams, account })).map(({ entry }) => keyOf(entry));
  return { repository, select };
}

describe("the streams to restore into an account", () => {
  it("are its own if a pattern matches any of them", async (context) => {
    const { select } = await withShop(context, entryOf("S1", 5, { account: "SHOP" }));
    for (const names of [[], ["*"], ["S*"], ["S1"]]) assert.deepEqual(await select("SHOP", ...names), ["SHOP/S1"]);
  });

  it("are another account's if they are named, or if it has no backups", async (context) => {
    const { select } = await withShop(context, entryOf("S1", 5, { account: "SHOP" }));
    assert.deepEqual(await select("SHOP", "APP/*"), ["APP/S1", "APP/S2"]);
    assert.deepEqual(await select("SHOP", "S2"), ["APP/S2"]);
    await assert.rejects(select("NEW"), { code: "USAGE" });
    assert.deepEqual(await (await withShop(context)).select("NEW"), ["APP/S1", "APP/S2"]);
  });

  it("are not another account's because its own are deleted", async (context) => {
    const { select } = await withShop(context, entryOf("S1", 5, { account: "SHOP", vanishedAt: hoursAgo(4) }));
    await assert.rejects(select("SHOP"), { code: "NO_STREAMS" });
    await assert.rejects(select("SHOP", "S*"), { code: "NO_STREAMS" });
  });

  it("are not another account's because its own are newer than the snapshot", async (context) => {
    const scene = await RepositoryScene.start(context);
    const snapshot = await scene.snapshot(4, [entryOf("S1", 5)]);
    await scene.snapshot(2, [entryOf("S1", 3), entryOf("CARTS", 3, { account: "SHOP" })]);
    const select = (...streams: string[]) => selectStreams(scene.repository, { snapshot, streams, account: "SHOP" });
    await assert.rejects(select(), { code: "NO_STREAMS" });
    assert.equal((await select("APP/*")).length, 1);
  });

  it("are not another account's because its own are released", async (context) => {
    const { repository, select } = await withShop(context);
    await writeRelease(repository, { account: "SHOP", stream: "S1", until: hoursAgo(5) });
    await assert.rejects(select("SHOP"), { code: "NO_STREAMS" });
    await assert.rejects(select("SHOP", "S1"), { code: "STREAM_NOT_FOUND" });
    assert.deepEqual(await select("SHOP", "APP/S1"), ["APP/S1"]);
  });
});

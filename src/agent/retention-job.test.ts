import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hoursAgo, start } from "../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../test/support/repository-scene.ts";
import { writeSite } from "../repository/sites/site-list.ts";
import { snapshotId } from "../repository/snapshots/snapshot.ts";
import { dayMs } from "../time/duration.ts";
import { readSettings } from "./configuration/settings.ts";
import { retain } from "./maintenance-jobs.ts";

function runRetention({ repository }: RepositoryScene, configuration = "", signal = new AbortController().signal) {
  const settings = readSettings(
    `server: nats://127.0.0.1:4999\nrepository: /b\nretention: {keep_last: 2}\n${configuration}`,
    "/relight.yaml",
  );
  return retain({ repository, settings, tool: "test", signal });
}

describe("the agent's retention", () => {
  it("applies the configured rules, and gives unused packs their grace period", async (context) => {
    const scene = await RepositoryScene.start(context);
    const ids = await Array.fromAsync([4, 3, 2, 1], async (age) => scene.snapshot(age, [await scene.backup("A", age)]));
    const configuration = "targets: {A: {retention: {keep_last: 3}}}";
    assert.match((await runRetention(scene, configuration)).text, /deleted 1 snapshot, kept 3/);
    scene.advance(dayMs - 1);
    await runRetention(scene, configuration);
    assert.deepEqual(scene.deleted(), [`snapshots/${ids[0]}`]);
    scene.advance(1);
    await assert.rejects(runRetention(scene, configuration, AbortSignal.abort()), { name: "AbortError" });
    assert.equal(scene.deleted("packs/").length, 0);
    await runRetention(scene, configuration);
    assert.equal(scene.deleted("packs/").length, 1);
  });

  it("waits while its own site has an open question of any kind", async (context) => {
    const scene = await RepositoryScene.start(context);
    for (const [index, kind] of ([undefined, "claim", "new", "name", undefined] as const).entries()) {
      const site = await scene.site(index + 1);
      scene.repository = scene.repository.ofSite(site);
      // The question may come up after the agent has opened the site.
      if (kind) await writeSite(scene.repository, { ...site, question: { kind, since: hoursAgo(1) } });
      for (const age of [3, 2, 1]) await scene.snapshot(age);
      await runRetention(scene);
      assert.equal((await scene.repository.snapshots()).length, kind ? 3 : 2, kind);
    }
  });

  it("deletes nothing if the account names in its rules cannot be resolved", async (context) => {
    const scene = await RepositoryScene.start(context);
    for (const age of [3, 2, 1]) await scene.snapshot(age);
    await scene.put(`sites/${snapshotId(new Date(hoursAgo(4)))}`);
    await assert.rejects(runRetention(scene, "targets: {SHOP/ORDERS: {retention: {keep_last: 9}}}"), {
      code: "REPOSITORY_DAMAGED",
    });
    assert.deepEqual(scene.deleted(), []);
  });

  it("deletes reports after 400 days, frequent ones after a day, and never the newest of a kind", async (context) => {
    const scene = await RepositoryScene.start(context);
    const report = (kind: string, ageMs: number) => scene.put(`reports/${snapshotId(new Date(start - ageMs))}-${kind}`);
    const expired = [await report("retention-policy", 999 * dayMs)];
    await report("retention-policy", 998 * dayMs);
    for (const [kind, days] of Object.entries({
      restore: 400,
      merge: 400,
      "drill-restore": 400,
      targets: 400,
      "copy-far": 1,
      "shard-0-of-2": 1,
      uncovered: 1,
    })) {
      expired.push(await report(kind, days * dayMs));
      for (const ageMs of [days * dayMs - 1, 0]) await report(kind, ageMs);
    }
    await runRetention(scene);
    assert.deepEqual(scene.deleted().toSorted(), expired.sort());
  });
});

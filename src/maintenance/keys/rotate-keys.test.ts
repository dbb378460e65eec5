import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { SleeplessClock } from "../../../test/support/test-clock.ts";
import { newKeyPair } from "../../repository/packs/keys.ts";
import { Repository } from "../../repository/repository.ts";
import { siteFolder } from "../../repository/store/site-folder.ts";
import { removeKey } from "./remove-key.ts";
import { type RotateRequest, rotateKeys } from "./rotate-keys.ts";

async function withTwoKeys(context: TestContext) {
  const owner = { recipients: [(await newKeyPair()).recipient] };
  const scene = await RepositoryScene.start(context, owner);
  const { repository } = scene;
  const { recipient, identity = "" } = await newKeyPair();
  const otherId = await repository.keyRing.add({ recipients: [recipient] }, { messages: false });
  const rotate = (request: Partial<RotateRequest> = {}) =>
    rotateKeys({ clock: new SleeplessClock() }, [{ repository }], {
      dryRun: false,
      removeOthers: true,
      holder: async () => owner,
      ...request,
    });
  const remove = (id = otherId, dryRun = false) => removeKey({}, [{ repository }], id, { dryRun });
  return {
    scene,
    owner,
    otherId,
    rotate,
    remove,
    openWriteOnly: () => Repository.open(scene.store, { identities: [identity] }),
  };
}

describe("no key is deleted", () => {
  it("in a dry run, without consent, by a partial id, or while it is in use", async (context) => {
    const { scene, otherId, rotate, remove } = await withTwoKeys(context);
    await remove(otherId, true);
    assert.deepEqual((await rotate({ dryRun: true, removeOthers: false }))[0]?.removed, [otherId]);
    await assert.rejects(rotate({ removeOthers: false }), /1 other key would lose access/);
    await assert.rejects(remove(otherId.slice(0, -1)), /not found/);
    await assert.rejects(remove(scene.repository.keyRing.id), /currently in use/);
    assert.deepEqual(scene.deleted(), []);
    await remove();
    assert.deepEqual(scene.deleted("keys/"), [`keys/${otherId}`]);
  });

  it("with a write-only key, or in a repository without encryption", async (context) => {
    const { scene, owner, openWriteOnly } = await withTwoKeys(context);
    const { keyRing } = await openWriteOnly();
    await assert.rejects(keyRing.remove(scene.repository.keyRing.id), { code: "WRONG_KEY" });
    await assert.rejects(keyRing.rotate(owner), { code: "WRONG_KEY" });
    assert.deepEqual(scene.deleted(), []);
    const { repository } = await RepositoryScene.start(context);
    await assert.rejects(
      rotateKeys({}, [{ repository }], { dryRun: false, removeOthers: true, holder: async () => owner }),
      /not encrypted/,
    );
  });

  it("before the new key is stored, or if another process changes the keys during a rotation", async (context) => {
    const { scene, rotate } = await withTwoKeys(context);
    const keys = await scene.names("keys/");
    scene.fail("put", "keys/", "STORE_FAILED");
    await assert.rejects(rotate(), { code: "STORE_FAILED" });
    scene.onRequest = ({ kind }) => kind === "put" && scene.put("keys/ffffffffffff");
    await assert.rejects(rotate(), { code: "LOCKED" });
    assert.deepEqual(await scene.names("keys/"), [...keys, "keys/ffffffffffff"]);
  });

  for (const code of ["WRONG_KEY", "STORE_FAILED"] as const) {
    it(`if a snapshot of any site fails with ${code}, even one that is set aside`, async (context) => {
      const { scene, rotate, remove } = await withTwoKeys(context);
      for (const number of [1, 2]) {
        const site = await scene.site(number, { setAside: [{ from: hoursAgo(6), until: hoursAgo(4), writers: [] }] });
        scene.repository = scene.repository.ofSite(site).withSetAside;
        await scene.damage(`${siteFolder(number)}snapshots/${await scene.snapshot(9)}`);
        scene.fail("get", `${siteFolder(number)}snapshots/${await scene.snapshot(5)}`, code);
        await scene.snapshot(1);
        await assert.rejects(remove(), { code });
        await assert.rejects(rotate(), { code });
        scene.heal();
      }
      assert.deepEqual(scene.deleted(), []);
      // The damaged snapshots do not prevent it.
      await remove();
    });
  }
});

import assert from "node:assert/strict";
import { it } from "node:test";
import { hourMs, PlainCatalogue, start } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { ConfirmationWriter } from "../log/confirmations.ts";
import { perStreamMarker } from "../snapshots/expiry-notes.ts";
import { snapshotId } from "../snapshots/snapshot.ts";
import { tryDelete } from "./deletions.ts";
import { readOnlyStore } from "./guarded-store.ts";
import { putBrief } from "./store.ts";

it("a repository's ordinary store deletes no pack, snapshot or hold of any site", async (context) => {
  const scene = await RepositoryScene.start(context);
  for (const name of ["packs/a", "snapshots/2026", "snapshots/hold-2026", "site-12/packs/a"])
    await assert.rejects(scene.repository.store.delete(name), { code: "INTERNAL" });
  assert.deepEqual(scene.mutations, []);
});

it("a guarded store changes nothing without permission, as after the loss of a lease", async (context) => {
  const scene = await RepositoryScene.start(context);
  const store = readOnlyStore(scene.store);
  await assert.rejects(store.delete("config"), { code: "STORE_DENIED" });
  await assert.rejects(store.put("a", Buffer.from("x")), { code: "STORE_DENIED" });
  await assert.rejects(putBrief(store, "a", Buffer.from("x")), { code: "STORE_DENIED" });
  assert.deepEqual(scene.mutations, []);
});

it("a deletion that fails counts as neither done nor refused", async () => {
  const catalogue = new PlainCatalogue();
  catalogue.fail("delete", "", "STORE_FAILED");
  await assert.rejects(tryDelete(catalogue.store, "a"), { code: "STORE_FAILED" });
});

it("RT-19: the format marker stops releases up to 1.2.0, and is replaced only if it is damaged", async (context) => {
  const scene = await RepositoryScene.start(context);
  for (let call = 0; call < 2; call++) await scene.repository.enablePerStreamRetention();
  scene.fail("get", perStreamMarker, "STORE_FAILED");
  await scene.repository.enablePerStreamRetention();
  assert.deepEqual(scene.deleted(), []);
  scene.heal();
  await scene.damage(perStreamMarker);
  await scene.repository.enablePerStreamRetention();
  // Those releases parse the newest snapshot first, so neither the name nor the text may change.
  await assert.rejects(scene.repository.readNote("snapshots/99991231T235959.999Z-00000000"), /Upgrade Relight/);
});

it("a follower deletes its own confirmations after 25 s, and those of others after an hour", async (context) => {
  const scene = await RepositoryScene.start(context);
  const abandoned = await scene.put(`confirmations/${snapshotId(new Date(start - hourMs - 1))}`);
  await scene.put(`confirmations/${snapshotId(new Date(start - hourMs))}`);
  const writer = new ConfirmationWriter(scene.repository);
  for (const ms of [0, 25_000]) await writer.write({ streams: [] }, new Date(start + ms));
  assert.deepEqual(scene.deleted(), [abandoned]);
  await writer.write({ streams: [] }, new Date(start + 25_001));
  assert.deepEqual(scene.deleted(), [abandoned, scene.mutations[0]?.name]);
});

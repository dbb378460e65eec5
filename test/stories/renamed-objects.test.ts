import assert from "node:assert/strict";
import { it } from "node:test";
import { RawObjectStore } from "../support/bucket-clients.ts";
import { jsRequest } from "../support/js-request.ts";
import { purgeStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

it("KY-16: a merge of the backups around a rename restores only the new name", async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  const store = await RawObjectStore.create(stage.nc, "f");
  for (const name of ["old", "purged"]) await store.put(name, `text of ${name}`);
  await stage.expect(0, "backup");
  await store.rename("old", "new");
  await purgeStream(stage.nc, store.stream, { filter: `$O.f.M.${btoa("purged")}` });
  await stage.expect(16, "backup");
  await jsRequest(stage.nc, `STREAM.DELETE.${store.stream}`);
  await stage.expect(0, "restore", "latest", store.stream, "--if-exists", "merge", "--yes");
  assert.deepEqual(await store.contents(), { new: "text of old", purged: "text of purged" });
  await stage.expect(0, "backup");
});

it("KY-16: a backup that begins between the two steps of a rename restores only the new name", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  const store = await RawObjectStore.create(stage.nc, "f");
  // The next backup does not read a segment of this size again.
  await store.put("old", "text");
  await store.put("large", "x".repeat(100_000), { chunkBytes: 50_000 });
  await stage.expect(0, "backup");
  await store.describe({ ...((await store.description("old")) ?? assert.fail()), name: "new" });
  const secondStep = (): void =>
    stage.nc.publish("$JS.API.STREAM.PURGE.OBJ_f", `{"filter":"$O.f.M.${btoa("old")}"}`, { reply: "unread" });
  stage.nc.subscribe("$JS.API.CONSUMER.CREATE.OBJ_f", { max: 1, callback: secondStep });
  await stage.nc.flush();
  await stage.expect(0, "backup");
  await jsRequest(stage.nc, `STREAM.DELETE.${store.stream}`);
  await stage.expect(0, "restore", "latest", store.stream);
  assert.deepEqual(Object.keys(await store.contents()).sort(), ["large", "new"]);
  await stage.expect(0, "backup");
});

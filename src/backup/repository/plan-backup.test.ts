import assert from "node:assert/strict";
import { it } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";
import { planBackup } from "./plan-backup.ts";

for (const source of ["the damage log", "an older release's salvage"]) {
  it(`RP-111: a dry run plans to store the messages again whose pack is named by ${source}`, async () => {
    using scene = await BackupScene.start();
    const [segment = assert.fail()] = (await scene.record()).segments;
    if (source === "the damage log") {
      await scene.corruptPack(segment.pack);
      await assert.rejects(scene.repository.through(scene.store).readPiece(segment));
    } else await scene.recordRestore({ damagedPacks: [segment.pack] });
    const [planned] = (await planBackup(scene.repository, scene.sessions, {})).results;
    assert.deepEqual(planned, { account: "APP", stream: "S", status: "planned", how: "continued", newMessages: 10 });
  });
}

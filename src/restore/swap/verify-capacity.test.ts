import assert from "node:assert/strict";
import { it } from "node:test";
import { purgeStream } from "../../../test/support/stream-setup.ts";
import { UndoStage } from "../../../test/support/undo-stage.ts";

it("MG-41: the plan gives the bytes, and the test leaves nothing behind for a user who may not delete streams", async () => {
  const permissions = { publish: { deny: ["$JS.API.STREAM.DELETE.*"] } };
  const users = [
    { user: "app", password: "x" },
    { user: "careful", password: "x", permissions },
  ];
  await using stage = await UndoStage.start({ version: "2.15", accounts: [{ name: "APP", users }], noAuthUser: "app" });
  await stage.create("S");
  await stage.publish("S.old", "old", 20, 50_000);
  await stage.expect(0, "backup");
  await purgeStream(stage.nc, "S");
  const undo = ["undo", "S", "--user", "careful", "--password", "x"];
  const written: string[] = [];
  stage.nc.subscribe("$JS.API.STREAM.>", { callback: (_error, { subject }) => void written.push(subject) });
  assert.match(
    await stage.expect(2, "undo", "S", "--verbose"),
    /Cannot check free disk space\. Make sure \d.* [KM]iB is available/,
  );
  assert.deepEqual(
    written.filter((subject) => /CREATE|RESTORE/.test(subject)),
    [],
  );
  await stage.run(...undo, "--yes");
  assert.deepEqual(await stage.streamNames(), ["S"]);
});

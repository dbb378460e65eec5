import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { noteChange } from "../web/server/changes/change-log.ts";

describe("relight web", () => {
  it("lets nobody in from other hosts without users, and shows who changed what", async () => {
    await inTemporaryDirectory(async (directory) => {
      const repository = await Repository.init(new DiskStore(join(directory, "repository")), undefined);
      const change = { id: "1", user: "alice", what: "Restore of ORDERS", command: "", text: "" };
      await noteChange(repository, { ...change, state: "begun" });
      await noteChange(repository, { ...change, id: "2", state: "done", text: "One is back.\nTwo is not." });
      const place = ["-r", repository.store.address];
      const [open, changes, json, user] = await Promise.all([
        runRelight(directory, ["web", "--listen", "0.0.0.0:0", ...place]),
        runRelight(directory, ["web", "changes", ...place]),
        runRelight(directory, ["web", "changes", "--json", ...place]),
        runRelight(directory, ["web", "user", "alice", "--json"]),
      ]);
      assert.deepEqual([open.code, changes.code, user.code], [2, 0, 2]);
      assert.match(open.stderr, /requires authentication, because 0\.0\.0\.0 is reachable from other hosts/);
      assert.match(changes.stdout, / alice +Restore of ORDERS: begun$/m);
      assert.match(changes.stdout, /ORDERS: done\n +One is back\.\n +Two is not\.$/m);
      new ShippedSchemas().check("web-changes", summaryOf(json));
      new ShippedSchemas().check("web", summaryOf(user));
      assert.match(user.stderr, /cannot prompt for a password without a terminal/);
    });
  });
});

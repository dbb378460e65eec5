import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { type RelightRun, runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { tokenFileIn } from "../../test/support/web-token.ts";
import { writeReport } from "../repository/reports/reports.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { ensureToken } from "../web/server/access/token-file.ts";

describe("relight web", () => {
  it("prints the URL of the configured web UI, and never creates a token that no web UI has", async () => {
    await inTemporaryDirectory(async (home) => {
      const url = (...args: string[]): Promise<RelightRun> => runRelight(home, ["web", "url", ...args], home);
      const missing = await url();
      assert.deepEqual([missing.code !== 0, missing.stdout, existsSync(tokenFileIn(home))], [true, "", false]);
      assert.match(missing.stderr, /no web UI token found/);
      const token = await ensureToken(tokenFileIn(home), assert.fail);
      assert.equal((await url()).stdout, `http://127.0.0.1:8421/#token=${token}\n`);

      const file = join(home, "relight", "relight.yaml");
      await mkdir(dirname(file));
      // Only the service has this variable.
      await writeFile(file, "repository: $UNSET\nlisten: 0.0.0.0:9000\n");
      const json = summaryOf(await url("--json"));
      new ShippedSchemas().check("web", json);
      assert.deepEqual([json.url, json.token], [`http://127.0.0.1:9000/#token=${token}`, token]);
      await writeFile(file, "web: { users_file: users, public_url: https://relight.example.com }\n");
      assert.equal((await url()).stdout, "https://relight.example.com/\n");
      assert.equal((await url("--listen", "[::1]:7000")).stdout, `http://[::1]:7000/#token=${token}\n`);
    });
  });

  it("lets nobody in from other hosts without users, and shows who changed what", async () => {
    await inTemporaryDirectory(async (directory) => {
      const repository = await Repository.init(new DiskStore(join(directory, "repository")), undefined);
      const change = { id: "1", user: "alice", what: "Restore of ORDERS", command: "", text: "" };
      await writeReport(repository, "page-change", { ...change, state: "begun" });
      await writeReport(repository, "page-change", {
        ...change,
        id: "2",
        state: "done",
        text: "One is back.\nTwo is not.",
      });
      const place = ["-r", repository.store.address];
      const [open, noUsers, badUrl, changes, json, user] = await Promise.all([
        runRelight(directory, ["web", "--listen", "0.0.0.0:0", ...place]),
        runRelight(directory, ["web", "--listen", "0.0.0.0:0", "--users-file", "absent", ...place]),
        runRelight(directory, ["web", "--listen", "0.0.0.0:0", "--public-url", "ftp://a.example", ...place]),
        runRelight(directory, ["web", "changes", ...place]),
        runRelight(directory, ["web", "changes", "--json", ...place]),
        runRelight(directory, ["web", "user", "alice", "--json"]),
      ]);
      assert.deepEqual([open.code, changes.code, user.code], [2, 0, 2]);
      assert.match(open.stderr, /requires authentication, because 0\.0\.0\.0 is reachable from other hosts/);
      assert.match(noUsers.stderr, /absent/);
      assert.match(badUrl.stderr, /a\.example/);
      assert.match(changes.stdout, / alice +Restore of ORDERS: begun$/m);
      assert.match(changes.stdout, /ORDERS: done\n +One is back\.\n +Two is not\.$/m);
      new ShippedSchemas().check("web-changes", summaryOf(json));
      new ShippedSchemas().check("web", summaryOf(user));
      assert.match(user.stderr, /cannot prompt for a password without a terminal/);
    });
  });
});

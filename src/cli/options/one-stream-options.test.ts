import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { runRelight, summaryOf } from "../../../test/support/relight-process.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";

it("a restore that gets the agent's file as --config names --agent-config, before it misses anything else", () =>
  inTemporaryDirectory(async (home) => {
    const file = join(home, "relight.yaml");
    writeFileSync(file, "# Made by relight setup.\nserver: nats://127.0.0.1:1\nrepository: backups\n");
    const flags = ["--config", file, "-s", "nats://127.0.0.1:1"];
    for (const command of ["restore latest", "restore latest --all-accounts", "undo ORDERS", "stream restore one"]) {
      const { code, stderr } = await runRelight(home, [...command.split(" "), ...flags]);
      assert.equal(code, 2, stderr);
      assert.ok(stderr.includes(`--agent-config ${file} instead of --config`), stderr);
    }
    assert.equal(summaryOf(await runRelight(home, ["restore", "latest", ...flags, "--json"])).exit_code, 2);

    writeFileSync(file, JSON.stringify({ name: "ORDERS", metadata: { repository: "shop" } }, null, 1));
    assert.doesNotMatch(
      (await runRelight(home, ["restore", "latest", ...flags])).stderr,
      /is a Relight configuration file/,
    );
  }));

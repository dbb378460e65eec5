import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { RecoveryCluster } from "../../test/support/recovery-cluster.ts";
import { pasteIntoShell, runRelight } from "../../test/support/relight-process.ts";
import { createConsumer } from "../../test/support/stream-setup.ts";

describe("a cluster whose backups are in a repository", () => {
  for (const forced of [false, true]) {
    it(`gets a lost stream back${forced ? " after a forced removal" : ""}`, async () => {
      await using on = await RecoveryCluster.start({ version: "2.15", size: 4 });
      const relight = async (code: number, ...words: readonly string[]): Promise<string> => {
        const run = await runRelight(on.directory, [...words, "--password-file", on.at("password")]);
        assert.equal(run.code, code, run.stdout + run.stderr);
        return run.stdout;
      };
      const repository = on.at("repository");
      const server = ["--server", on.cluster.node("n1").url];
      const system = [...server, "--system-user", "sys", "--system-password", "sys", "--yes"];
      await writeFile(on.at("password"), "secret");
      await on.fillOneOn("n4", "LOG");
      await createConsumer(on.nc, "LOG", { durable_name: "idle", inactive_threshold: 3_600e9 });
      await relight(0, "init", "-r", repository);
      await relight(0, "backup", "-r", repository, ...server);
      // A stream without a backup speaks against the removal.
      if (forced) await on.fillOneOn("n4", "UNSAVED");
      const [before = assert.fail()] = await on.contents("LOG");
      await on.cluster.wipe("n4");
      await on.reconnect();
      await on.elected();

      if (forced) {
        const removed = await relight(
          3,
          "server",
          "raft",
          "peer-remove",
          "n4",
          "--force",
          "n4",
          "-r",
          repository,
          ...system,
        );
        assert.match(removed, /relight cluster apply --gone n4 -r /);
        const result = await relight(
          0,
          "cluster",
          "apply",
          "--backups",
          repository,
          "--lift-inactive-threshold",
          ...system,
        );
        assert.match(result, /"idle" is restored without its inactive_threshold/);
        assert.equal((await on.session.api.streamInfo("LOG")).state.messages, 400);
        return;
      }
      // The agent's file names the repository of this cluster. Another address may be another cluster.
      const { url } = on.cluster.node("n1");
      await writeFile(on.at("sys.json"), JSON.stringify({ url, user: "sys", password: "sys" }));
      const file = `server: ${url}\nsystem_context: sys.json\nrepository: repository\npassword_file: password\n`;
      await writeFile(on.at("relight.yaml"), file);
      const plan = async (flags: string): Promise<string> => {
        const variables = { RELIGHT_CONFIG: on.at("relight.yaml"), RELIGHT_REPOSITORY: on.at("other") };
        return (await pasteIntoShell(on.directory, `relight cluster plan --gone n4 --json ${flags}`, variables)).stdout;
      };
      assert.match(await plan(""), /"kind": ?"restore/);
      const elsewhere = await plan(`-s ${on.cluster.node("n2").url} --system-context sys.json`);
      assert.match(elsewhere, /"steps"/);
      assert.doesNotMatch(elsewhere, /"kind": ?"restore/);

      const result = await relight(0, "cluster", "apply", "--gone", "n4", "-r", repository, ...system);
      assert.match(result, /Note: APP\/LOG: .*consumer "idle".*--lift-inactive-threshold/);
      assertSameStream(before, (await on.contents("LOG"))[0] ?? assert.fail(), { rolledBackToAckFloor: true });
      assert.match(await relight(0, "snapshots", "-r", repository), /^RESTORE APP\/LOG .*: created with 400 messages/m);
      await relight(0, "backup", "-r", repository, "--fail-until-released", ...server);
    });
  }
});

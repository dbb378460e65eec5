import assert from "node:assert/strict";
import { readFile, rename, writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { LoadFailureScene, systemFlags } from "../../test/support/load-failure-scene.ts";
import { PageClient } from "../../test/support/page-client.ts";
import { testedVersions, widens } from "../../test/support/tested-versions.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { openNamedAccount } from "../jetstream/accounts/connect-accounts.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import { openRepository } from "../library/backup-repository.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

const refusal = /failed to load stream "ORDERS", but the stream's files are still on disk/;
const location = /On server n1, copy <store_dir>\/jetstream\/APP\/streams\/ORDERS to/;
const warning = /may have failed to load/;

describe("a stream that failed to load", () => {
  it("gets its warning on a single server that has a cluster name", async () => {
    await using scene = await LoadFailureScene.start({ version: "2.12", config: "cluster { name: prod }" });
    await scene.restartWithEmptyMeta();
    assert.match(await scene.relight(0, "undo", "--dry-run", "ORDERS"), warning);
    assert.match(await scene.relight(16, "backup"), warning);
    assert.match(await scene.relight(1, "undo", "ORDERS", "--yes", ...systemFlags), refusal);
  });

  for (const version of testedVersions(["2.12"], "2.10", "2.15")) {
    it(`is reported, is not overwritten, and is restored once its directory is moved aside (${version})`, async () => {
      await using scene = await LoadFailureScene.start({ version });
      await scene.run(0, "stream", "backup", "ORDERS", scene.path("stream"), "-s", scene.url());
      await scene.run(0, "account", "backup", scene.path("config"), "--layout", "config", "-s", scene.url());
      await scene.restartWithEmptyMeta();
      const files = await scene.readFiles();

      // No backup has seen the failure yet.
      const undo = await scene.relight(1, "undo", "ORDERS", "--yes", ...systemFlags);
      assert.match(undo, refusal);
      assert.match(undo, location);
      const backup = await scene.relight(3, "backup", ...systemFlags);
      assert.match(backup, refusal);
      assert.match(backup, /restart the server with the correct key/);
      assert.match(backup, location);
      assert.doesNotMatch(backup, /relight undo|no longer exists on the server/);
      assert.match(await scene.run(1, "status", "-r", scene.path("repository")), /failed to load/);
      const list = await scene.relight(0, "undo", ...systemFlags);
      assert.match(list, /Failed to load \(not deleted\): ORDERS/);
      assert.match(list, location);
      assert.doesNotMatch(list, /relight undo/);

      for (const args of [["ORDERS"], ["ORDERS", "--if-exists", "side-by-side"], ["OTHER", "--as", "ORDERS"]]) {
        assert.match(await scene.relight(1, "restore", "latest", ...args, ...systemFlags), refusal);
      }
      const connection = ["-s", scene.url(), ...systemFlags];
      assert.match(await scene.run(1, "stream", "restore", scene.path("stream"), ...connection), refusal);
      const ofAccount = ["account", "restore", scene.path("config"), "--if-exists", "skip"];
      assert.match(await scene.run(3, ...ofAccount, ...connection), refusal);
      await assertLibraryAndWebRefuse(scene);
      assert.deepEqual(await scene.readFiles(), files);

      await rename(scene.streamDirectory, scene.path("aside"));
      assert.doesNotMatch(await scene.relight(0, "undo", "ORDERS", "--yes", ...systemFlags), /failed to load/);
      assert.equal(await scene.countMessages("ORDERS"), 20);
      assert.equal(await scene.countMessages("OTHER"), 2);
      assert.equal(await scene.countMessages("ORDERS", "decoy"), 3);
    });
  }

  for (const version of testedVersions(["2.15"], "2.10", "2.12")) {
    it(`survives a restore of all accounts while the encryption key is wrong (${version})`, async () => {
      await using scene = await LoadFailureScene.start({ version, encryptionKey: "correct key" });
      const allAccounts = ["--all-accounts", "--exclude", "DECOY/*", ...systemFlags];
      await scene.relight(0, "backup", ...allAccounts);
      await scene.restartWithKey("wrong key");
      const files = await scene.readFiles();

      assert.match(await scene.relight(3, "backup", ...allAccounts), refusal);
      const restore = ["restore", "latest", "--all-accounts", ...systemFlags];
      assert.match(await scene.relight(3, ...restore, "--dry-run"), refusal);
      assert.match(await scene.relight(1, ...restore, "--yes"), refusal);
      assert.match(await scene.relight(1, "undo", "APP/ORDERS", "--yes", "--all-accounts", ...systemFlags), refusal);
      assert.deepEqual(await scene.readFiles(), files);

      await scene.restartWithKey("correct key");
      assert.equal(await scene.countMessages("ORDERS"), 25);
      assert.equal(await scene.countMessages("ORDERS", "decoy"), 3);
      await scene.relight(0, "backup", ...allAccounts);
    });
  }

  it("is mentioned without a system account, but only after a restart", async () => {
    await using scene = await LoadFailureScene.start({ version: "2.15" });
    {
      await using session = await scene.connect();
      await session.api.deleteStream("OTHER");
    }
    assert.doesNotMatch(await scene.relight(16, "backup"), warning);
    await scene.restartWithEmptyMeta();

    assert.match(await scene.relight(16, "backup"), warning);
    const list = await scene.relight(0, "undo");
    assert.match(list, /ORDERS disappeared after .* may have failed to load/);
    assert.match(list, /OTHER was deleted/);
    const merge = await scene.relight(0, "restore", "latest", "--if-exists", "merge", "--dry-run");
    assert.match(merge, /missing from the server: ORDERS\. The stream may have failed to load/);
    // The backup has recorded a deletion, which must not override the health check.
    assert.match(await scene.relight(1, "undo", "ORDERS", "--yes", ...systemFlags), refusal);
    const badLogin = ["--system-user", "sys", "--system-password", "wrong"];
    assert.match(await scene.relight(0, "undo", "OTHER", "--yes", ...badLogin), /Cannot check for streams that failed/);
  });

  const repairs = ["2.10", "2.12", "2.15"].flatMap((version) => [
    { version },
    { version, encryptionKey: "correct key" },
  ]);
  for (const options of repairs) {
    it(`is repaired by creating it, as the hint says: ${JSON.stringify(options)}`, widens, async () => {
      await using scene = await LoadFailureScene.start(options);
      await scene.restartWithEmptyMeta();
      await scene.relight(3, "backup", ...systemFlags);
      await scene.run(0, "export-dir", "latest", scene.path("saved"), "ORDERS", "-r", scene.path("repository"));
      {
        await using session = await scene.connect();
        await session.api.createStream(
          JSON.parse(await readFile(scene.path("saved/ORDERS/backup.json"), "utf8")).config,
        );
      }
      await scene.server.restart();

      await using session = await scene.connect();
      const { state } = await session.api.streamInfo("ORDERS");
      assert.deepEqual([state.messages, state.consumer_count], [25, 1]);
      await scene.relight(0, "backup", ...systemFlags);
    });
  }

  it("raises an alarm in the agent, which ends after the repair", widens, async () => {
    await using scene = await LoadFailureScene.start({ version: "2.15", encryptionKey: "correct key" });
    await writeFile(scene.path("sys.json"), JSON.stringify({ url: scene.server.url, user: "sys", password: "sys" }));
    await scene.restartWithKey("wrong key");
    const settings = [`server: ${scene.url()}`, `system_context: ${scene.path("sys.json")}`, "repository: repository"];
    const [port] = await freePorts(1);
    settings.push(`listen: ${port}`, "rpo: 20s", "drill: {every: never}");
    await using agent = new AgentProcess(scene.directory, scene.path("relight.yaml"), settings);
    await agent.says("alarm", /APP\/ORDERS failed to load/);
    await scene.restartWithKey("correct key");
    await agent.says("alarm-ended", /APP\/ORDERS failed to load/);
    assert.deepEqual(
      agent.lines.filter(({ text }) => /disappeared|no longer exists on the server/.test(text)),
      [],
    );
  });
});

async function assertLibraryAndWebRefuse(scene: LoadFailureScene): Promise<void> {
  const [server, system] = [
    { server: scene.url(), context: false },
    { server: scene.url("sys"), context: false },
  ] as const;
  const library = await openRepository(scene.path("repository"));
  await assert.rejects(library.restore(server, { streams: ["ORDERS"], system }), { code: "STREAM_NOT_LOADED" });

  const logins = {
    users: [{ label: "app", settings: () => resolveConnectionSettings(server, {}) }],
    system: resolveConnectionSettings(system, {}),
  };
  await using page = await PageClient.open(await Repository.open(new DiskStore(scene.path("repository")), {}), {
    openAccount: (identity) => openNamedAccount({}, logins, { identity, purpose: "restore" }),
  });
  const answer = await page.post("/api/undo/plan", { account: "APP", stream: "ORDERS" }, 409);
  assert.match(JSON.stringify(answer), /STREAM_NOT_LOADED/);
}

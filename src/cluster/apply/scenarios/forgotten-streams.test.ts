/** Streams that servers forget, or delete from their own disks without being asked. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { loadStream } from "../../../../test/support/cluster-harness/load-stream.ts";
import { assertRecovered, stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { JsApiError, jsRequest } from "../../../../test/support/js-request.ts";
import { openTestSession } from "../../../../test/support/open-test-session.ts";
import { readStream } from "../../../../test/support/read-stream.ts";
import { testedVersions, widens } from "../../../../test/support/tested-versions.ts";
import { backupAccount } from "../../../backup/account/backup-account.ts";
import { LocalServer } from "../../../drill/servers/local-server.ts";

/** Retries, because servers that were just started may not answer. */
async function deleteStream(nc: NatsConnection, stream: string): Promise<void> {
  await eventually(() =>
    assert.rejects(
      jsRequest(nc, `STREAM.DELETE.${stream}`),
      (error) => error instanceof JsApiError && error.code === 404,
    ),
  );
}

async function killAll({ cluster }: RecoveryScene): Promise<void> {
  await Promise.all(cluster.servers.map((server) => server.kill()));
  await Promise.all(cluster.servers.map((server) => server.launch()));
  await cluster.ready();
}

for (const version of testedVersions(["2.15"], "2.10")) {
  describe(`streams that a cluster of ${version} forgets`, () => {
    it(
      "a single server joins a new cluster and deletes its streams: Relight mentions the backups, and restores the named ones",
      widens,
      async () => {
        const directory = await mkdtemp(join(tmpdir(), "relight-alone-"));
        await using cleanup = new AsyncDisposableStack();
        cleanup.defer(() => rm(directory, { recursive: true, force: true, maxRetries: 5 }));
        const storeDirectory = join(directory, "store");
        const alone = await LocalServer.start({ version, name: "n1", systemAccount: true, storeDirectory });
        cleanup.use(alone);
        const session = await openTestSession(alone.url);
        const nc = session.api.connection;
        for (const name of ["FIRST", "SECOND"]) await loadStream(nc, { name });
        const contents = [await readStream(nc, "FIRST"), await readStream(nc, "SECOND")];
        const backup = join(directory, "all");
        const { results } = await backupAccount(session, { directory: backup, tool: "relight test" });
        assert.deepEqual(
          results.map(({ status }) => status),
          ["backed-up", "backed-up"],
        );
        await session[Symbol.asyncDispose]();
        await alone.terminate("SIGTERM");
        const node = (name: string) => (name === "n1" ? { storeDirectory } : {});
        await using scene = await RecoveryScene.start({ version, node });
        scene.bring(contents, backup);
        const { total } = await jsRequest<{ total: number }>(await scene.connect(), "STREAM.NAMES");
        assert.equal(total, 0, "the cluster knows none of them");
        const home = (stream: string): string => join(storeDirectory, "jetstream", "APP", "streams", stream);
        // Half a minute after its start, the server deletes streams that the meta group does not know.
        while (existsSync(home("FIRST")) || existsSync(home("SECOND"))) await sleep(500);
        const blank = await scene.recover();
        assert.equal(blank.status, "left", blank.summary);
        assert.match(blank.plan?.notes.join() ?? "", /only in backups: FIRST and SECOND\. .*--restore/);
        const outcome = await scene.recover({ restore: ["APP/FIRST", "APP/SECOND"] });
        assertRecovered(outcome);
        assert.deepEqual(stepsDone(outcome), ["restore:APP/FIRST", "restore:APP/SECOND"]);
        // The backup is from a single server. From a 2.15 cluster, consumers would resume at their acknowledgement floor.
        await scene.assertSame("FIRST");
        await scene.assertSame("SECOND");
      },
    );

    it("all nodes are killed at once: nothing is forgotten, and missing streams are restored if they are named", async () => {
      await using scene = await RecoveryScene.start({ version });
      for (const name of ["FIRST", "SECOND", "THIRD"]) await scene.load({ name, num_replicas: 3 });
      await scene.backUp();
      await scene.remember();
      for (let round = 0; round < 3; round++) await killAll(scene);
      assert.equal((await scene.recover()).status, "whole");
      for (const name of ["FIRST", "SECOND", "THIRD"]) await scene.assertSame(name);
      // This looks like the fault of 2.10.20 to 2.10.22: restarted servers no longer know a stream.
      await killAll(scene);
      await deleteStream(await scene.connect(), "SECOND");
      const stuck = await scene.recover({}, { maxWaitMs: 5_000 });
      assert.deepEqual(stuck.steps, []);
      assert.match(JSON.stringify(stuck.left), /restore:APP\/SECOND.*cannot tell whether this was intentional/);
      const outcome = await scene.recover({ restore: ["APP/SECOND"] });
      assertRecovered(outcome);
      assert.deepEqual(stepsDone(outcome), ["restore:APP/SECOND", "scale-up:APP/SECOND"]);
      for (const name of ["FIRST", "THIRD"]) await scene.assertSame(name);
      await scene.assertRestored("SECOND");
    });
  });
}

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../../test/support/eventually.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { runRelight } from "../../../../test/support/relight-process.ts";
import { createConsumer, createStream } from "../../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../../test/support/tested-versions.ts";
import { UndoScene } from "../../../../test/support/undo-scene.ts";
import { Repository } from "../../../repository/repository.ts";
import { DiskStore } from "../../../repository/store/disk/disk-store.ts";

for (const version of testedVersions(["2.12"], "2.10")) {
  describe(`a consumer that has restarted with its stream after a lost disk, on ${version}`, () => {
    it("CU-12: receives its unfinished messages and no others, also after a backup of the new stream", async () => {
      await using on = await RecoveryCluster.start({ version, size: 3 });
      const repository = await Repository.init(new DiskStore(on.at("repository")), undefined);
      await createStream(on.nc, { name: "AUDIT", subjects: ["AUDIT.>"], num_replicas: 1 });
      const before = new UndoScene("AUDIT", on.session, repository);
      await createConsumer(on.nc, "AUDIT", { durable_name: "worker" });
      const oldTexts = await before.publish(30);
      await before.consume("worker", 20);
      await before.backUp();
      await on.goodDay();

      const [home = ""] = await on.homes("AUDIT");
      await on.cluster.wipe(home);
      await on.cluster.node(home).launch();
      await on.cluster.ready();
      await on.reconnect();
      await on.elected("AUDIT");
      await eventually(() => jsRequest(on.nc, "CONSUMER.INFO.AUDIT.worker"));
      const after = new UndoScene("AUDIT", on.session, repository);
      await after.publish(10);
      await after.consume("worker", 10);
      await after.backUp();

      const system = ["-s", on.cluster.url, "--system-user", "sys", "--system-password", "sys"];
      const places = ["-r", on.at("repository"), "--ledger", on.at("ledger.json")];
      const words = ["cluster", "apply", "--if-exists", "merge", "--yes", ...system, ...places];
      const run = await runRelight(on.directory, words);
      assert.equal(run.code, 0, run.stdout + run.stderr);
      assert.match(run.stdout, /Up to 10 messages may be delivered twice to consumer "worker"/);
      assert.doesNotMatch(run.stdout, /was ahead|may have skipped/);
      assert.deepEqual(await after.consumeAll("worker", 10), oldTexts.slice(20));
    });
  });
}

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { clusterVersions } from "../../../../test/support/cluster-versions.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { restoreStreams } from "../../../../test/support/flat-restores.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { readBackup } from "../../../archive/read-backup.ts";
import { backupAccount } from "../../../backup/account/backup-account.ts";
import { directorySources } from "../../../source/directory-source.ts";
import type { ClusterState } from "../../state/cluster-state.ts";
import { emptyLedger } from "../../state/ledger.ts";
import { mergeLedger } from "../../state/merge-ledger.ts";
import { regressions } from "../../state/regressions.ts";
import { creationTimes } from "../../state/stream-identity.ts";

for (const version of clusterVersions("2.9", "2.15", "2.10")) {
  describe(`a stream restored to three replicas, nats-server ${version}`, () => {
    it("LG-20: keeps its identity under every leader, and earlier backups still cover it", async () => {
      await using on = await RecoveryCluster.start({ version, size: 3 });
      await on.fillReplicated("ORDERS", 3);
      await backupAccount(on.session, { directory: on.at("all"), tool: "test" });
      await on.session.api.deleteStream("ORDERS");
      const stored = await readBackup(on.at("all"));
      const [result] = await restoreStreams(on.session, {
        sources: directorySources(stored),
        ifExists: "fail",
        tool: "test",
      });
      assert.equal(result?.status, "restored");

      const stateNow = async (): Promise<ClusterState> => {
        await on.elected("ORDERS");
        return { format: "relight-cluster-picture", formatVersion: 1, earlier: null, later: await on.probe() };
      };
      const first = await stateNow();
      const ledger = mergeLedger(emptyLedger, first);
      const stream = first.later.accounts.flatMap(({ streams }) => streams).find(({ name }) => name === "ORDERS");
      assert.ok(stream && creationTimes(stream).length > 1, "each replica has a creation time of its own");
      const [before] = await on.homes("ORDERS");
      await eventually(async () => {
        await on.nc.request("$JS.API.STREAM.LEADER.STEPDOWN.ORDERS", "", { timeout: 5_000 });
        await on.elected("ORDERS");
        assert.notEqual((await on.homes("ORDERS"))[0], before);
      }, 300);
      const signs = regressions(ledger, await stateNow()).filter(({ kind }) => kind !== "consumer-reset");
      assert.deepEqual(signs, []);
    });
  });
}

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../../test/support/eventually.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { createConsumer } from "../../../../test/support/stream-setup.ts";
import { UndoScene } from "../../../../test/support/undo-scene.ts";
import { backupToRepository } from "../../../backup/repository/backup-to-repository.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import { Repository } from "../../../repository/repository.ts";
import { DiskStore } from "../../../repository/store/disk/disk-store.ts";
import { clusterStateOf } from "../../state/cluster-state.ts";
import { emptyLedger } from "../../state/ledger.ts";
import { mergeLedger } from "../../state/merge-ledger.ts";
import { regressions } from "../../state/regressions.ts";

describe("a memory consumer whose server restarts", () => {
  it("is reported by the ledger and by the next backup, because it skips its backlog", async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 3 });
    const repository = await Repository.init(new DiskStore(on.at("repository")), undefined);
    const scene = await new UndoScene("ORDERS", on.session, repository).create();
    const config = { ack_policy: "explicit", deliver_policy: "new", num_replicas: 1 } as const;
    await createConsumer(on.nc, "ORDERS", { ...config, durable_name: "worker", mem_storage: true });
    await createConsumer(on.nc, "ORDERS", { ...config, durable_name: "intact" });
    const readInfo = (name: string): Promise<ConsumerInfo> =>
      eventually(() => jsRequest<ConsumerInfo>(on.nc, `CONSUMER.INFO.ORDERS.${name}`));
    await scene.publish(30);
    await scene.consume("worker", 10);
    await scene.backUp();
    const ledger = mergeLedger(emptyLedger, clusterStateOf(await on.probe()));
    // The server restarts the consumer at the end of its own replica.
    await eventually(async () => assert.equal((await readInfo("worker")).num_pending, 20));

    const server = on.cluster.node((await readInfo("worker")).cluster?.leader ?? "");
    await server.terminate("SIGTERM");
    await server.launch();
    await on.cluster.ready();
    await on.reconnect();
    await on.elected("ORDERS");
    await Promise.all([readInfo("worker"), readInfo("intact")]);

    await eventually(async () => {
      const signs = regressions(ledger, clusterStateOf(await on.probe()));
      assert.deepEqual(
        signs.map(({ consumer, lostPosition }) => [consumer, lostPosition?.kind]),
        [["worker", "skipped"]],
      );
    });
    const { snapshot } = await backupToRepository(repository, on.session, { tool: "test" });
    assert.match(snapshot.unexpected.map(({ text }) => text).join("\n"), /^consumer "worker" lost its position/);
  });
});

/** Consumers with one replica on a replicated stream, whose server loses their state. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../../test/support/eventually.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { createConsumer } from "../../../../test/support/stream-setup.ts";
import { UndoScene } from "../../../../test/support/undo-scene.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import { Repository } from "../../../repository/repository.ts";
import { DiskStore } from "../../../repository/store/disk/disk-store.ts";

/** The cluster places a consumer on any server, so it is created until it lands on the wanted one. */
async function createOn(on: RecoveryCluster, server: string, name: string, config: object): Promise<void> {
  for (let attempt = 0; attempt < 60; attempt++) {
    await createConsumer(on.nc, "ORDERS", { durable_name: name, ack_policy: "explicit", num_replicas: 1, ...config });
    const { cluster } = await eventually(() => jsRequest<ConsumerInfo>(on.nc, `CONSUMER.INFO.ORDERS.${name}`));
    if (cluster?.leader === server) return;
    await jsRequest(on.nc, `CONSUMER.DELETE.ORDERS.${name}`);
  }
  assert.fail(`${name} was never placed on ${server}`);
}

const cases = [
  { version: "2.12", inMemory: false, isBackedUpSince: false },
  { version: "2.15", inMemory: false, isBackedUpSince: true },
  { version: "2.15", inMemory: true, isBackedUpSince: true },
] as const;

describe("a recovery of consumer positions", () => {
  for (const { version, inMemory, isBackedUpSince } of cases) {
    const failure = inMemory ? "a restart" : "a lost disk";
    it(`CP-150: after ${failure} on ${version}, the workers get exactly their unfinished messages`, async () => {
      await using on = await RecoveryCluster.start({ version, size: 3 });
      const repository = await Repository.init(new DiskStore(on.at("repository")), undefined);
      const orders = (): UndoScene => new UndoScene("ORDERS", on.session, repository);
      const scene = await orders().create();
      await on.fillReplicated("OTHER", 3);
      await createOn(on, "n2", "fresh", { deliver_policy: "new" });
      await createOn(on, "n2", "all", { mem_storage: inMemory });
      await createOn(on, "n3", "bystander", { deliver_policy: "new" });
      const names = ["fresh", "all", "bystander"];
      const texts = await scene.publish(30);
      for (const name of names) await scene.consume(name, 20);
      await scene.backUp();
      await on.goodDay();
      const { created } = await on.session.api.streamInfo("OTHER");

      if (inMemory) await on.cluster.node("n2").terminate("SIGTERM");
      else await on.cluster.wipe("n2");
      await on.cluster.node("n2").launch();
      await on.cluster.ready();
      await on.reconnect();
      await on.elected("ORDERS", "OTHER");
      if (isBackedUpSince) await orders().backUp();

      const outcome = await on.recover({ ifExists: "merge" }, { repository });
      assert.equal(outcome.status, "recovered", JSON.stringify(outcome));
      assert.deepEqual(
        outcome.steps.map(({ id }) => id),
        ["restore-consumers:APP/ORDERS"],
      );
      assert.deepEqual(await orders().texts(), texts);
      for (const name of names) assert.deepEqual(await orders().consumeAll(name, 10), texts.slice(20), name);
      assert.equal((await on.session.api.streamInfo("OTHER")).created, created);
    });
  }
});

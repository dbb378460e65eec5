import assert from "node:assert/strict";
import { it } from "node:test";
import { letTimePass, MergeScene } from "../../../test/support/memory-jetstream/merge-scene.ts";
import { targetOf } from "../../../test/support/swap-model/fake-backup.ts";
import { FakeServer } from "../../../test/support/swap-model/fake-server.ts";
import { setAside } from "../../jetstream/set-aside-config.ts";
import { inRepository } from "../journal/safety/in-repository.ts";
import { executeRestore } from "../send/execute-restore.ts";
import { prepareRollback } from "./rollback.ts";
import type { TakenStream } from "./swap-order.ts";

it("a rollback restores the messages of every deleted stream, with the configuration of the first", async () => {
  const scene = new MergeScene();
  const { server, repository } = scene;
  const store = inRepository(server.session, { repository, tool: "test" });
  const taken: TakenStream[] = [];
  const published: string[] = [];
  for (const description of ["original", "second", "third"]) {
    await letTimePass();
    server.create(setAside({ name: "ORDERS", subjects: ["orders.>"], description }, "blocked"));
    published.push(...scene.publish(2));
    scene.stream.setConsumer("worker", description === "original" ? 1 : 2, {
      durable_name: "worker",
      ack_policy: "explicit",
    });
    const info = scene.stream.info();
    const [saved] = await store.save({}, [info], {});
    taken.push({ info, saved: saved!, consumers: [] });

    for (const mayClose of [false, true]) {
      server.streams.clear();
      const sending = { taken, mayClose, findLatecomer: async () => undefined };
      await executeRestore(
        server.session,
        await prepareRollback(sending, targetOf(new FakeServer()), { keepOrder: true }),
        {},
      );
      const { texts, config } = scene.stream;
      const subject = mayClose ? "_RELIGHT.RESTORED.orders.>" : "orders.>";
      assert.deepEqual([texts, config.description, config.subjects], [published, "original", [subject]]);
      // To keep the order, the consumer resumes at the first message that it has missed.
      assert.equal(scene.stream.consumers.get("worker")?.delivered.stream_seq, 1);
    }
  }
});

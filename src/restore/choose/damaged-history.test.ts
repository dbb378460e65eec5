import assert from "node:assert/strict";
import { it } from "node:test";
import { MergeScene, outcomeText } from "../../../test/support/memory-jetstream/merge-scene.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { planFallback } from "../../maintenance/verify/plan-fallback.ts";

interface Past {
  readonly config?: Partial<StreamConfig>;
  /** What happens before each of the older backups. */
  readonly events: readonly ((scene: MergeScene) => unknown)[];
}

const publish = (scene: MergeScene): unknown => scene.publish(20);

const listPacks = async ({ repository }: MergeScene): Promise<Set<string>> =>
  new Set((await repository.store.list("packs/")).map((pack) => pack.name));

const pasts: Readonly<Record<string, Past>> = {
  "a queue": { config: { retention: "workqueue" }, events: [publish, publish, publish] },
  "a queue with filtered consumers": {
    config: { retention: "workqueue" },
    events: [
      (scene) => {
        scene.publish(1);
        scene.publish(1, "orders.b");
        for (const name of ["a", "b"]) scene.stream.setConsumer(name, 0, { filter_subject: `orders.${name}` });
      },
      (scene) => {
        scene.stream.remove(1, 2);
        scene.stream.setConsumer("a", 1);
        Object.assign(scene.stream.setConsumer("b", 2).delivered, { consumer_seq: 1 });
        publish(scene);
      },
      publish,
    ],
  },
  "a lowered limit": {
    events: [
      publish,
      publish,
      (scene) => [scene.configure({ max_msgs: 39 }), scene.stream.purgeBelow(2)],
      publish,
      publish,
    ],
  },
  "a small removal": { events: [publish, publish, (scene) => scene.stream.remove(5), publish] },
  "an older loss": { events: [publish, (scene) => [scene.recreate(), publish(scene)], publish] },
};

for (const [name, { config, events }] of Object.entries(pasts)) {
  it(`MG-66: a damaged older backup does not block the undo of a loss after ${name}`, async () => {
    for (const [lostBackup, keepsRecord] of [...events.keys()].flatMap((at) => [
      [at, false] as const,
      [at, true] as const,
    ])) {
      const scene = new MergeScene(config);
      let lostPacks = new Set<string>();
      for (const [index, event] of events.entries()) {
        event(scene);
        const earlierPacks = await listPacks(scene);
        const { record } = await scene.backUp();
        if (index !== lostBackup) continue;
        lostPacks = (await listPacks(scene)).difference(earlierPacks);
        assert.ok(lostPacks.has(`packs/${record.pack}`));
        if (keepsRecord) lostPacks.delete(`packs/${record.pack}`);
      }
      await scene.loseObjects(lostPacks);
      publish(scene);
      await scene.backUp();
      const { texts } = scene.stream;
      scene.stream.purge();
      await scene.backUp();

      assert.equal(outcomeText(await scene.undo()), "restored", `backup ${lostBackup}`);
      assert.deepEqual(scene.stream.texts.slice(-texts.length), texts, `backup ${lostBackup}`);
    }
  });
}

it("offers the intact backup before the second loss of an incident whose first backup is damaged", async () => {
  const scene = new MergeScene();
  publish(scene);
  await scene.backUp();
  const lostPacks = await listPacks(scene);
  scene.stream.purge();
  publish(scene);
  const { takenAt } = await scene.backUp();
  scene.stream.purge();
  await scene.backUp();
  await scene.loseObjects(lostPacks);

  const offered = await planFallback(scene.repository, { purpose: "undo", snapshot: "latest", streams: [scene.name] });
  assert.deepEqual(offered.map(({ usable }) => usable?.entry.takenAt).toSorted(), [takenAt, undefined]);
});

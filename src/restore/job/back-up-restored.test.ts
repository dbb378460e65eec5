import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { letTimePass, MergeScene, outcomeText } from "../../../test/support/memory-jetstream/merge-scene.ts";
import { sketchEntry } from "../../../test/support/sketch-backup.ts";
import { messagesOf } from "../../formats/message-batches.ts";
import type { Stay } from "../../repository/known-site.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { readChosenStates } from "../../source/choose-state.ts";
import { drain } from "../../source/read-edited.ts";
import { selectForBackup, type TargetBackups } from "./back-up-restored.ts";

/** The texts that `restore latest` would bring. */
async function latestTexts(scene: MergeScene): Promise<string[]> {
  const state = (await readChosenStates(scene.repository, { snapshot: "latest" })).get("APP/ORDERS") ?? assert.fail();
  const texts: string[] = [];
  await drain(
    scene.source(state.entry).read((batch) => {
      for (const { payload } of messagesOf(batch)) texts.push(Buffer.from(payload).toString());
    }, {}),
  );
  return texts;
}

const replace = (scene: MergeScene, entry: StreamEntry) =>
  scene.undo({ ifExists: "replace" }, { sources: [scene.source(entry)] });

describe("the backup after a restore", () => {
  it("RP-120: makes a replacement the latest state, and a loss before the next backup names its messages", async () => {
    const scene = new MergeScene();
    const texts = scene.publish(1_000);
    const whole = await scene.backUp();
    scene.recreate();
    scene.publish(5);
    await scene.backUp();
    await replace(scene, whole);
    assert.deepEqual([await latestTexts(scene), await scene.openLosses()], [texts, []]);

    const { takenAt } = await scene.lastBackup();
    scene.recreate();
    assert.deepEqual((await scene.backUp()).beforeLosses, [takenAt]);
    await scene.undo();
    assert.deepEqual(scene.stream.texts, texts);
  });

  const accidents: Record<string, (scene: MergeScene) => void> = {
    "a purge": (scene) => scene.stream.purge(),
    "a purge of one subject": (scene) => scene.stream.purge("orders.b"),
    "a purge of the oldest messages": (scene) => scene.stream.purgeBelow(30),
    "a deletion": (scene) => scene.recreate(),
  };
  for (const [name, accident] of Object.entries(accidents)) {
    it(`RP-121: has the merged stream after ${name}, in the segments that were stored before`, async () => {
      const scene = new MergeScene();
      // A smaller segment would be written again with the new messages.
      for (let index = 0; index < 100; index++)
        scene.stream.add(index % 2 ? "orders.a" : "orders.b", `${index}`.padEnd(4_000));
      const before = await scene.repository.readRecord((await scene.backUp()).record);
      accident(scene);
      scene.publish(3);
      assert.equal(outcomeText(await scene.undo()), "restored");
      assert.equal(scene.stream.texts.length, 103);
      assert.deepEqual([await latestTexts(scene), await scene.openLosses()], [scene.stream.texts, []]);
      const after = await scene.repository.readRecord((await scene.backUp()).record);
      assert.deepEqual(after.segments.slice(0, before.segments.length), before.segments);
    });
  }

  it("RP-121: reads only the last of the restored messages from the server", async () => {
    const scene = new MergeScene();
    for (let index = 0; index < 100; index++) scene.stream.add("orders.a", `${index}`.padEnd(4_000));
    const { compared } = await scene.backUp();
    scene.stream.purge();
    await scene.undo();
    // Reading the whole stream would count as a comparison with the server.
    const last = await scene.lastBackup();
    assert.deepEqual([last.messages, last.compared?.at], [100, compared?.at]);
  });

  it("RP-120: keeps the loss open after a merge of a part", async () => {
    const scene = new MergeScene();
    const texts = [...scene.publish(3, "orders.a"), ...scene.publish(3, "orders.b")];
    const { takenAt } = await scene.backUp();
    scene.stream.purge();
    await scene.undo({ cut: { select: { subjects: ["orders.a"] } } });
    assert.deepEqual([await latestTexts(scene), await scene.openLosses()], [texts.slice(0, 3), [takenAt]]);
    await scene.undo();
    assert.deepEqual([await latestTexts(scene), await scene.openLosses()], [texts, []]);
  });

  it("RP-120: lets the next backup warn of restored messages that a limit has removed before a consumer got them", async () => {
    const scene = new MergeScene({ max_msgs: 10 });
    scene.publish(10);
    scene.stream.setConsumer("ship", 0);
    await scene.backUp();
    scene.stream.purge();
    await scene.undo();
    await letTimePass();
    scene.publish(4);
    const { missed = [] } = await scene.backUp();
    assert.deepEqual(
      missed.map(({ consumer, count }) => [consumer, count]),
      [["ship", 4]],
    );
  });

  it("RP-122: only warns if it fails", async () => {
    const scene = new MergeScene();
    const texts = scene.publish(3);
    await scene.backUp();
    scene.server.streams.delete(scene.name);
    scene.deniedWrites = /^snapshots\//;
    const warnings: string[] = [];
    assert.equal(outcomeText(await scene.undo({}, { onUnrecorded: (text) => warnings.push(text) })), "restored");
    assert.deepEqual(scene.stream.texts, texts);
    assert.match(warnings.join("\n"), /^the backup after the restore failed \(cannot write [^\n]*$/);
  });
});

describe("RP-122: the streams that a restore backs up", () => {
  const takenAt = "2027-01-02T00:00:00.000Z";
  const last = sketchEntry({ account: "APP", stream: "ORDERS", takenAt, logins: ["app"] });
  const stay = (since: string, address: string, isRestored?: true): Stay => ({
    since,
    isRestored,
    servers: [{ id: since, name: "n1", addresses: [address] }],
  });
  const emptiedAt = (address: string, since = "2027-01-03"): Partial<TargetBackups> => ({
    site: { id: "prod", stays: [stay("2027-01-01", "prod:4222"), stay(since, address, true)] },
  });
  const creation = { action: "create" } as const;
  const cases: readonly (readonly [string, boolean, Partial<RestoreRecord>, Partial<TargetBackups>?])[] = [
    ["a merge", true, {}],
    ["a creation from an earlier backup", true, { ...creation, backups: ["2027-01-01T00:00:00.000Z"] }],
    ["a creation from the last backup", false, { ...creation, backups: [takenAt] }],
    ["a creation from a part of it", false, { ...creation, compared: [{ backups: [takenAt], missing: 5 }] }],
    ["a stream that has been backed up since", false, { at: "2027-01-01T00:00:00.000Z" }],
    ["a copy under a new name", false, { ...creation, stream: "COPY", copyOf: "ORDERS" }],
    ["a restore to other servers", false, { isElsewhere: true }],
    ["a restore from another site", false, { fromSite: { id: "staging", backups: [] } }],
    ["a merge of the site's set-aside snapshots", true, { fromSite: { id: "prod", backups: [] } }],
    ["a rehearsal with the site's server names", false, {}, emptiedAt("laptop:4222")],
    ["such servers after their first backup", true, {}, emptiedAt("laptop:4222", "2027-01-01T12")],
    ["a merge after a lost disk", true, {}, emptiedAt("prod:4222")],
    ["a merge into a renamed account", true, { account: "SHOP", fromAccount: "APP" }, { logins: ["app"] }],
    ["a merge into an account that nobody backs up", false, { account: "TEST", fromAccount: "APP" }],
  ];
  for (const [name, isSelected, fields, target] of cases) {
    it(`${isSelected ? "include" : "exclude"} ${name}`, () => {
      const after = { created: takenAt, messages: 1, lastSequence: 1, lastTime: takenAt };
      const merge = { account: "APP", stream: "ORDERS", action: "merge", backups: [], returned: 1, after } as const;
      const record = { ...merge, at: "2027-01-04T00:00:00.000Z", undoes: [], isElsewhere: false, ...fields };
      const backups = {
        entries: new Map([[keyOf(last), last]]),
        saved: new Map(),
        site: { id: "prod", stays: [] },
        logins: [],
        ...target,
      };
      assert.deepEqual(selectForBackup([record], backups), isSelected ? [record] : []);
    });
  }
});

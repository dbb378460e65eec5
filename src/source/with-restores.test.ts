import assert from "node:assert/strict";
import { it } from "node:test";
import { letTimePass, MergeScene } from "../../test/support/memory-jetstream/merge-scene.ts";
import { RestoreLog } from "../restore/job/restore-log.ts";
import { type Moment, readChosenStates } from "./choose-state.ts";

it("latest warns of the messages that a replacement has discarded, and names the time without them", async () => {
  const scene = new MergeScene();
  const choose = async (moment: Partial<Moment> = {}) =>
    (await readChosenStates(scene.repository, { snapshot: "latest", ...moment })).get("APP/ORDERS") ?? assert.fail();
  const replace = async (entry: Parameters<MergeScene["source"]>[0]) => {
    // Without a tool name, the log takes no backup afterwards, as earlier releases did.
    await using log = new RestoreLog(scene.server.session, { repository: scene.repository });
    await scene.undo({ ifExists: "replace" }, { sources: [scene.source(entry)], shared: { log } });
  };
  scene.publish(1);
  const first = await scene.backUp();
  scene.publish(1);
  const second = await scene.backUp();
  await replace(second);
  assert.equal((await choose()).warnings, undefined);

  await replace(first);
  assert.deepEqual(scene.stream.texts, ["m1"]);
  await letTimePass();
  const { entry, warnings } = await choose();
  const [, time = assert.fail(String(warnings))] =
    /a restore discarded .* pass --at (\S+)$/.exec(String(warnings)) ?? [];
  assert.deepEqual([entry.messages, (await choose({ at: new Date(time) })).entry.messages], [2, 1]);

  await scene.backUp();
  assert.equal((await choose()).warnings, undefined);
});

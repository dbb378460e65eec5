import assert from "node:assert/strict";
import { it } from "node:test";
import { changeOf, RepositoryScene, rangeLogName, smallLogName } from "../../../test/support/repository-scene.ts";
import { copyLog } from "./copy-log.ts";

it("a copy deletes its small log objects only once it has the merged one and that one's snapshot", async (context) => {
  const source = await RepositoryScene.start(context);
  const target = await RepositoryScene.start(context);
  const copyTwice = async () => {
    for (let run = 0; run < 2; run++)
      await copyLog(source.repository, target.repository, { since: 0, onDamaged: (name) => assert.fail(name) });
    return await target.names("logs/");
  };
  await target.snapshot(9);
  const onlyInCopy = await target.log(smallLogName(6, 1, "0000000b"), []);
  const small = await source.log(smallLogName(5, 1), [changeOf("A", 5)]);
  assert.deepEqual(await copyTwice(), [onlyInCopy, small]);
  const id = await source.snapshot(4);
  const merged = await source.log(rangeLogName(small, 1, 4), [changeOf("B", 5), changeOf("A", 5, { heldBy: id })]);
  assert.deepEqual(await copyTwice(), [onlyInCopy, small]);
  await target.snapshot(4, [], { id });
  assert.deepEqual(await copyTwice(), [onlyInCopy, merged]);
  assert.deepEqual(source.deleted(), []);
});

it("a copy takes a chain only once it has the snapshot at which the chain begins", async (context) => {
  const source = await RepositoryScene.start(context);
  const target = await RepositoryScene.start(context);
  const copy = async () => {
    await copyLog(source.repository, target.repository, { since: 0, onDamaged: (name) => assert.fail(name) });
    return await target.names("logs/");
  };
  await target.snapshot(9);
  const { previous } = changeOf("A", 6);
  const names = [
    await source.log(smallLogName(8, 1), [changeOf("A", 8, { number: 5 })]),
    await source.log(smallLogName(5, 2), [changeOf("B", 5, { number: 0, previous })]),
    await source.log(smallLogName(4, 3), [changeOf("B", 4, { number: 1 })]),
  ];
  assert.deepEqual(await copy(), names.slice(0, 1));
  await target.snapshot(5.5);
  assert.deepEqual(await copy(), names);
});

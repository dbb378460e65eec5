import assert from "node:assert/strict";
import { it } from "node:test";
import { entryOf, hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { oldLogLine, packBytes, pruneTwice, SharedPacksStory } from "../../../test/support/shared-packs-story.ts";
import type { Repository } from "../../repository/repository.ts";
import { forgetBackups } from "../../repository/retention/forget.ts";
import { holdSnapshot } from "../../repository/retention/holds.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { writeRelease } from "../../repository/snapshots/releases.ts";
import { copySnapshots } from "./copy-snapshots.ts";
import { findWantedBackups } from "./wanted-backups.ts";

const tool = "relight test";
const policy = { last: 9, perStream: [{ match: "LOGS", last: 1 }] };

async function expiredStreams(repository: Repository): Promise<readonly string[]> {
  const snapshots = await Array.fromAsync(await repository.snapshots(), (name) => repository.readSnapshot(name));
  return snapshots.map(({ expired = [] }) => expired.map(({ stream }) => stream).join());
}

it("RT-17: a copy takes no backup that has expired or that its policy removes, and frees those that it has", async () => {
  await using story = await SharedPacksStory.start();
  const { erasure } = story;
  const source = erasure.repository;
  const [early, filtered, late] = await Array.fromAsync([1, 2, 3], () => erasure.newRepository());
  assert.ok(early && filtered && late);
  await copySnapshots(source, early, { tool });
  await copySnapshots(source, filtered, { tool, policy });
  await forgetBackups(source, policy);
  await pruneTwice(source);
  await copySnapshots(source, late, { tool });
  assert.equal(await erasure.holds(oldLogLine, early), true);
  await forgetBackups(early, policy);
  await pruneTwice(early);

  await erasure.publish("LEDGER", { messages: 70 });
  await story.backUp();
  for (const copy of [early, filtered, late]) {
    const bytesBefore = await packBytes(copy.store);
    const { results } = await copySnapshots(source, copy, { tool, policy });
    assert.equal(results.length, 1);
    assert.ok((await packBytes(copy.store)) - bytesBefore < 2 * 70 * 1024, "only the new messages are copied");
    assert.deepEqual(await expiredStreams(copy), ["LOGS", "LOGS", "", ""]);
    assert.equal(await copy.hasPerStreamRetention(), true);
    assert.equal(await erasure.holds(oldLogLine, copy), false);
    await story.assertRestores(copy);
  }
});

it("RT-17: a copy wants what `forget` keeps, also for a hold", async (context) => {
  const scene = await RepositoryScene.start(context);
  const { repository } = scene;
  const ids = await Array.fromAsync([9, 8, 7, 6, 5], (age) =>
    scene.snapshot(age, [entryOf("ORDERS", age), ...(age >= 7 ? [entryOf("TENANT", age)] : [])]),
  );
  for (const age of [4, 3])
    ids.push(await scene.snapshot(age, [entryOf("ORDERS", 5, { beforeLosses: [hoursAgo(9)] })], { server: "n1" }));
  await writeRelease(repository, { account: "APP", stream: "TENANT", until: hoursAgo(7), isExpectedDeletion: true });
  await holdSnapshot(repository, ids[1] ?? "");

  const wanted = await findWantedBackups(repository, { last: 2, perStream: [{ match: "TENANT", daily: 1 }] });
  const wantedStreams = await Array.fromAsync(await repository.snapshots(), async (name) =>
    wanted.snapshots.has(name.id)
      ? wanted
          .filter(await repository.readSnapshot(name))
          .streams.map(keyOf)
          .join()
      : "",
  );
  const [orders, tenant] = ["APP/ORDERS", "APP/TENANT"];
  assert.deepEqual(wantedStreams, [orders, `${orders},${tenant}`, tenant, orders, orders, "", orders]);
});

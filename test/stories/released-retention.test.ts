import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import { it } from "node:test";
import { Repository } from "../../src/repository/repository.ts";
import { forgetBackups } from "../../src/repository/retention/forget.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { buildReleased, hasCommit } from "../support/build-released.ts";
import { type RelightRun, startRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { assertIntact, pruneTwice } from "../support/shared-packs-story.ts";
import { createStream } from "../support/stream-setup.ts";

const release = "d20d8b36";
const skip = !(await hasCommit(release)) && `this clone does not have the commit ${release}`;

it("RT-19: release 1.2.0 reads a repository with one policy, and refuses one with retention per stream", {
  skip,
}, async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { server, repository, store } = story;
  await mkdir(server.path("release"));
  const program = await buildReleased(release, server.path("release"));
  const released = (address: string, ...words: readonly string[]): Promise<RelightRun> =>
    startRelight(server.directory, [...words, "-r", address], program).ended;
  const streams = ["LOGS", "LEDGER"];
  for (const name of streams) await createStream(server.nc, { name, subjects: [`${name}.>`], max_msgs: 20 });
  for (let run = 0; run < 4; run++) {
    for (const name of streams) await story.publish(name, 20);
    await story.backUp();
  }
  const otherStore = new DiskStore(server.path("other"));
  await Repository.init(otherStore, undefined);

  await forgetBackups(repository, { last: 3 });
  await pruneTwice(repository);
  for (const words of [
    ["verify", "--read-data"],
    ["copy", "--to", otherStore.address],
  ]) {
    const { code, stderr } = await released(store.address, ...words);
    assert.equal(code, 0, stderr);
  }

  await story.backUp();
  await forgetBackups(repository, { last: 9, perStream: [{ match: "LOGS", last: 1 }] });
  await pruneTwice(repository);
  assert.notDeepEqual(await store.list("packs/trimmed-"), []);
  const listBoth = () =>
    Promise.all([store, otherStore].map(async (own) => (await own.list("")).map(({ name }) => name)));
  const objectsBefore = await listBoth();
  const [{ id } = assert.fail()] = await repository.snapshots();
  const refused = [
    [store.address, "forget", "--keep-last", "1"],
    [store.address, "forget", id],
    [store.address, "prune", "--grace", "0s"],
    [store.address, "copy", "--to", otherStore.address],
    [otherStore.address, "copy", "--to", store.address],
    [store.address, "backup", "-s", server.server.url],
  ] as const;
  for (const [address, ...words] of refused) {
    const { code, stderr } = await released(address, ...words);
    assert.equal(code, 1, `${words.join(" ")}: ${stderr}`);
    assert.match(stderr, /"Upgrade Relight"/);
    assert.deepEqual(await listBoth(), objectsBefore, words.join(" "));
  }
  await assertIntact(await story.open());
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { forgetSnapshots } from "../../src/repository/retention/forget.ts";
import { pruneRepository } from "../../src/repository/retention/prune.ts";
import { verifyRepository } from "../../src/repository/verify/verify-repository.ts";
import { runRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { createStream } from "../support/stream-setup.ts";
import { isLong } from "../support/tested-versions.ts";

const rounds = isLong ? 40 : 3;
const streams = ["A", "B", "C"];

describe("processes that back up, forget and prune at the same moment", () => {
  it(`backups and prunes that run at once lose nothing that a snapshot needs, and leave no lock, in ${rounds} rounds`, async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { nc, session, directory } = story.server;
    for (const name of streams) await createStream(nc, { name, subjects: [`${name}.>`] });
    const place = ["-r", story.store.address, "--json"];
    const run = async (...args: string[]): Promise<void> => {
      const { code, stdout, stderr } = await runRelight(directory, [...args, ...place]);
      // Without a grace period, a prune may delete packs that a backup needs. The backup then reports that, and stores
      // nothing.
      const isRefused = args[0] === "backup" && stdout.includes('"PACKS_PRUNED"');
      assert.ok(code === 0 || isRefused, `${args.join(" ")}: ${stdout}${stderr}`);
    };
    const backup = ["backup", "-s", story.server.server.url, "--expect-purges", "*"];
    for (let round = 0; round < rounds; round++) {
      for (const name of streams) await story.publish(name, 10);
      // What the last backup stored is no longer needed.
      await session.api.request(`STREAM.PURGE.${streams[round % streams.length]}`);
      await Promise.all([
        run(...backup),
        run(...backup),
        run("forget", "--keep-last", "1"),
        run("prune", "--grace", "0s"),
      ]);
      assert.deepEqual((await verifyRepository(story.repository, { share: 1 })).damages, []);
    }
    await run(...backup);
    for (const name of streams) {
      const { messages } = (await session.api.streamInfo(name)).state;
      assert.equal((await story.restored({ streams: [name] })).messages.length, messages);
    }
    assert.deepEqual(await story.store.list("snapshots/pending-"), []);
    await forgetSnapshots(story.repository, { last: 1 });
    for (let step = 0; step < 2; step++) await pruneRepository(story.repository, { graceMs: 0 });
    const { noted, deleted } = await pruneRepository(story.repository, { graceMs: 0, dryRun: true });
    assert.deepEqual([noted.packs, deleted.packs], [0, 0]);
  });
});

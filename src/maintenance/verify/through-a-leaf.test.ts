import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { describe, it } from "node:test";
import { answerMs } from "../../../test/support/js-request.ts";
import { startLeafPair } from "../../../test/support/leaf-pair.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { isLong } from "../../../test/support/tested-versions.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { restoreWithoutWaiting } from "../../restore/restore-streams.ts";
import { repositorySources } from "../../source/repository-source.ts";
import { plainState } from "../../source/stream-state.ts";
import { compareLive } from "./compare-live.ts";

describe("a work queue with a message that is too large for the leaf connection", () => {
  for (const version of isLong ? ["2.10", "2.15"] : ["2.15"]) {
    it(`is backed up and compared by snapshots, on nats-server ${version}`, async () => {
      await using pair = await startLeafPair(version, 64 * 1024);
      const { atHub, atLeaf } = pair;
      const repository = await Repository.init(new DiskStore(join(pair.hub.directory, "repository")), undefined);
      const publish = (bytes: number): Promise<unknown> =>
        atHub.api.connection.request("JOBS", randomBytes(bytes), { timeout: 20_000 });
      const create = async (): Promise<void> => {
        await atHub.api.createStream({ name: "JOBS", subjects: ["JOBS"], retention: "workqueue" });
        for (const bytes of [10, 900_000, 10]) await publish(bytes);
      };
      const compare = async (session = atLeaf): Promise<readonly unknown[]> =>
        (await compareLive(repository, [session], { share: 1 })).map(({ verdict, newer }) => [verdict, newer]);

      await create();
      for (let run = 0; run < 2; run++) {
        const { results } = await backupToRepository(repository, atLeaf, { tool: "relight test" });
        assert.ok(results.every(({ status }) => status !== "failed"));
        // At the hub, the messages are read one by one.
        assert.deepEqual(await compare(atHub), [["ok", 0]]);
        await publish(20);
        assert.deepEqual(await compare(), [["ok", 1]]);
      }
      await atHub.api.deleteStream("JOBS");
      await create();
      assert.deepEqual(await compare(), [["diverged", 0]], "while it is shorter than its backup");
      await publish(20);
      assert.deepEqual(await compare(), [["diverged", 0]]);
      assert.equal(await pair.cuts(), 0);
    });
  }

  it("is damaged if its snapshot has a changed message, though the last ones are the same", async () => {
    await using pair = await startLeafPair("2.15", 64 * 1024);
    const { atHub, atLeaf } = pair;
    const { api } = atHub;
    const tool = "relight test";
    const repository = await Repository.init(new DiskStore(join(pair.hub.directory, "repository")), undefined);
    await api.createStream({ name: "JOBS", subjects: ["JOBS.*"], retention: "workqueue" });
    await api.connection.request("JOBS.large", randomBytes(100_000), { timeout: answerMs });
    await publishAll(api.connection, [{ subject: "JOBS.old" }, ...Array(20).fill({ subject: "JOBS.last" })]);
    const { snapshot } = await backupToRepository(repository, atHub, { tool });
    await api.deleteStream("JOBS");
    await restoreWithoutWaiting(atHub, {
      sources: repositorySources(repository, snapshot.streams.map(plainState)),
      choices: { ifExists: "fail", cut: { subjectRules: [{ from: "JOBS.old", to: "JOBS.new" }] } },
      tool,
    });
    const [{ verdict, problems } = assert.fail()] = await compareLive(repository, [atLeaf], { share: 1 });
    assert.deepEqual([verdict, problems], ["damaged", ["changed: 1 message (sequence 2)"]]);
  });
});

/** One accident, repeated for each interface that can undo it. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket } from "../../../../test/support/bucket-clients.ts";
import { openTestSession } from "../../../../test/support/open-test-session.ts";
import { PageClient } from "../../../../test/support/page-client.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { runRelight } from "../../../../test/support/relight-process.ts";
import { purgeStream } from "../../../../test/support/stream-setup.ts";
import { mergeOf, UndoScene } from "../../../../test/support/undo-scene.ts";
import { backupToRepository } from "../../../backup/repository/backup-to-repository.ts";
import { Repository } from "../../../repository/repository.ts";
import { DiskStore } from "../../../repository/store/disk/disk-store.ts";
import { timeText } from "../../../text/text.ts";
import type { JobDocument, RestorePlanDocument } from "../../../web/server/api.ts";

describe("a loss that the newest backup has seen", () => {
  it("CA-24: is undone in the same way by cluster apply, undo, a merge and the web UI", async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 3 });
    process.env.XDG_STATE_HOME = on.at("state");
    const repository = await Repository.init(new DiskStore(on.at("repository")), undefined);
    const openAccount = () => openTestSession(on.cluster.url);
    await using page = await PageClient.open(repository, { openAccount }, ["restore"]);
    const backUp = () => backupToRepository(repository, on.session, { tool: "test" });
    const relight = async (...args: string[]) => {
      const run = await runRelight(on.directory, [
        ...args,
        "-s",
        on.cluster.url,
        "-r",
        on.at("repository"),
        "--yes",
        "--json",
      ]);
      assert.equal(run.code, 0, run.stdout + run.stderr);
      return JSON.parse(run.stdout.trim().split("\n").at(-1) ?? "");
    };
    /** Each returns the part of its plan that names the backup before the loss of the first stream, if it has one. */
    const interfaces: Readonly<Record<string, (streams: readonly string[]) => Promise<unknown>>> = {
      apply: async (streams) => {
        const outcome = await on.recover({ restore: streams.map((stream) => `APP/${stream}`) }, { repository });
        assert.equal(outcome.status, "recovered", JSON.stringify([outcome.summary, outcome.left, outcome.steps]));
        return outcome.steps.find(({ target }) => target.stream === streams[0])?.arguments.takenAt;
      },
      undo: async (streams) => (await Array.fromAsync(streams, (stream) => relight("undo", stream)))[0].accidents,
      merge: async (streams) => void (await relight("restore", "latest", ...streams, "--if-exists", "merge")),
      web: (streams) =>
        Array.fromAsync(streams, async (stream) => {
          const plan = await page.post<RestorePlanDocument>("/api/undo/plan", { account: "APP", stream });
          const order = { plan: plan.plan, confirm: plan.confirm };
          const job = await page.ended(await page.post<JobDocument>("/api/restore", order));
          assert.equal(job.state, "done", job.text);
          return plan.found;
        }),
    };
    const twins = await Array.fromAsync(Object.entries(interfaces), async ([name, undo]) => {
      const create = (kind: string) =>
        new UndoScene(`${kind}_${name}`, on.session, repository).create({ num_replicas: 1 });
      const [quiet, undone] = [await create("QUIET"), await create("UNDONE")];
      const texts = { quiet: await quiet.publish(30), undone: await undone.publish(30) };
      const bucket = await RawBucket.create(on.nc, name);
      await bucket.putAll({ old: "1", both: "1", deleted: "1" });
      return { name, undo, quiet, undone, bucket, texts };
    });
    await backUp();
    await on.goodDay();
    // Creation times within a second count as the same.
    await sleep(1_100);

    for (const { name, undo, quiet, undone, bucket, texts } of twins) {
      // The streams have not changed, so this run stores no new record.
      const { snapshot: lastIntact } = await backUp();
      await quiet.createAgain({ num_replicas: 1 });
      texts.quiet.push(...(await quiet.publish(5)));
      await purgeStream(on.nc, undone.name);
      texts.undone.push(...(await undone.publish(5)));
      await on.session.api.deleteStream(bucket.stream);
      await RawBucket.create(on.nc, name);
      await bucket.delete("deleted");
      await bucket.put("both", "2");
      await backUp();
      // No backup follows this undo, so the purged messages are only in the backup before the purge.
      mergeOf(await undone.undo());
      await on.session.api.deleteStream(undone.name);

      const named = await undo([quiet.name, undone.name, bucket.stream]);
      const takenAt = lastIntact.streams.find(({ stream }) => stream === quiet.name)?.takenAt ?? assert.fail();
      assert.deepEqual({ quiet: await quiet.texts(), undone: await undone.texts() }, texts, name);
      assert.deepEqual(await bucket.values(), { old: "1", both: "2" }, name);
      if (name === "merge") continue;
      const told = JSON.stringify(named);
      const mentions = [takenAt, timeText(takenAt)].some((time) => told.includes(time));
      assert.ok(mentions, `${name} does not name the backup of ${takenAt}: ${told}`);
    }
  });
});

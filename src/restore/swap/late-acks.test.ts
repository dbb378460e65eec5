import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { CopiedOrders } from "../../../test/support/copied-orders.ts";
import { answer, type Delivery, fetchMessages } from "../../../test/support/pull.ts";
import { readConsumer } from "../../../test/support/read-consumers.ts";
import { createConsumer } from "../../../test/support/stream-setup.ts";
import { testedVersions, widens } from "../../../test/support/tested-versions.ts";
import { mergeOf, UndoScene } from "../../../test/support/undo-scene.ts";
import { sequenceRange } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { timings } from "../../jetstream/timings.ts";
import { systemClock } from "../../system/clock.ts";
import type { Patience } from "../../system/until.ts";
import { replacedSequences } from "../create/replaced-jobs.ts";
import type { StreamRestoreResult } from "../job/restore-result.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { jobsInProgress, skipsWork } from "./late-acks.ts";

it("MG-65: a late acknowledgement covers its own sequence, or all up to it", () => {
  const skips = (ack_policy: string, version: string, [first, last]: [number, number]): boolean =>
    skipsWork(
      { config: { ack_policy } },
      { reused: sequenceRange(5, 6), unprocessed: sequenceRange(first, last) },
      parseServerVersion(version) ?? assert.fail(),
    );
  assert.equal(skips("explicit", "2.12.8", [6, 9]), true);
  assert.equal(skips("explicit", "2.12.8", [1, 4]), false);
  assert.equal(skips("explicit", "2.10.25", [1, 4]), true);
  assert.equal(skips("all", "2.12.8", [1, 4]), true);
  assert.equal(skips("all", "2.12.8", [7, 9]), false);
});

it("MG-65: only a replacement takes a job for abandoned when its ack_wait is over", () => {
  const consumer = {
    config: { ack_wait: 30e9 },
    num_ack_pending: 1,
    ack_floor: { stream_seq: 4 },
    delivered: { stream_seq: 5, last_active: "1970-01-01T00:01:00Z" },
  } as unknown as ConsumerInfo;
  const countAt = (seconds: bigint, trustsAckWait: boolean): number =>
    jobsInProgress(consumer, undefined, { now: seconds * 1_000_000_000n, trustsAckWait }).count;
  assert.deepEqual([countAt(80n, true), countAt(100n, true), countAt(100n, false)], [1, 0, 1]);
});

for (const version of testedVersions(["2.15"], "2.10")) {
  describe(`a job that a worker holds during a swap on ${version}`, () => {
    let site: CopiedOrders;
    before(async () => {
      site = await CopiedOrders.start(version);
    });
    after(() => site[Symbol.asyncDispose]());

    /** Backs up four messages, of which the worker has finished `finished`. */
    async function backedUp(name: string, finished: number, config = {}): Promise<UndoScene> {
      const scene = await new UndoScene(name, site.session, site.repository).create();
      await createConsumer(scene.nc, name, { durable_name: "worker", ...config });
      await scene.publish(4);
      if (finished > 0) await scene.consume("worker", finished);
      await scene.backUp();
      return scene;
    }

    /** Recreates the stream, and returns the job with sequence 1. */
    async function holdNewJob(scene: UndoScene, config = {}): Promise<Delivery[]> {
      await scene.createAgain();
      await createConsumer(scene.nc, scene.name, { durable_name: "worker", ...config });
      await scene.publish(1);
      return await fetchMessages(scene.nc, scene.name, "worker", 1);
    }

    const isWait = (event: StreamRestoreEvent): boolean =>
      event.kind === "notice" && event.text.includes("acknowledgements");

    /** Options under which the time is up as soon as the wait is announced. */
    function impatient() {
      let skippedMs = 0;
      const onEvent = (event: StreamRestoreEvent): void => {
        if (isWait(event)) skippedMs += timings.jobsEnd.withinMs;
      };
      return { onEvent, clock: { ...systemClock, monotonic: () => systemClock.monotonic() + skippedMs } };
    }

    function refusalOf(result: StreamRestoreResult): string {
      const { code, message, hint } = "error" in result ? result.error : assert.fail(result.status);
      assert.equal(code, "RESTORE_REFUSED");
      assert.match(message, /consumer "worker".*late acknowledgement.*nothing was changed/);
      return hint;
    }

    it("MG-65: refuses the merge, which succeeds if the job ends in time", async () => {
      const scene = await backedUp("SLOW", 0);
      const job = await holdNewJob(scene);
      assert.match(refusalOf(await scene.mergeLatest(impatient())), /--no-append.*--append/);
      assert.deepEqual(await scene.texts(), ["m5"]);
      assert.equal((await readConsumer(scene.nc, "SLOW", "worker")).config.max_expires, undefined);

      const result = await scene.mergeLatest({
        onEvent: (event) => {
          if (isWait(event)) void answer(scene.nc, job);
        },
      });
      assert.equal(mergeOf(result).way, "swap");
      assert.deepEqual(await scene.consumeAll("worker", 4), ["m1", "m2", "m3", "m4"]);
    });

    it("MG-65: refuses a replacement only if its sequence will name another message", async () => {
      const scene = await backedUp("REPLACED", 0);
      const replace = (options = {}) => scene.mergeLatest({ ifExists: "replace", ...options });
      await fetchMessages(scene.nc, scene.name, "worker", 1);
      assert.equal((await replace()).status, "restored");
      await holdNewJob(scene);
      assert.match(refusalOf(await replace(impatient())), /nats consumer rm REPLACED worker$/);
    });

    it("MG-65: takes a job whose message is gone for one of another history", async () => {
      await site.create("GONE");
      const prepared = { facts: { streamLastSequence: 4 }, plan: { stream: "GONE" } } as PreparedRestore;
      const reused = await replacedSequences(site.session.api, prepared, undefined).findReused(sequenceRange(1, 2));
      assert.equal(reused.count, 2);
    });

    it("MG-65: refuses to renumber a mirror and its origin while the mirror's worker holds a job", async (test) => {
      test.mock.property(timings as { jobsEnd: Patience }, "jobsEnd", { withinMs: 0, everyMs: 0 });
      const { api } = site.session;
      const create = async (payloads: readonly string[]): Promise<void> => {
        await site.create("ORIGIN");
        await site.publish("ORIGIN.a", payloads);
        await site.create("MIRROR", { mirror: { name: "ORIGIN" } });
        await createConsumer(api.connection, "MIRROR", { durable_name: "worker" });
        await site.holds("MIRROR", payloads);
      };
      await create(["old 1", "old 2"]);
      await site.backUp();
      for (const stream of ["MIRROR", "ORIGIN"]) await api.deleteStream(stream);
      await create(["new"]);
      const job = await fetchMessages(api.connection, "MIRROR", "worker", 1);
      const merge = () => site.restore(["ORIGIN", "MIRROR"], { ifExists: "merge", repository: site.repository });

      const [refused] = await merge();
      assert.match(refusalOf(refused ?? assert.fail()), /--no-append/);
      assert.deepEqual([await site.payloads("ORIGIN"), await site.payloads("MIRROR")], [["new"], ["new"]]);
      await answer(api.connection, job);
      await merge();
      await site.holds("MIRROR", ["old 1", "old 2", "new"]);
    });

    it("MG-65: does not delay a merge if the restored message is finished, or the job postponed", widens, async () => {
      const finished = await backedUp("FINISHED", 1);
      await holdNewJob(finished);
      assert.deepEqual((await finished.mergeLatest({ dryRun: true })).plan?.warnings.join().match(/acknowledge/), null);
      mergeOf(await finished.mergeLatest());

      const postponed = await backedUp("POSTPONED", 0);
      const [job] = await holdNewJob(postponed);
      await postponed.nc.request(job?.reply ?? assert.fail(), '-NAK {"delay": 3600000000000}');
      mergeOf(await postponed.mergeLatest());
    });

    it("MG-65: refuses the merge for a push consumer, and opens the stream again", widens, async () => {
      const push = { deliver_subject: "pushed", ack_wait: 600e9 };
      const scene = await backedUp("PUSHED", 0, push);
      await scene.createAgain();
      await createConsumer(scene.nc, "PUSHED", { durable_name: "worker", ...push });
      const subscription = scene.nc.subscribe("pushed", { max: 1 });
      await scene.publish(1);
      await Array.fromAsync(subscription);
      refusalOf(await scene.mergeLatest(impatient()));
      await scene.publish(1);
      assert.deepEqual(await scene.texts(), ["m5", "m6"]);
    });
  });
}

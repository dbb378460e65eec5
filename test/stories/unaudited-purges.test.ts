import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { answer, fetchAvailable, fetchMessages } from "../support/pull.ts";
import { createConsumer, purgeStream } from "../support/stream-setup.ts";
import { testedVersions, widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

for (const version of testedVersions(["2.15"], "2.10")) {
  describe(`a queue without audit events, on ${version}`, () => {
    let stage: UndoStage;
    beforeEach(async () => {
      stage = await UndoStage.start({ version });
    });
    afterEach(() => stage[Symbol.asyncDispose]());

    async function createQueue(name: string, config: object = {}, subjects: readonly string[] = []): Promise<void> {
      await stage.create(name, { retention: "workqueue", ...config });
      const consumers = subjects.map((subject) => ({ durable_name: subject, filter_subject: `${name}.${subject}` }));
      for (const consumer of subjects.length > 0 ? consumers : [{ durable_name: "worker" }])
        await createConsumer(stage.nc, name, { ...consumer, ack_wait: 3_600e9 });
    }
    const work = async (stream: string, jobs: number, consumer = "worker"): Promise<void> =>
      answer(stage.nc, await fetchMessages(stage.nc, stream, consumer, jobs));
    async function summaryOf(code: number, ...words: readonly string[]) {
      const run = await stage.run(...words, "--json");
      assert.equal(run.code, code, run.said);
      return JSON.parse(run.stdout.trim().split("\n").at(-1) ?? "");
    }
    const listedStreams = async (): Promise<string[]> =>
      (await summaryOf(0, "undo")).accidents.map(({ stream }: { stream: string }) => stream).sort();

    it("MG-07: restores a proven purge, and asks for a time if the purged jobs were waiting for a retry", async () => {
      for (const name of ["PURGED", "RETRIED", "HEALTHY"]) await createQueue(name);
      const purged = await stage.publish("PURGED.a", "job", 40);
      const retried = await stage.publish("RETRIED.a", "job", 40);
      const healthy = await stage.publish("HEALTHY.a", "job", 40);
      await work("PURGED", 10);
      await fetchMessages(stage.nc, "RETRIED", "worker", 40);
      await stage.expect(0, "backup");
      await work("HEALTHY", 30);
      for (const name of ["PURGED", "RETRIED"]) await purgeStream(stage.nc, name);
      const newer = await stage.publish("PURGED.a", "new", 5);
      await stage.expect(16, "backup");
      await work("PURGED", 3);

      const list = await stage.expect(0, "undo");
      assert.match(list, /relight undo PURGED.*Cannot tell whether messages in 2 queues were purged/s);
      assert.doesNotMatch(list, /HEALTHY|RETRIED/);

      const merge = await summaryOf(0, "restore", "latest", "--if-exists", "merge", "--yes");
      assert.deepEqual(await stage.texts("PURGED"), [...purged.slice(10), ...newer.slice(3)]);
      assert.deepEqual(await stage.texts("HEALTHY"), healthy.slice(30));
      const leftInBackup: { stream: string; reason: string }[] = merge.loss_report.only_in_backup;
      assert.equal(leftInBackup.find(({ stream }) => stream === "RETRIED")?.reason, "unclear");

      const question = await stage.expect(3, "undo", "RETRIED", "--yes");
      assert.match(question, /Cannot determine whether RETRIED was purged.*UTC +40\n.*UTC +0\n/s);
      assert.deepEqual(await stage.texts("RETRIED"), []);
      await stage.expect(0, "undo", "RETRIED", "--yes", "--at", /--at (\S+)/.exec(question)?.[1] ?? "");
      assert.deepEqual(await stage.texts("RETRIED"), retried);
    });

    it("takes back both purges of an incident, because an undo rewrites the counters that prove them", async () => {
      const waiting = new Map<string, string[]>([
        ["UNDONE", []],
        ["MERGED", []],
      ]);
      for (const name of waiting.keys()) await createQueue(name);
      for (const round of ["first", "second"]) {
        for (const [name, jobs] of waiting) {
          jobs.push(...(await stage.publish(`${name}.a`, round, 20)).slice(5));
          await work(name, 5);
        }
        await stage.expect(round === "first" ? 0 : 16, "backup");
        for (const name of waiting.keys()) await purgeStream(stage.nc, name);
      }
      await stage.expect(0, "undo", "UNDONE", "--yes");
      await stage.expect(0, "restore", "latest", "MERGED", "--if-exists", "merge", "--yes");
      for (const [name, jobs] of waiting) assert.deepEqual(await stage.texts(name), jobs);
    });

    /** Jobs are backed up and lost. Later jobs are backed up too, and then purged. */
    async function loseTwice(name: string, firstLoss: "DELETE" | "PURGE") {
      await createQueue(name);
      const lost = await stage.publish(`${name}.a`, "lost", 20);
      const { snapshot } = await summaryOf(0, "backup");
      await stage.nc.request(`$JS.API.STREAM.${firstLoss}.${name}`);
      if (firstLoss === "DELETE") await createQueue(name);
      const purged = await stage.publish(`${name}.a`, "purged", 14);
      const later = (await summaryOf(16, "backup")).snapshot as string;
      await purgeStream(stage.nc, name);
      const newer = await stage.publish(`${name}.a`, "new", 4);
      await work(name, 2);
      return { snapshot: snapshot as string, later, waiting: [...lost, ...purged, ...newer.slice(2)].sort() };
    }

    it("restores a purge that follows an open loss with a merge of the latest backups", async () => {
      const { waiting } = await loseTwice("JOBS", "DELETE");
      await stage.expect(0, "restore", "latest", "--if-exists", "merge", "--yes");
      assert.deepEqual((await stage.texts("JOBS")).sort(), waiting);
    });

    for (const method of ["append", "swap"]) {
      it(`keeps a purge open when the ${method} of an earlier backup replaces its baseline`, async () => {
        const { snapshot, waiting } = await loseTwice("JOBS", method === "append" ? "DELETE" : "PURGE");
        const merge = await summaryOf(3, "restore", snapshot, "--if-exists", "merge", "--yes");
        const [{ count, open }] = merge.loss_report.only_in_backup;
        assert.deepEqual([merge.streams[0].plan.merge.way, count, open], [method, 14, true]);
        await stage.run("backup");
        await stage.expect(1, "status");
        await stage.expect(0, "undo", "JOBS", "--yes");
        assert.deepEqual((await stage.texts("JOBS")).sort(), waiting);
      });
    }

    it("keeps a purge open when the undo of a consumer rewrites its counters", async () => {
      await createQueue("EVENTS", { retention: "interest" });
      const purged = (await stage.publish("EVENTS.a", "job", 25)).slice(5);
      await work("EVENTS", 5);
      await stage.expect(0, "backup");
      const at = new Date().toISOString();
      await purgeStream(stage.nc, "EVENTS");
      const newer = await stage.publish("EVENTS.a", "new", 4);
      await fetchMessages(stage.nc, "EVENTS", "worker", 2);
      const reset = await summaryOf(0, "undo", "EVENTS", "--consumer", "worker", "--at", at, "--yes");
      assert.equal(reset.loss_report.only_in_backup[0]?.count, 20);
      assert.equal(reset.streams[0].plan.merge.way, version === "2.10" ? "swap" : "reset");
      await stage.run("backup");
      await stage.expect(1, "status");
      await stage.expect(0, "undo", "EVENTS", "--yes");
      assert.deepEqual(await stage.texts("EVENTS"), [...purged, ...newer]);
    });

    it("mentions an earlier loss in the dry run of a later snapshot's merge", widens, async () => {
      const { later } = await loseTwice("JOBS", "PURGE");
      const plan = await stage.expect(0, "restore", later, "--if-exists", "merge", "--dry-run");
      assert.match(plan, /will not restore messages that were lost before its backup/);
    });

    it("proves a purge by subject, also with filtered consumers and after later backups", widens, async () => {
      const queues = { WORK: [], FILTERED: ["a", "b"], INTEREST: ["a", "b"] };
      const expected = new Map<string, string[]>();
      for (const [name, subjects] of Object.entries(queues)) {
        await createQueue(name, name === "INTEREST" ? { retention: "interest" } : { max_age: 3_600e9 }, subjects);
        expected.set(name, [
          ...(await stage.publish(`${name}.b`, "b", 20)),
          ...(await stage.publish(`${name}.a`, "a", 20)),
        ]);
      }
      await stage.expect(0, "backup");
      for (const name of expected.keys()) await purgeStream(stage.nc, name, { filter: `${name}.a` });
      for (const round of ["first", "second"]) {
        for (const [name, texts] of expected) texts.push(...(await stage.publish(`${name}.b`, round, 1)));
        await stage.expect(round === "first" ? 16 : 0, "backup");
      }
      assert.deepEqual(await listedStreams(), ["FILTERED", "INTEREST", "WORK"]);
      for (const [name, texts] of expected) {
        await stage.expect(0, "undo", name, "--yes");
        await stage.expect(0, "undo", name, "--yes");
        assert.deepEqual(await stage.texts(name), texts);
      }
      assert.deepEqual(await listedStreams(), []);
    });

    it("reruns no job when an undo is repeated, and does not call a second purge undone", widens, async () => {
      await createQueue("JOBS");
      const jobs = await stage.publish("JOBS.a", "job", 20);
      await stage.expect(0, "backup");
      await purgeStream(stage.nc, "JOBS");
      await stage.expect(0, "undo", "JOBS", "--yes");
      await work("JOBS", 5);
      assert.ok((await summaryOf(0, "undo", "JOBS", "--yes")).unproven.restoredAt);
      await stage.expect(0, "restore", "latest", "--if-exists", "merge", "--yes");
      assert.deepEqual(await stage.texts("JOBS"), jobs.slice(5));

      await purgeStream(stage.nc, "JOBS");
      await stage.expect(16, "backup");
      await stage.expect(0, "undo", "JOBS", "--yes");
      assert.deepEqual(await stage.texts("JOBS"), jobs);
    });

    it("takes neither expired jobs nor those of a short-lived consumer for a purge", widens, async () => {
      await createQueue("EXPIRING", { max_age: 4e9 });
      await stage.create("VISITED", { retention: "workqueue" });
      for (const name of ["EXPIRING", "VISITED"]) await stage.publish(`${name}.a`, "job", 20);
      await stage.expect(0, "backup");
      await createConsumer(stage.nc, "VISITED", { durable_name: "worker" });
      await work("VISITED", 20);
      await stage.nc.request("$JS.API.CONSUMER.DELETE.VISITED.worker");
      await sleep(4_500);
      // Nothing tells that case from a purge, so it is listed, but no merge restores it.
      assert.deepEqual(await listedStreams(), ["VISITED"]);
      await stage.expect(0, "restore", "latest", "--if-exists", "merge", "--yes");
      assert.deepEqual(await stage.texts("VISITED"), []);
    });

    it("never lists a healthy queue whose workers run during the backups", widens, async () => {
      const names = ["JOBS1", "JOBS2", "EVENTS"];
      for (const name of names) {
        await createQueue(name, name === "EVENTS" ? { retention: "interest" } : {});
        await stage.publish(`${name}.a`, "job", 500);
      }
      let isRunning = true;
      const applications = names.map(async (name) => {
        for (let turn = 0; isRunning && turn < 20_000; turn++) {
          await stage.publish(`${name}.a`, `turn${turn}`, 2);
          await answer(stage.nc, await fetchAvailable(stage.nc, name, "worker", 2), turn % 10 ? "+ACK" : "-NAK");
          await sleep(5);
        }
      });
      try {
        for (let round = 0; round < 8; round++) {
          await stage.expect(0, "backup");
          assert.deepEqual(await listedStreams(), []);
        }
      } finally {
        isRunning = false;
        await Promise.all(applications);
      }
    });
  });
}

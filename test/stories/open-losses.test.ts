import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket, RawObjectStore } from "../support/bucket-clients.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { fetchMessages } from "../support/pull.ts";
import { runRelight } from "../support/relight-process.ts";
import { createConsumer, purgeStream } from "../support/stream-setup.ts";
import { testedVersions, widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

interface Report {
  readonly back: readonly { readonly count: number }[];
  readonly only_in_backup: readonly { reason: string; count: number | null; names?: string[]; command: string }[];
  readonly in_no_backup: readonly { from: string; until: string; messages: number | null }[];
}

for (const version of testedVersions(["2.12"], "2.10", "2.15")) {
  describe(`RP-85: a loss stays open until the data is back or a person accepts it, on ${version}`, () => {
    let stage: UndoStage;
    beforeEach(async () => {
      stage = await UndoStage.start({ version });
      await stage.create("OTHER");
    });
    afterEach(() => stage[Symbol.asyncDispose]());

    const offline = (...words: string[]) => runRelight(stage.path(""), [...words, ...stage.repository]);
    const alarms = async (): Promise<string[]> => {
      const status = JSON.parse((await offline("status", "--json")).stdout);
      return status.alarms.flatMap((one: { kind: string; stream: string }) =>
        one.kind === "history" ? one.stream : [],
      );
    };
    const reportOf = async (...words: string[]): Promise<Report> => {
      const { code, stdout, said } = await stage.run(...words, "--yes", "--json");
      assert.equal(code, 0, said);
      return JSON.parse(stdout.trim().split("\n").at(-1) ?? "").loss_report;
    };
    const left = ({ only_in_backup: all }: Report) => all.map(({ reason, count }) => [reason, count]);
    /** Types the first command of a report. */
    const follow = ({ only_in_backup: [first] }: Report): Promise<Report> =>
      reportOf(...(first?.command.split(/ --(?:repository|server) /)[0] ?? "").split(" ").slice(1));
    const thinOut = async (): Promise<void> => {
      for (const words of [
        ["forget", "--keep-last", "1"],
        ["prune", "--grace", "0"],
        ["prune", "--grace", "0"],
      ])
        assert.equal((await offline(...words)).code, 0);
    };
    const remove = (stream: string) => jsRequest(stage.nc, `STREAM.DELETE.${stream}`);
    const update = async (stream: string, settings: object) =>
      jsRequest(stage.nc, `STREAM.UPDATE.${stream}`, { ...(await stage.info(stream)).config, ...settings });
    const moment = async (): Promise<string> => {
      await sleep(5);
      const now = new Date().toISOString();
      await sleep(5);
      return now;
    };
    const work = async (count: number): Promise<void> => {
      const before = (await stage.info("JOBS")).state.messages;
      for (const { reply } of await fetchMessages(stage.nc, "JOBS", "worker", count)) stage.nc.publish(reply, "+ACK");
      await eventually(async () => assert.equal((await stage.info("JOBS")).state.messages, before - count));
    };
    /** A stream that is lost before any backup has seen that. */
    const lose = async (name: string, config = {}): Promise<string[]> => {
      await stage.create(name, config);
      const texts = [
        ...(await stage.publish(`${name}.bulk`, "bulk", 3)),
        ...(await stage.publish(`${name}.urgent`, "urgent", 60)),
      ];
      if (name === "JOBS") await createConsumer(stage.nc, name, { durable_name: "worker" });
      await stage.expect(0, "backup");
      await remove(name);
      return texts;
    };

    it("keeps what a restore of some subjects has left out, through backups and retention", async () => {
      const texts = await lose("S");
      const report = await reportOf("restore", "latest", "S", "--subject", "S.urgent");
      assert.deepEqual([report.back[0]?.count, left(report), report.in_no_backup.length], [60, [["missing", 3]], 1]);
      assert.deepEqual(await alarms(), ["S"]);
      assert.match(await stage.expect(0, "undo"), /S was only partially restored/);
      const newer = await stage.publish("S.urgent", "new", 2);
      for (const _run of [1, 2]) await stage.expect(0, "backup");
      await thinOut();
      assert.deepEqual(await alarms(), ["S"]);
      assert.deepEqual(left(await reportOf("restore", "latest", "S", "--if-exists", "skip")), [["missing", 3]]);
      const rest = await follow(report);
      assert.deepEqual([left(rest), rest.in_no_backup.length], [[], 1]);
      assert.deepEqual([await stage.texts("S"), await alarms()], [[...texts, ...newer], []]);
      await stage.expect(0, "backup", "--fail-until-released");
    });

    it("ends when the parts add up, or when a person releases the rest before the next backup", async () => {
      await lose("S");
      await reportOf("restore", "latest", "S", "--subject", "S.urgent");
      await reportOf("restore", "latest", "S", "--subject", "S.bulk", "--if-exists", "merge");
      assert.deepEqual(await alarms(), []);
      await lose("T");
      await reportOf("restore", "latest", "T", "--subject", "T.urgent");
      assert.deepEqual(await alarms(), ["T"]);
      assert.equal((await offline("release", "T")).code, 0);
      assert.deepEqual(await alarms(), []);
      await stage.expect(0, "backup", "--fail-until-released");
    });

    it("is not ended or opened by a copy, and is given up by the choice of an earlier time", widens, async () => {
      await stage.create("S");
      const early = await stage.publish("S.a", "early", 10);
      const chosen = await moment();
      await stage.publish("S.b", "late", 10);
      await stage.expect(0, "backup");
      assert.equal(await reportOf("restore", "latest", "S", "--subject", "S.a", "--as", "COPY"), undefined);
      assert.deepEqual(await alarms(), []);
      await remove("S");
      await stage.expect(16, "backup");
      await reportOf("restore", "latest", "S", "--as", "SECOND");
      assert.deepEqual(await alarms(), ["S"]);
      await remove("SECOND");
      assert.deepEqual(left(await reportOf("restore", chosen, "S")), [["later", null]]);
      assert.deepEqual([await stage.texts("S"), await alarms()], [early, []]);
      await stage.expect(0, "backup", "--fail-until-released");
    });

    it("is not given up by the replacement of the empty stream that an application has created", widens, async () => {
      await lose("S");
      await stage.create("S");
      const words = ["--subject", "S.urgent", "--if-exists", "replace"];
      assert.deepEqual(left(await reportOf("restore", "latest", "S", ...words)), [["missing", 3]]);
      assert.deepEqual(await alarms(), ["S"]);
    });

    it("gives a queue the rest of its jobs, and none that it has finished since", widens, async () => {
      const texts = await lose("JOBS", { retention: "workqueue" });
      const report = await reportOf("restore", "latest", "JOBS", "--subject", "JOBS.urgent");
      await work(60);
      await stage.expect(0, "backup");
      assert.deepEqual([left(report), await alarms()], [[["missing", 3]], ["JOBS"]]);
      await follow(report);
      assert.deepEqual([await stage.texts("JOBS"), await alarms()], [texts.slice(0, 3), []]);
    });

    it("keeps the other keys and objects after a restore of one", widens, async () => {
      const bucket = await RawBucket.create(stage.nc, "conf");
      const store = await RawObjectStore.create(stage.nc, "docs");
      const values = { a: "one", b: "two", c: "three" };
      await bucket.putAll(values);
      for (const [name, text] of Object.entries(values)) await store.put(name, text);
      await stage.expect(0, "backup");
      for (const { stream } of [bucket, store]) {
        await remove(stream);
        const report = await reportOf("undo", stream, "--key", "a");
        assert.deepEqual([left(report), await alarms()], [[["missing", 2]], [stream]]);
        await follow(report);
      }
      assert.deepEqual([await bucket.values(), await store.contents(), await alarms()], [values, values, []]);
    });

    it(
      "names the keys that an application has written again, with the command for their old values",
      widens,
      async () => {
        const bucket = await RawBucket.create(stage.nc, "conf");
        await bucket.putAll({ pool: "tuned", same: "default", secret: "tuned" });
        await stage.expect(0, "backup");
        await remove("KV_conf");
        await RawBucket.create(stage.nc, "conf");
        await bucket.putAll({ pool: "default", same: "default", fresh: "default" });
        await stage.expect(16, "backup");
        const report = await reportOf("undo", "conf");
        assert.deepEqual(
          [report.back[0]?.count, report.only_in_backup[0]?.names, report.in_no_backup.length],
          [1, ["pool"], 1],
        );
        assert.deepEqual(await alarms(), []);
        await stage.expect(0, "backup");
        await thinOut();
        await follow(report);
        assert.deepEqual(await bucket.values(), { pool: "tuned", same: "default", secret: "tuned", fresh: "default" });
      },
    );

    it("counts what is in no backup only where the number is certain", widens, async () => {
      for (const [name, config] of Object.entries({ NONE: {}, PLAIN: {}, LAST: { max_msgs_per_subject: 30 } })) {
        await stage.create(name, config);
        await stage.publish(`${name}.a`, "old", 20);
        await stage.expect(0, "backup", name);
        if (name !== "NONE") await stage.publish(`${name}.b`, "unseen", 40);
        await purgeStream(stage.nc, name);
        await stage.publish(`${name}.c`, "new", 1);
        const { in_no_backup: gaps } = await reportOf("undo", name);
        assert.deepEqual(
          gaps.map(({ messages }) => messages),
          { NONE: [], PLAIN: [40], LAST: [null] }[name],
          name,
        );
        assert.ok(gaps.every(({ from, until }) => from <= until));
      }
    });

    it("RP-86: leaves a queue alone whose consumer was created again, and says how to undo a purge", async () => {
      await stage.create("JOBS", { retention: "workqueue" });
      await createConsumer(stage.nc, "JOBS", { durable_name: "worker" });
      const jobs = await stage.publish("JOBS.a", "job", 20);
      await stage.expect(0, "backup");
      await work(20);
      await jsRequest(stage.nc, "CONSUMER.DELETE.JOBS.worker");
      await createConsumer(stage.nc, "JOBS", { durable_name: "worker" });
      const merge = (): Promise<Report> => reportOf("restore", "latest", "--if-exists", "merge");
      assert.deepEqual([left(await merge()), await stage.texts("JOBS")], [[["unclear", 20]], []]);
      await stage.expect(0, "backup");
      const report = await merge();
      assert.deepEqual([left(report), await stage.texts("JOBS"), await alarms()], [[["unclear", null]], [], []]);
      await follow(report);
      assert.deepEqual(await stage.texts("JOBS"), jobs);
    });

    it("RP-87: raises no alarm for a lowered limit, lists it, and undoes it with all that has passed through since", async () => {
      for (const isRaisedByHand of [false, true]) {
        const name = isRaisedByHand ? "RAISED" : "LOW";
        await stage.create(name, { max_msgs: 1_000 });
        const texts = await stage.publish(`${name}.a`, "old", 200);
        await stage.expect(0, "backup");
        await update(name, { max_msgs: 5 });
        assert.match(
          await stage.expect(0, "undo"),
          new RegExp(`${name} lost \\d+ messages .* because max_msgs was lowered`),
        );
        for (const round of ["a", "b", "c"]) {
          texts.push(...(await stage.publish(`${name}.a`, round, 5)));
          if (round !== "c") await stage.expect(0, "backup");
        }
        if (isRaisedByHand) await update(name, { max_msgs: 2_000 });
        assert.deepEqual(await alarms(), []);
        assert.match(
          await stage.expect(0, "undo"),
          new RegExp(`${name} lost \\d+ messages .* because max_msgs was lowered`),
        );
        assert.deepEqual(left(await reportOf("undo", name)), []);
        assert.deepEqual(
          [await stage.texts(name), (await stage.info(name)).config.max_msgs],
          [texts, isRaisedByHand ? 2_000 : 1_000],
        );
        await stage.expect(0, "backup");
        assert.doesNotMatch(await stage.expect(0, "undo"), new RegExp(name));
      }
    });

    it(
      "RP-87: loses nothing of the last backup while publishers go on, and names what no backup saw",
      widens,
      async () => {
        await stage.create("S");
        const saved = await stage.publish("S.a", "old", 200);
        await stage.expect(0, "backup");
        await update("S", { max_msgs: 100 });
        saved.push(...(await stage.publish("S.a", "new", 200)).slice(100));
        await stage.expect(0, "backup");
        const publisher = setInterval(() => stage.nc.publish("S.b", "live"), 20);
        const report = await reportOf("undo", "S").finally(() => clearInterval(publisher));
        assert.deepEqual(
          (await stage.texts("S")).filter((text) => text !== "live"),
          saved,
        );
        assert.equal(report.in_no_backup.length, 1);
      },
    );

    it("lists the purge of a queue that a backup has followed, and names the time before it", widens, async () => {
      await stage.create("JOBS", { retention: "workqueue" });
      await createConsumer(stage.nc, "JOBS", { durable_name: "worker" });
      const jobs = await stage.publish("JOBS.a", "job", 30);
      await stage.expect(0, "backup");
      await stage.publish("JOBS.a", "unseen", 5);
      const purgedAt = await moment();
      await purgeStream(stage.nc, "JOBS");
      await stage.expect(16, "backup");
      assert.match(await stage.expect(0, "undo"), /JOBS lost messages/);
      const { in_no_backup: gaps } = await reportOf("restore", "latest", "--if-exists", "merge");
      assert.deepEqual(
        [await stage.texts("JOBS"), gaps.map(({ from, until }) => from < purgedAt && purgedAt < until)],
        [jobs, [true]],
      );
      assert.doesNotMatch(await stage.expect(0, "undo"), /JOBS/);
    });

    it("RP-87: sets the limit back also if the undo is killed", widens, async () => {
      await stage.create("S");
      const texts = await stage.publish("S.a", "old", 50);
      await stage.expect(0, "backup");
      await update("S", { max_msgs: 5 });
      await stage.kill(({ subject }) => subject === "$JS.API.STREAM.UPDATE.S", "undo", "S", "--yes");
      await reportOf("undo", "S");
      assert.deepEqual(await stage.texts("S"), texts);
    });

    it("MG-61: takes no message of an earlier stream for a lost one with the same sequence", async () => {
      const first = await lose("S");
      await stage.create("S");
      const second = await stage.publish("S.a", "second", 100);
      await stage.expect(16, "backup");
      await purgeStream(stage.nc, "S", { keep: 10 });
      await stage.expect(16, "backup");
      const [, earlier = ""] = /--at (\S+)/.exec(await stage.expect(0, "undo")) ?? [];
      await reportOf("undo", "S", "--at", earlier);
      assert.deepEqual(await alarms(), ["S"]);
      await reportOf("undo", "S");
      assert.deepEqual([await stage.texts("S"), await alarms()], [[...first, ...second], []]);
    });

    it("RP-87: gives a bucket its TTL and its keys back", widens, async () => {
      const bucket = await RawBucket.create(stage.nc, "conf");
      await bucket.putAll({ a: "one", b: "two" });
      await stage.expect(0, "backup");
      await bucket.update({ max_age: 2e8, duplicate_window: 1e8 });
      await eventually(async () => assert.deepEqual(await bucket.values(), {}));
      await stage.expect(0, "backup");
      await reportOf("undo", "conf");
      assert.deepEqual(
        [await bucket.values(), (await stage.info("KV_conf")).config.max_age],
        [{ a: "one", b: "two" }, 0],
      );
    });
  });
}

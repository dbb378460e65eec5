import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";
import { RawBucket } from "../support/bucket-clients.ts";
import { Fetcher } from "../support/bystanders/fetcher.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { publishAll } from "../support/publish.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { purged } from "../support/purged-stream.ts";
import { createConsumer, createStream, purgeStream } from "../support/stream-setup.ts";
import { testedCases, testedVersions, widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

describe("the surroundings of an undo", () => {
  let stage: UndoStage;
  before(async () => {
    stage = await UndoStage.start({ version: "2.15" });
  });
  after(() => stage[Symbol.asyncDispose]());

  const consumerOf = (stream: string): Promise<ConsumerInfo> => jsRequest(stage.nc, `CONSUMER.INFO.${stream}.work`);
  const settingsOf = async (stream: string): Promise<readonly unknown[]> => {
    const { config } = await consumerOf(stream);
    return [config.description, config.inactive_threshold, config.max_expires];
  };

  for (const storage of testedCases(["file"], "memory")) {
    it(`MG-45: an ephemeral consumer outlasts a hold that is longer than its threshold, in ${storage} storage`, async () => {
      await using own = await UndoStage.start({ version: "2.15" });
      const old = await purged(own, "S", { storage });
      await createConsumer(own.nc, "S", { name: "work", inactive_threshold: 5e9 });
      await using worker = new Fetcher(own.nc, "S", "work");
      // A recent delivery shows the worker also to a plan that is made between two of its pulls.
      const newer = await own.publish("S.a", "new", 1);
      await eventually(() => assert.deepEqual([...worker.got], newer));
      await createConsumer(own.nc, "S", { durable_name: "slow", deliver_policy: "new" });
      own.nc.subscribe("slow", { callback: () => {} });
      own.nc.publish("$JS.API.CONSUMER.MSG.NEXT.S.slow", JSON.stringify({ batch: 1, expires: 9e9 }), { reply: "slow" });
      await eventually(async () => assert.equal((await jsRequest(own.nc, "CONSUMER.INFO.S.work")).num_waiting, 1));
      const printed = await own.withoutWaiting("undo", "S", "--yes", "--verbose");
      assert.match(printed, /a client resumed reading from consumer "work"/);
      assert.doesNotMatch(printed, /the server (?:will|may) delete/);
      await eventually(() => assert.deepEqual([[...worker.got], worker.unasked], [[...newer, ...old], 0]));
      const { config } = await jsRequest<ConsumerInfo>(own.nc, "CONSUMER.INFO.S.work");
      assert.deepEqual([config.description, config.inactive_threshold], [undefined, 5e9]);
    });
  }

  it("MG-45: the plan names a consumer that the stream's limits do not let it keep", widens, async () => {
    await purged(stage, "BRIEF", { consumer_limits: { inactive_threshold: 50e9 } });
    await createConsumer(stage.nc, "BRIEF", { durable_name: "work" });
    await using _worker = new Fetcher(stage.nc, "BRIEF", "work");
    const warning = /the server may delete consumer "work" before a client reconnects\. Raise/;
    await eventually(async () => assert.match(await stage.expect(0, "undo", "BRIEF", "--dry-run"), warning));
  });

  it("MG-45: a worker that starts during the hold is held too", widens, async () => {
    await using own = await UndoStage.start({ version: "2.15" });
    await purged(own, "S");
    for (const name of ["early", "late"]) await createConsumer(own.nc, "S", { durable_name: name });
    const answers: unknown[] = [];
    own.nc.subscribe("worker", { callback: (_error, { headers }) => void answers.push(headers?.description) });
    const pull = (name: string, expires: number): void =>
      own.nc.publish(`$JS.API.CONSUMER.MSG.NEXT.S.${name}`, JSON.stringify({ batch: 1, expires }), { reply: "worker" });
    pull("early", 8e9);
    own.nc.subscribe("$JS.API.CONSUMER.INFO.S.early", { max: 1, callback: () => pull("late", 12e9) });
    await own.withoutWaiting("undo", "S", "--yes");
    assert.ok(!answers.includes("Consumer Deleted"), answers.join());
  });

  it("MG-47: a client may delete its ephemeral consumer during the hold", widens, async () => {
    await purged(stage, "TMP");
    await createConsumer(stage.nc, "TMP", { name: "work", inactive_threshold: 30e9 });
    stage.nc.subscribe("tmp", { callback: () => {} });
    stage.nc.publish("$JS.API.CONSUMER.MSG.NEXT.TMP.work", JSON.stringify({ batch: 1, expires: 30e9 }), {
      reply: "tmp",
    });
    const callback = (): void => void jsRequest(stage.nc, "CONSUMER.DELETE.TMP.work");
    stage.nc.subscribe("$JS.API.CONSUMER.CREATE.TMP.work", {
      max: 2,
      callback: (_error, { data }) => void (data.length > 0 && callback()),
    });
    assert.doesNotMatch(await stage.expect(0, "undo", "TMP", "--yes"), /Action required|no client/);
  });

  it("MG-46: a cancel gives a consumer its threshold back also without a worker", widens, async () => {
    await purged(stage, "KEPT");
    const description = "kept by a swap of relight; inactive_threshold was 50000000000";
    await createConsumer(stage.nc, "KEPT", { durable_name: "work", description, inactive_threshold: 3_600e9 });
    await stage.expect(0, "undo", "KEPT", "--cancel");
    assert.deepEqual(await settingsOf("KEPT"), [undefined, 50e9, undefined]);
  });

  it(
    "MG-38: an append that would overfill a stream through republish is refused, and a swap is not",
    widens,
    async () => {
      await stage.create("SMALL", { subjects: ["small.>"], max_msgs: 30 });
      await purged(stage, "R", { republish: { src: ">", dest: "small.>" } });
      const { state } = await stage.info("SMALL");
      assert.match(
        await stage.expect(1, "undo", "R", "--append", "--yes"),
        /"SMALL" could exceed max_msgs.*--no-append/s,
      );
      await stage.expect(0, "undo", "R", "--no-append", "--yes");
      assert.deepEqual((await stage.info("SMALL")).state, state);
    },
  );

  it("MG-38: so is one that would overfill a subject in a copy of such a stream", widens, async () => {
    await stage.create("ROLLING", { subjects: ["rolling.>"] });
    await createStream(stage.nc, { name: "LAST", sources: [{ name: "ROLLING" }], max_msgs_per_subject: 2 });
    await purged(stage, "R2", { republish: { src: ">", dest: "rolling.>" } });
    await eventually(async () => assert.equal((await stage.info("LAST")).state.messages, 2));
    assert.match(await stage.expect(1, "undo", "R2", "--append", "--yes"), /"LAST" could exceed max_msgs_per_subject/);
  });

  it(
    "MG-47: a subject that refuses messages is named, but no limit that is far away, and a small queue refuses the append",
    widens,
    async () => {
      const perSubject = { max_msgs_per_subject: 25, discard: "new", discard_new_per_subject: true };
      await stage.create("PART", { subjects: ["part.>"], ...perSubject });
      await purged(stage, "R3", { republish: { src: ">", dest: "part.>" } });
      const copies = { QUEUE: { retention: "workqueue", max_msgs: 10 }, WIDE: { max_msgs_per_subject: 1e6 } };
      for (const [name, config] of Object.entries(copies))
        await createStream(stage.nc, { name, sources: [{ name: "R3" }], ...config });
      await stage.publish("R3.new", "new", 5);
      await eventually(async () => assert.equal((await stage.info("QUEUE")).state.messages, 5));
      assert.match(
        await stage.expect(1, "undo", "R3", "--append", "--yes"),
        /downstream stream "QUEUE" would exceed its limits/,
      );
      await jsRequest(stage.nc, "STREAM.DELETE.QUEUE");
      const said = await stage.expect(3, "undo", "R3", "--append", "--yes");
      assert.deepEqual(said.match(/(?<=Action required: ")\w+/g)?.sort(), ["PART"]);
    },
  );

  it("MG-46: a person may cancel an undo that was killed during the hold, or append instead", async () => {
    const old = await purged(stage, "K");
    await createConsumer(stage.nc, "K", { durable_name: "work", description: "mine", inactive_threshold: 3_600e9 });
    const fresh = await stage.publish("K.new", "new", 2);
    for (const [words, texts] of [
      [["--cancel"], fresh],
      [
        ["--append", "--yes"],
        [...fresh, ...old],
      ],
    ] as const) {
      // Only a consumer with a recent delivery is held.
      await answer(stage.nc, await fetchMessages(stage.nc, "K", "work", 1));
      await stage.kill(({ text }) => text.includes("held by a swap"), "undo", "K", "--yes");
      await eventually(async () => assert.equal((await consumerOf("K")).config.max_expires, 1e6));
      await stage.expect(0, "undo", "K", ...words);
      assert.deepEqual([await settingsOf("K"), await stage.texts("K")], [["mine", 3_600e9, undefined], texts]);
    }
    assert.match(await stage.expect(0, "undo", "K", "--cancel"), /No unfinished undo found for "K"/);
  });

  it(
    "MG-45: a consumer is released although its application has overwritten the description during the hold",
    widens,
    async () => {
      await purged(stage, "EDITED");
      await createConsumer(stage.nc, "EDITED", {
        durable_name: "work",
        max_expires: 60e9,
        inactive_threshold: 3_600e9,
      });
      await stage.publish("EDITED.new", "new", 1);
      await answer(stage.nc, await fetchMessages(stage.nc, "EDITED", "work", 1));
      // The hold lasts as long as this pull waits.
      const pull = JSON.stringify({ batch: 1, expires: 60e9 });
      const waiting = stage.nc.subscribe("edited.pull");
      stage.nc.publish("$JS.API.CONSUMER.MSG.NEXT.EDITED.work", pull, { reply: "edited.pull" });
      const undoing = stage.withoutWaiting("undo", "EDITED", "--yes");
      await eventually(async () => assert.equal((await consumerOf("EDITED")).config.max_expires, 1e6), 10);
      const config = { ...(await consumerOf("EDITED")).config, description: "billing" };
      await jsRequest(stage.nc, "CONSUMER.CREATE.EDITED.work", { stream_name: "EDITED", config, action: "update" });
      waiting.unsubscribe();
      await undoing;
      assert.deepEqual(await settingsOf("EDITED"), ["billing", 3_600e9, 60e9]);
    },
  );

  it(
    "MG-47: the jobs of a queue that only a source reads are appended, because a swap would put them behind it",
    widens,
    async () => {
      await stage.create("FEED", { retention: "workqueue" });
      const old = await stage.publish("FEED.old", "old", 5);
      await stage.expect(0, "backup", "FEED");
      await purgeStream(stage.nc, "FEED");
      await createStream(stage.nc, { name: "DRAIN", sources: [{ name: "FEED" }] });
      const fresh = await stage.publish("FEED.new", "new", 1);
      await eventually(async () => assert.deepEqual(await stage.texts("DRAIN"), fresh));
      await stage.run("backup", "FEED");
      assert.match(await stage.expect(1, "undo", "FEED", "--yes"), /only consumed by "DRAIN".*--append/s);
      await stage.expect(0, "undo", "FEED", "--append", "--yes");
      await eventually(async () => assert.deepEqual(await stage.texts("DRAIN"), [...fresh, ...old]));
    },
  );

  it("MG-45: the run after a kill brings back an ephemeral consumer that had no pull waiting", widens, async () => {
    const old = await purged(stage, "IDLE");
    await createConsumer(stage.nc, "IDLE", { name: "work", inactive_threshold: 3_600e9 });
    await stage.kill(({ text }) => text.startsWith("$JS.API.STREAM.RESTORE.IDLE "), "undo", "IDLE", "--yes");
    await stage.expect(0, "undo", "IDLE", "--yes");
    assert.equal((await consumerOf("IDLE")).num_pending, old.length);
  });

  it("MG-47: a stream that the undo fills is named in the plan, and makes the exit code 3", async () => {
    await purged(stage, "FULL", { max_msgs: 21, discard: "new" });
    await stage.publish("FULL.new", "new", 1);
    const said = await stage.expect(3, "undo", "FULL", "--yes");
    assert.match(said, /warning: the stream will reach its max_msgs.*Action required: "FULL" has reached max_msgs/s);
  });

  it("SW-07: what another stream republishes into a swapped one meanwhile is kept", widens, async () => {
    await stage.create("SENDER", { republish: { src: "SENDER.>", dest: "FED.>" } });
    await stage.create("QUIET", { retention: "workqueue", republish: { src: "QUIET.rare", dest: "FED.rare" } });
    await stage.create("FAN", { republish: { src: "FAN.>", dest: "fan.>" } });
    await purged(stage, "FED", { subjects: ["FED.>", "fan.eu.>"] });
    stage.nc.subscribe("$JS.API.STREAM.DELETE.FED", { callback: () => stage.nc.publish("FAN.us.new", "new") });
    stage.nc.subscribe("$JS.API.STREAM.DELETE.FED", { callback: () => stage.nc.publish("QUIET.busy", "new") });
    stage.nc.subscribe("$JS.API.STREAM.DELETE.FED", { callback: () => stage.nc.publish("SENDER.new", "new") });
    const said = await stage.expect(0, "undo", "FED", "--yes");
    assert.doesNotMatch(said, /will miss messages|missed messages|cannot (?:check|tell) whether/);
    assert.ok((await stage.texts("FED")).includes("new"));
  });

  it(
    "MG-47: a republishing stream is named if the undo was killed, and then finished or cancelled",
    widens,
    async () => {
      for (const [name, flag] of [
        ["DONE", "--yes"],
        ["GONE", "--yes"],
        ["OFF", "--cancel"],
      ] as const) {
        await stage.create(`TO_${name}`, { republish: { src: `TO_${name}.>`, dest: `${name}.>` } });
        await purged(stage, name);
        let isBlocked = false;
        const isDue = ({ text }: { readonly text: string }): boolean => {
          const wasBlocked = isBlocked;
          isBlocked ||= text.includes(`_RELIGHT.BLOCKED.${name}.`);
          return wasBlocked && (name !== "GONE" || text.startsWith("$JS.API.STREAM.RESTORE.GONE "));
        };
        await stage.kill(isDue, "undo", name, "--yes");
        await stage.publish(`TO_${name}.new`, "new", 2);
        const said = await stage.expect(3, "undo", name, flag, "--verbose");
        assert.match(
          said,
          new RegExp(
            `Action required: "${name}" was blocked and missed messages that "TO_${name}" .* sequences 1 to 2`,
            "s",
          ),
        );
        assert.doesNotMatch(said, /Publishes were rejected/);
      }
    },
  );

  it("MG-47: the plan and the result both name the old messages that do not fit", widens, async () => {
    await purged(stage, "TIGHT", { max_msgs: 20 });
    await stage.publish("TIGHT.new", "new", 5);
    const said = await stage.expect(0, "undo", "TIGHT", "--yes");
    assert.match(
      said,
      /raise max_msgs first.*Not restored \(still in a backup\):\n {2}TIGHT: 5 messages did not fit within the stream's limits/s,
    );
  });

  it("the plan of a purged stream of counters says that they have begun again", widens, async () => {
    await stage.create("SUMS", { allow_msg_counter: true });
    const add = (): Promise<unknown> => new RawBucket(stage.nc, "SUMS").publish("SUMS.a", "", { "Nats-Incr": "+1" });
    await add();
    await stage.expect(0, "backup", "SUMS");
    await purgeStream(stage.nc, "SUMS");
    await add();
    assert.match(await stage.expect(0, "undo", "SUMS", "--dry-run"), /warning: counters that restarted/);
  });

  it("MG-47: the plan of a stream with sources names who may get a message twice", widens, async () => {
    await stage.create("PART_OF");
    await purged(stage, "SUM", { sources: [{ name: "PART_OF" }] });
    await stage.create("DOWN", { sources: [{ name: "SUM" }] });
    await createConsumer(stage.nc, "SUM", { durable_name: "work" });
    assert.match(await stage.expect(0, "undo", "SUM", "--dry-run"), /its consumers and "DOWN" may receive duplicates/);
  });

  it("MG-47: but not one that republishes only during the hold", widens, async () => {
    await stage.create("EARLY", { republish: { src: "EARLY.>", dest: "HELD.>" } });
    await purged(stage, "HELD");
    await createConsumer(stage.nc, "HELD", { durable_name: "work" });
    // The hold lasts as long as this pull waits.
    const waiting = stage.nc.subscribe("held");
    stage.nc.publish("$JS.API.CONSUMER.MSG.NEXT.HELD.work", JSON.stringify({ batch: 9 }), { reply: "held" });
    const undoing = stage.withoutWaiting("undo", "HELD", "--yes");
    await eventually(async () => assert.equal((await consumerOf("HELD")).config.max_expires, 1e6), 10);
    await stage.publish("EARLY.new", "new", 1);
    // A message from the last half second before the block is reported too, and a slow answer widens that margin.
    await sleep(4_000);
    waiting.unsubscribe();
    const said = await undoing;
    assert.match(said, /Restored 20 messages to stream "\w+" \(21 in total\)/);
    assert.doesNotMatch(said, /Action required/);
  });

  it("MG-47: a queue in which an append has filled a subject makes the exit code 3", widens, async () => {
    await purged(stage, "EACH", { retention: "workqueue", max_msgs_per_subject: 20 });
    assert.match(
      await stage.expect(3, "undo", "EACH", "--append", "--yes"),
      /Action required: .*max_msgs_per_subject/s,
    );
  });

  it("MG-47: so does a queue that an append has filled", widens, async () => {
    await purged(stage, "JOBS", { retention: "workqueue", max_msgs: 25 });
    await stage.publish("JOBS.new", "new", 5);
    assert.match(
      await stage.expect(3, "undo", "JOBS", "--append", "--yes"),
      /Action required: "JOBS" has reached max_msgs, so/,
    );
  });

  it("MG-47: so does a consumer that is gone afterwards", widens, async () => {
    await purged(stage, "GONE");
    await createConsumer(stage.nc, "GONE", { durable_name: "work" });
    const callback = (): void => void jsRequest(stage.nc, "CONSUMER.DELETE.GONE.work");
    // The receipts are made after the consumers were noted, and several requests before the end.
    stage.nc.subscribe("$JS.API.STREAM.CREATE.GONE_relight_appended", { max: 1, callback });
    assert.match(
      await stage.expect(3, "undo", "GONE", "--yes", "--append"),
      /Action required: consumer "work" no longer exists/,
    );
  });

  it("MG-47: so does a mirror that is ahead of the stream of an append", widens, async () => {
    await stage.create("NEW");
    await stage.publish("NEW.old", "old", 20);
    await createStream(stage.nc, { name: "NEW_COPY", mirror: { name: "NEW" } });
    await eventually(async () => assert.equal((await stage.info("NEW_COPY")).state.last_seq, 20));
    await stage.expect(0, "backup", "NEW");
    await jsRequest(stage.nc, "STREAM.DELETE.NEW");
    await stage.create("NEW");
    await stage.publish("NEW.new", "new", 2);
    const said = await stage.expect(3, "undo", "NEW", "--append", "--yes");
    assert.match(
      said,
      /warning: downstream stream "NEW_COPY" has already reached sequence 20.*Action required: downstream stream "NEW_COPY"/s,
    );
  });

  it("restores appended jobs that a second purge has removed", widens, async () => {
    await stage.create("Q", { retention: "workqueue" });
    await createConsumer(stage.nc, "Q", { durable_name: "work" });
    const old = await stage.publish("Q.old", "old", 5);
    await stage.expect(0, "backup", "Q");
    await purgeStream(stage.nc, "Q");
    await stage.expect(0, "undo", "Q", "--append", "--yes");
    await purgeStream(stage.nc, "Q");
    await stage.expect(0, "undo", "Q", "--append", "--yes");
    assert.deepEqual(await stage.texts("Q"), old);
  });

  it("finds the purge of one consumer's messages beside a busy consumer", widens, async () => {
    await stage.create("I", { retention: "interest" });
    for (const name of ["a", "b"])
      await createConsumer(stage.nc, "I", { durable_name: name, filter_subject: `I.${name}` });
    const old = await stage.publish("I.a", "old", 10);
    await stage.expect(0, "backup", "I");
    await purgeStream(stage.nc, "I", { filter: "I.a" });
    await stage.publish("I.b", "busy", 50);
    await answer(stage.nc, await fetchMessages(stage.nc, "I", "b", 50));
    await stage.expect(0, "undo", "I", "--yes");
    assert.deepEqual(await stage.texts("I"), old);
  });

  it(
    "counts the keys of a mass deletion whose values are in doubt, and offers a time before that",
    widens,
    async () => {
      const keys = Array.from({ length: 200 }, (_, at) => `k${at}`);
      const all = (value: string) => Object.fromEntries(keys.map((key) => [key, value]));
      const cases = [
        ["short", 1, /200 keys may be restored to an outdated value, because 200 writes.*--at (\S+Z)/],
        ["long", 5, /200 keys will be restored to a value written just before the deletion.*--at (\S+Z)/],
      ] as const;
      for (const [name, history, warning] of cases) {
        const bucket = await RawBucket.create(stage.nc, name, { max_msgs_per_subject: history });
        await bucket.putAll(all("good"));
        await sleep(5);
        await bucket.put("other", "good");
        await stage.expect(0, "backup", bucket.stream);
        await sleep(5);
        for (const key of keys) await bucket.put(key, "tombstone").then(() => bucket.delete(key));
        const said = await stage.expect(0, "undo", bucket.stream, "--dry-run");
        await stage.run("undo", bucket.stream, "--yes", "--at", warning.exec(said)?.[1] ?? assert.fail(said));
        assert.deepEqual(await bucket.values(), { ...all("good"), other: "good" });
      }
    },
  );
});

describe("copies on a server that tests the headers of a message again", () => {
  it("MG-48: an append and an undo in a bucket stop neither a mirror nor a target of republish", async () => {
    await using stage = await UndoStage.start({ version: "2.10" });
    await stage.create("TARGET", { subjects: ["again.>"] });
    await purged(stage, "S", { republish: { src: ">", dest: "again.>" } });
    const bucket = await RawBucket.create(stage.nc, "conf");
    for (const name of ["S", "KV_conf"]) await createStream(stage.nc, { name: `${name}_COPY`, mirror: { name } });
    await bucket.putAll({ a: "1" });
    await eventually(async () => assert.equal((await stage.info("KV_conf_COPY")).state.last_seq, 1));
    await stage.expect(0, "backup", "KV_conf");
    await purgeStream(stage.nc, "KV_conf");
    await stage.expect(0, "undo", "S", "--append", "--yes");
    await stage.expect(0, "undo", "KV_conf", "--yes");
    const lastOf = async (name: string): Promise<number> => (await stage.info(name)).state.last_seq;
    await eventually(async () =>
      assert.deepEqual(await Promise.all(["S_COPY", "TARGET", "KV_conf_COPY"].map(lastOf)), [40, 40, 2]),
    );

    // Earlier releases have appended such messages.
    await stage.expect(0, "backup", "S");
    await purgeStream(stage.nc, "S");
    const refused = { subject: "S.a", payload: "x", headers: [["Nats-Expected-Stream", "S"]] } as const;
    await publishAll(stage.nc, Array(100).fill(refused));
    const said = await stage.expect(3, "undo", "S", "--append", "--yes");
    assert.match(said, /Action required: mirror "S_COPY" is stuck at message \d+, which has/);
  });
});

it(
  "MG-47: on 2.10, a mirror that lacks the revisions of a bucket is named, and one that skips a subject is not",
  widens,
  async () => {
    await using stage = await UndoStage.start({ version: "2.10" });
    const bucket = await RawBucket.create(stage.nc, "conf");
    const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
    await bucket.putAll(Object.fromEntries(keys.map((key) => [key, "v"])));
    await stage.expect(0, "backup");
    for (const key of keys) await bucket.delete(key);
    await bucket.put("later", "v");
    await createStream(stage.nc, { name: "LATE", mirror: { name: "KV_conf", opt_start_seq: 41 } });
    await eventually(async () => assert.equal((await stage.info("LATE")).state.last_seq, 41));
    await createStream(stage.nc, { name: "WHOLE", mirror: { name: "KV_conf" } });
    await createStream(stage.nc, { name: "FAR", mirror: { name: "WHOLE" }, max_msgs: 1 });
    await eventually(async () => assert.equal((await stage.info("FAR")).state.last_seq, 41));
    const said = await stage.expect(3, "undo", "conf", "--yes");
    for (const name of ["LATE", "FAR"]) assert.ok(said.includes(`"${name}" is stuck at message 42, which has`), said);

    await purged(stage, "S");
    const transforms = [{ src: "S.new", dest: "copy" }];
    await createStream(stage.nc, { name: "PART", mirror: { name: "S", subject_transforms: transforms } });
    await publishAll(stage.nc, [{ subject: "S.other", payload: "x", headers: [["Nats-Expected-Stream", "S"]] }]);
    await stage.expect(0, "undo", "S", "--append", "--yes");
  },
);

describe("the copies of an interest stream", { concurrency: true }, () => {
  for (const version of ["2.10", "2.15"]) {
    it(`MG-42: miss nothing that its worker takes after its swap, on ${version}`, widens, async () => {
      await using stage = await UndoStage.start({ version });
      await stage.create("S", { retention: "interest" });
      await createConsumer(stage.nc, "S", { durable_name: "work" });
      await stage.publish("S.old", "old", 20);
      await stage.expect(0, "backup");
      await purgeStream(stage.nc, "S");
      await createStream(stage.nc, { name: "MIRROR", mirror: { name: "S" } });
      await createStream(stage.nc, { name: "SOURCE", sources: [{ name: "S" }] });
      assert.match(await stage.expect(0, "undo", "S", "--yes"), /messages are retained for 3 min/);
      const fresh = await stage.publish("S.new", "new", 10);
      await answer(stage.nc, await fetchMessages(stage.nc, "S", "work", 30));
      for (const name of ["MIRROR", "SOURCE"])
        await eventually(async () => assert.deepEqual((await stage.texts(name)).slice(-10), fresh), 500);
    });
  }
});

describe("room that other streams have reserved", () => {
  const mebibyte = 2 ** 20;
  const store = 40 * 2 ** 20;

  it(
    "MG-41: a cluster's stream is not deleted if it could not come back, and an append needs no such room",
    widens,
    async () => {
      await using stage = await UndoStage.start({ version: "2.15", size: 3, maxFileStore: store });
      await stage.create("S");
      const old = await stage.publish("S.old", "old", 10, 50_000);
      await stage.expect(0, "backup");
      await purgeStream(stage.nc, "S");
      await stage.create("R", { max_bytes: store - 5 * mebibyte });
      const fresh = await stage.publish("S.new", "new", 80, 100_000);
      assert.match(await stage.expect(1, "undo", "S", "--yes"), /of unreserved max_file_store.*nothing was changed/s);
      await stage.expect(0, "undo", "S", "--yes", "--append");
      assert.deepEqual(
        [await stage.texts("S"), await stage.streamNames()],
        [
          [...fresh, ...old],
          ["R", "S"],
        ],
      );
    },
  );

  it("MG-41: nor is a small one, if all is reserved", async () => {
    await using stage = await UndoStage.start({ version: "2.15", size: 3, maxFileStore: store });
    await purged(stage, "S");
    await stage.create("R", { max_bytes: store });
    assert.match(await stage.expect(1, "undo", "S", "--yes"), /of unreserved max_file_store.*nothing was changed/s);
  });

  for (const version of testedVersions(["2.15"], "2.10")) {
    it(`MG-49: a backup fits onto the server that it came from, on ${version}`, async () => {
      await using stage = await UndoStage.start({ version, maxFileStore: store });
      const streams = { A: store - 8 * mebibyte, B: 4 * mebibyte, C: -1 };
      for (const [name, max_bytes] of Object.entries(streams)) await stage.create(name, { max_bytes });
      const counts = { A: 100, B: 30, C: 100 };
      for (const [name, count] of Object.entries(counts)) await stage.publish(`${name}.a`, name, count, 100_000);
      await stage.expect(0, "backup");
      for (const name of Object.keys(streams)) await jsRequest(stage.nc, `STREAM.DELETE.${name}`);
      await stage.expect(0, "restore", "latest");
      const infos = await Promise.all(Object.keys(streams).map((name) => stage.info(name)));
      assert.deepEqual(
        infos.map(({ state }) => state.messages),
        Object.values(counts),
      );
      assert.deepEqual(
        infos.map(({ config }) => config.max_bytes),
        Object.values(streams),
      );
    });
  }
});

it("MG-47: on 2.10, the plan names a work queue that the swapped stream copies", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.10" });
  await stage.create("WQ", { retention: "workqueue" });
  await purged(stage, "ALL", { sources: [{ name: "WQ" }] });
  assert.match(
    await stage.expect(0, "undo", "ALL", "--dry-run"),
    /warning: work queue "WQ" may fill up\. Jobs copied from it/,
  );
});

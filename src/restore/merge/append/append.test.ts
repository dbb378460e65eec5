import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Publisher } from "../../../../test/support/accidents/publisher.ts";
import { RealClient } from "../../../../test/support/clients/real-client.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import type { Published } from "../../../../test/support/kills/run-watched.ts";
import { publishOne } from "../../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../../test/support/pull.ts";
import { createConsumer, purgeStream } from "../../../../test/support/stream-setup.ts";
import { testedCases, widens } from "../../../../test/support/tested-versions.ts";
import { UndoStage } from "../../../../test/support/undo-stage.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import { held } from "../../../jetstream/held-consumer.ts";

/** The shortest that servers accept, so that no run can rely on it. */
const duplicate_window = 100_000_000;

/** True for the nth message that is published to a subject. */
function nth(subject: string, count: number): (published: Published) => boolean {
  let left = count;
  return (published) => published.subject === subject && --left === 0;
}

for (const [version, size] of testedCases<readonly [string, 1 | 3]>(
  [["2.15", 1]],
  ["2.10", 1],
  ["2.14", 3],
  ["2.15", 3],
)) {
  describe(`an undo that appends, on ${size} of ${version}`, () => {
    let stage: UndoStage;
    before(async () => {
      stage = await UndoStage.start({ version, size });
    });
    after(() => stage[Symbol.asyncDispose]());

    async function purged(name: string, count: number, config: object = {}): Promise<string[]> {
      await stage.create(name, { duplicate_window, ...config });
      const old = await stage.publish(`${name}.old`, "old", count);
      await stage.expect(0, "backup", name);
      await purgeStream(stage.nc, name);
      return old;
    }
    const append = (name: string): string[] => ["undo", name, "--append", "--yes"];
    const countOf = async (name: string): Promise<number> => (await stage.info(name)).state.messages;
    const expectNoReceipts = async (): Promise<void> =>
      assert.deepEqual(
        (await stage.streamNames()).filter((name) => name.includes("relight")),
        [],
      );

    it("MG-35: refuses no publisher, keeps the old sequence and time in headers, and ends the loss", async () => {
      await stage.create("A", { allow_rollup_hdrs: true });
      const headers = [
        ["Nats-Msg-Id", "order-1"],
        ["Nats-Rollup", "all"],
        ["Trace", "kept"],
      ] as const;
      await publishOne(stage.nc, { subject: "A.old", payload: "first", headers });
      const old = ["first", ...(await stage.publish("A.old", "old", 30))];
      const [original] = await stage.stored("A");
      const { created } = await stage.info("A");
      await stage.expect(0, "backup", "A");
      await purgeStream(stage.nc, "A");
      const publisher = new Publisher(stage.nc, { name: "new", subjectOf: () => "A.new", timeoutMs: 60_000 });
      await publisher.start().acknowledged(3);
      const said = await stage.expect(0, ...append("A")).finally(() => publisher.stop());
      assert.match(
        said,
        /Nats-Rollup headers are removed.*31 messages will be restored.*new sequence numbers and timestamps/s,
      );
      assert.deepEqual(
        publisher.sent.filter(({ seq }) => seq === 0),
        [],
      );
      const stored = await stage.stored("A");
      const back = stored.filter(({ text }) => !text.startsWith("new"));
      assert.deepEqual([back.map(({ text }) => text), stored.length], [old, old.length + publisher.sent.length]);
      assert.match(
        back[0]?.headers ?? "",
        /Relight-Original-Sequence: 1\r\n.*Relight-Original-Id: order-1\r\nTrace: kept\r\n/s,
      );
      const time = /Relight-Original-Time: (\S+)/.exec(back[0]?.headers ?? "")?.[1];
      assert.equal(time?.replace(/0*Z$/, ""), original?.time.replace(/0*Z$/, ""));
      assert.equal((await stage.info("A")).created, created);
      await expectNoReceipts();
      assert.doesNotMatch(await stage.expect(0, "undo"), /^A /m);
      await stage.expect(0, "backup", "A");
    });

    it("creates the lost consumers that need no position, and names the others", widens, async () => {
      await stage.create("LOST");
      await createConsumer(stage.nc, "LOST", { durable_name: "all" });
      await createConsumer(stage.nc, "LOST", { durable_name: "fresh", deliver_policy: "new" });
      await stage.publish("LOST.old", "old", 5);
      await stage.expect(0, "backup", "LOST");
      await jsRequest(stage.nc, "STREAM.DELETE.LOST");
      await stage.create("LOST");
      await stage.publish("LOST.new", "new", 3);
      await stage.expect(16, "backup", "LOST");
      assert.match(
        await stage.expect(0, "restore", "latest", "LOST", "--if-exists", "merge", "--append", "--yes"),
        /an append does not restore consumer "fresh".*"all" \(recreated\)/s,
      );
      await eventually(async () => assert.equal((await jsRequest(stage.nc, "CONSUMER.INFO.LOST.all")).num_pending, 8));
    });

    it(
      "creates a consumer with its own settings, although the backup has it as a swap has held it",
      widens,
      async () => {
        const own = { durable_name: "work", description: "mine", inactive_threshold: 3600e9 };
        await stage.create("WAS_HELD");
        await createConsumer(stage.nc, "WAS_HELD", held(own, 7200e9));
        await stage.publish("WAS_HELD.old", "old", 2);
        await stage.expect(16, "backup", "WAS_HELD");
        await jsRequest(stage.nc, "STREAM.DELETE.WAS_HELD");
        await stage.create("WAS_HELD");
        await stage.publish("WAS_HELD.new", "new", 1);
        assert.match(
          await stage.expect(0, "undo", "WAS_HELD", "--append", "--yes"),
          /will delete consumer "work" after 60 min of inactivity/,
        );
        const { config } = await eventually(() => jsRequest<ConsumerInfo>(stage.nc, "CONSUMER.INFO.WAS_HELD.work"));
        assert.partialDeepStrictEqual(config, own);
        assert.equal(config.max_expires, undefined);
      },
    );

    it(
      "counts the repeats of a consumer that is newer than the backup, or has a gap in its acknowledgements",
      widens,
      async () => {
        await stage.create("TWICE", { storage: "memory" });
        const read = async (name: string, left: number): Promise<void> => {
          await createConsumer(stage.nc, "TWICE", { durable_name: name });
          await answer(stage.nc, (await fetchMessages(stage.nc, "TWICE", name, 10)).slice(left));
        };
        await stage.publish("TWICE.old", "old", 10);
        await stage.publish("TWICE.stays", "stays", 1);
        await read("gap", 1);
        await stage.expect(0, "backup", "TWICE");
        await read("newer", 0);
        await purgeStream(stage.nc, "TWICE", { filter: "TWICE.old" });
        const said = await stage.expect(0, ...append("TWICE"), "--dry-run");
        assert.match(said, /"gap": .*up to (9|10) duplicates/);
        assert.match(said, /"newer": .*up to 10 duplicates/);
      },
    );

    it("MG-36: adds nothing twice after a kill, a second run, or a later swap", async () => {
      const old = await purged("B", 1_500);
      const moment = new Date().toISOString();
      await stage.kill(nth("B.old", 1_200), ...append("B"));
      await eventually(async () => assert.equal(await countOf("B"), 1_200));
      await sleep(500);
      assert.match(
        await stage.expect(0, "undo", "B", "--yes"),
        /earlier append: 1,200.*300 messages will be restored/s,
      );
      for (const again of [append("B"), ["undo", "B", "--no-append", "--yes"], ["undo", "B", "--at", moment, "--yes"]])
        assert.match(await stage.expect(0, ...again), /no messages to restore/);
      assert.deepEqual(await stage.texts("B"), old);
      await expectNoReceipts();
    });

    it("MG-36: brings back what was appended and lost again", widens, async () => {
      const old = await purged("C", 20);
      await stage.expect(0, ...append("C"));
      await purgeStream(stage.nc, "C");
      await stage.expect(0, ...append("C"));
      assert.deepEqual(await stage.texts("C"), old);
    });

    for (const isDeleted of testedCases([false], true)) {
      it(`MG-36: restores no appended copy beside its original${isDeleted ? " in a deleted stream" : ""}`, async () => {
        const name = isDeleted ? "BACK_DELETED" : "BACK";
        const directory = stage.path(name);
        await stage.create(name, { duplicate_window });
        const old = await stage.publish(`${name}.old`, "old", 5);
        await stage.expect(0, "backup", name);
        await stage.expect(0, "stream", "backup", name, directory);
        await jsRequest(stage.nc, `STREAM.DELETE.${name}`);
        await stage.create(name, { duplicate_window });
        const fresh = await stage.publish(`${name}.new`, "new", 2);
        await stage.expect(0, ...append(name));
        await stage.run("backup", name);
        // As if the old disk had returned.
        await jsRequest(stage.nc, `STREAM.DELETE.${name}`);
        await stage.expect(0, "stream", "restore", directory);
        await stage.expect(16, "backup", name);
        if (isDeleted) await jsRequest(stage.nc, `STREAM.DELETE.${name}`);

        await stage.expect(0, "restore", "latest", name, "--if-exists", "merge", "--yes");
        assert.deepEqual(await stage.texts(name), [...fresh, ...old]);
        assert.match(await stage.expect(0, "undo", name, "--yes"), /no messages to restore/);
      });
    }

    it("MG-36, MG-37: gives a worker each job of a queue once, although it has done some before the kill", async () => {
      const create = async (): Promise<void> => {
        await stage.create("Q", { retention: "workqueue", duplicate_window });
        await createConsumer(stage.nc, "Q", { durable_name: "go_consume" });
      };
      await create();
      const old = await stage.publish("Q.job", "old", 300);
      await stage.expect(0, "backup", "Q");
      await jsRequest(stage.nc, "STREAM.DELETE.Q");
      await create();
      const fresh = await stage.publish("Q.job", "new", 5);
      using worker = await RealClient.start("go consume", stage.url, "Q");
      const isDone = (count: number): Promise<void> =>
        eventually(async () => assert.deepEqual([worker.got.length >= count, await countOf("Q")], [true, 0]));
      await stage.kill(nth("Q.job", 120), "undo", "Q", "--yes");
      await isDone(125);
      await sleep(500);
      assert.match(await stage.expect(0, "undo", "Q", "--yes"), /180 messages will be restored/);
      await isDone(305);
      assert.match(await stage.expect(0, "undo", "Q", "--yes"), /no messages to restore/);
      assert.deepEqual(worker.got, [...fresh, ...old]);
    });

    it("MG-36: adds each message once if two users append who cannot hear each other", widens, async () => {
      const old = await purged("D", 3_000, { duplicate_window: 120e9 });
      const runs = await Promise.all(["_A", "_B"].map((prefix) => stage.run(...append("D"), "--inbox-prefix", prefix)));
      for (const { code, said } of runs) assert.ok(code === 0 || code === 11, said);
      assert.ok(runs.some(({ code }) => code === 0));
      assert.equal(await countOf("D"), old.length);
    });

    it("MG-36: finds the appended messages themselves if the backup is a directory", widens, async () => {
      await stage.create("E", { duplicate_window });
      const old = await stage.publish("E.old", "old", 20);
      await stage.expect(0, "stream", "backup", "E", stage.path("E"));
      await purgeStream(stage.nc, "E");
      const merge = ["stream", "restore", stage.path("E"), "--if-exists", "merge", "--yes"];
      for (const way of ["--append", "--append", "--no-append"]) await stage.expect(0, ...merge, way);
      assert.deepEqual(await stage.texts("E"), old);
      await expectNoReceipts();
    });

    it("MG-38: pushes no live message out, although its headers take room", async () => {
      await purged("F", 20, { max_bytes: 3_000 });
      const fresh = await stage.publish("F.new", "new", 5);
      assert.match(await stage.expect(3, ...append("F")), /warning: skipping .* that max_bytes would remove/);
      const texts = await stage.texts("F");
      assert.deepEqual([texts.slice(0, 5), texts.at(-1)], [fresh, "old-20"]);
    });

    it("MG-38: refuses what a publish would change, and changes nothing", async () => {
      const cases = [
        ["G", { subject_transform: { src: "G.*", dest: "G.{{wildcard(1)}}" } }, /subject_transform would rewrite/],
        ["H", { max_msg_size: 100 }, /exceed 100 B with the added headers/],
      ] as const;
      for (const [name, config, reason] of cases) {
        await purged(name, 20, config);
        assert.match(await stage.expect(1, ...append(name)), reason);
        assert.equal(await countOf(name), 0);
      }
    });
  });
}

import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { headers } from "@nats-io/nats-core";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { answer, fetchAvailable, fetchMessages } from "../support/pull.ts";
import { runRelight, startRelight } from "../support/relight-process.ts";
import { createConsumer, deleteMessage, purgeStream } from "../support/stream-setup.ts";
import { testedVersions } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

interface Named {
  readonly stream: string;
  readonly kind: string;
  readonly text: string;
}

for (const version of testedVersions(["2.15"], "2.10", "2.12")) {
  describe(`the status shows what a backup has found, on ${version}`, () => {
    let stage: UndoStage;
    beforeEach(async () => {
      stage = await UndoStage.start({ version });
    });
    afterEach(() => stage[Symbol.asyncDispose]());

    const lastLine = ({ stdout }: { readonly stdout: string }) => JSON.parse(stdout.trim().split("\n").at(-1) ?? "");
    const offline = (...words: readonly string[]) => runRelight(stage.path("."), [...words, ...stage.repository]);

    /** Expects the status's exit code, and that `undo` lists the same streams. Returns its texts by "kind STREAM". */
    async function readStatus(code: number): Promise<Record<string, string>> {
      const run = await offline("status", "--json");
      assert.equal(run.code, code, run.stdout);
      const { alarms, notes = [] }: { alarms: Named[]; notes?: Named[] } = lastLine(run);
      const { accidents, consumers, expired_backlogs = [] } = lastLine(await stage.run("undo", "--json"));
      const names = (list: readonly Named[]): string[] => [...new Set(list.map(({ stream }) => stream))].sort();
      assert.deepEqual(names([...accidents, ...consumers, ...expired_backlogs]), names([...alarms, ...notes]));
      return Object.fromEntries([...alarms, ...notes].map(({ kind, stream, text }) => [`${kind} ${stream}`, text]));
    }
    const setConsumer = (stream: string, config: object = {}) =>
      createConsumer(stage.nc, stream, { durable_name: "ship", ack_wait: 3_600e9, ...config });
    const work = async (stream: string, count: number): Promise<void> =>
      answer(stage.nc, await fetchMessages(stage.nc, stream, "ship", count));
    async function drain(stream: string): Promise<string[]> {
      const deliveries = await fetchAvailable(stage.nc, stream, "ship", 1_000);
      await answer(stage.nc, deliveries);
      return deliveries.map(({ payload }) => Buffer.from(payload).toString());
    }
    const update = async (stream: string, changes: object) =>
      jsRequest(stage.nc, `STREAM.UPDATE.${stream}`, { ...(await stage.info(stream)).config, ...changes });

    it("RP-123: warns of a small removal that somebody needed, and its undo restores only that", async () => {
      const streams = ["WAITING", "UNREAD", "FINISHED", "FILTERED", "QUEUE"];
      for (const name of streams) {
        await stage.create(name, name === "QUEUE" ? { retention: "workqueue" } : {});
        if (name !== "UNREAD") await setConsumer(name, name === "FILTERED" ? { filter_subject: "FILTERED.*" } : {});
        await stage.publish(`${name}.us`, "us", 100);
        await stage.publish(`${name}.eu`, "eu", 9);
        await stage.publish(`${name}.uk`, "uk", 2);
        await stage.publish(`${name}.ch`, "ch", 1);
      }
      await stage.expect(0, "backup");
      for (const name of ["FINISHED", "FILTERED"]) await work(name, 109);
      for (const name of streams) await purgeStream(stage.nc, name, { filter: `${name}.eu` });
      assert.match(await stage.expect(0, "undo"), /WAITING lost 9 messages/);
      await work("QUEUE", 103);
      assert.match(await stage.expect(0, "backup"), /WARN .*WAITING lost 9 messages.*Consumer "ship" missed messages/);
      const warned = ["QUEUE", "UNREAD", "WAITING"].map((name) => `removed-messages ${name}`);
      assert.deepEqual(Object.keys(await readStatus(3)).sort(), warned);

      await work("WAITING", 10);
      await deleteMessage(stage.nc, "WAITING", 1, false);
      await stage.expect(0, "backup");
      for (const name of ["WAITING", "FILTERED"]) await purgeStream(stage.nc, name, { filter: `${name}.uk` });
      await stage.expect(0, "backup");
      const later = await readStatus(3);
      assert.match(later["removed-messages WAITING"] ?? "", /lost 11 messages/);
      assert.match(later["removed-messages FILTERED"] ?? "", /lost 2 messages/);

      await stage.expect(0, "undo", "WAITING", "--yes");
      const texts = await stage.texts("WAITING");
      assert.deepEqual([texts.length, texts[0]], [111, "us-2"]);
      assert.equal((await drain("WAITING")).length, 102);
      await stage.expect(0, "undo", "QUEUE", "--yes");
      assert.equal((await stage.texts("QUEUE")).filter((text) => text.startsWith("eu")).length, 9);
      for (const name of ["UNREAD", "FILTERED"]) assert.equal((await offline("release", name)).code, 0);
      await stage.expect(0, "backup");
      assert.deepEqual(await readStatus(0), {});
    });

    /** Runs `event` between two reads of a continuous backup. */
    async function betweenPolls(streams: readonly string[], event: () => Promise<void>): Promise<void> {
      const follower = startRelight(stage.path("."), [
        "backup",
        "--follow",
        "--server",
        stage.url,
        ...stage.repository,
      ]);
      const publishAndAwait = async (text: string): Promise<void> => {
        for (const name of streams) await stage.publish(`${name}.us`, text, 1);
        follower.child.kill("SIGCONT");
        for (const name of streams) {
          const last = `${(await stage.info(name)).state.last_seq}`;
          await eventually(async () => assert.equal((await offline("cat", "latest", name, last)).code, 0), 200);
        }
      };
      try {
        await publishAndAwait("before");
        follower.child.kill("SIGSTOP");
        await event();
        await publishAndAwait("after");
      } finally {
        follower.child.kill("SIGKILL");
        await follower.ended;
      }
    }

    for (const isFollowed of [false, true]) {
      const title = `RP-123: warns of removed messages that no ${isFollowed ? "continuous " : ""}backup has`;
      it(`${title}, unless a consumer has received them`, async () => {
        const streams = ["WAITING", "FINISHED", "QUEUE", "BUSY"];
        for (const name of streams) {
          await stage.create(name, name === "QUEUE" || name === "BUSY" ? { retention: "workqueue" } : {});
          await setConsumer(name);
          await stage.publish(`${name}.us`, "us", 100);
        }
        await stage.expect(0, "backup");
        const publishAndPurge = async (): Promise<void> => {
          for (const name of streams) await stage.publish(`${name}.eu`, "eu", 9);
          await drain("FINISHED");
          for (const name of streams) await purgeStream(stage.nc, name, { filter: `${name}.eu` });
        };
        await (isFollowed ? betweenPolls(streams, publishAndPurge) : publishAndPurge());
        if (isFollowed) await work("BUSY", 3);
        for (const _ of ["finds", "keeps"]) await stage.expect(0, "backup");
        const status = await readStatus(3);
        const warned = ["BUSY", "QUEUE", "WAITING"].map((name) => `removed-messages ${name}`);
        assert.deepEqual(Object.keys(status).sort(), warned);
        for (const text of Object.values(status)) assert.match(text, /lost 9 messages .* No backup has them/);
        assert.match(await stage.expect(0, "undo", "WAITING", "--yes"), /Unrecoverable:\s+WAITING: /);
      });
    }

    it("RP-124: has one warning for a lowered limit, and only a note if the messages were processed", async () => {
      for (const name of ["WAITING", "FINISHED"]) {
        await stage.create(name);
        await setConsumer(name);
        await stage.publish(`${name}.a`, "old", 50);
      }
      await work("FINISHED", 50);
      await stage.expect(0, "backup");
      for (const name of ["WAITING", "FINISHED"]) await update(name, { max_msgs: 10 });
      await stage.expect(0, "backup");
      await stage.publish("WAITING.a", "new", 5);
      await stage.expect(0, "backup");
      const status = await readStatus(3);
      assert.deepEqual(Object.keys(status), ["removed-messages WAITING", "removal FINISHED"]);
      assert.match(status["removed-messages WAITING"] ?? "", /lost 45 messages .* because max_msgs was lowered/);

      await stage.expect(0, "undo", "WAITING", "--yes");
      assert.equal((await drain("WAITING")).length, 55);
      assert.deepEqual(Object.keys(await readStatus(0)), ["removal FINISHED"]);
    });

    it("CU-17: warns of the messages that a consumer has skipped, and its undo delivers them", async () => {
      const streams = ["RECREATED", "WIDENED", "NARROWED", "DELETED"];
      for (const name of streams) {
        await stage.create(name);
        await setConsumer(name, { filter_subject: `${name}.*` });
        await stage.publish(`${name}.eu`, "first", 10);
        await work(name, 10);
      }
      await stage.expect(0, "backup");
      for (const name of ["WIDENED", "NARROWED"]) await setConsumer(name, { filter_subject: `${name}.us` });
      for (const name of ["RECREATED", "DELETED"]) await jsRequest(stage.nc, `CONSUMER.DELETE.${name}.ship`);
      const unshipped: string[] = [];
      for (const round of ["second", "third"]) {
        for (const name of streams) {
          const texts = await stage.publish(`${name}.eu`, round, 51);
          if (name === "WIDENED") unshipped.push(...texts);
          await stage.publish(`${name}.us`, "us", 60);
        }
        for (const name of ["WIDENED", "NARROWED"]) await work(name, 60);
        await stage.expect(0, "backup");
      }
      assert.deepEqual(Object.keys(await readStatus(0)).sort(), ["consumer DELETED", "consumer RECREATED"]);

      await setConsumer("RECREATED", { deliver_policy: "new" });
      await setConsumer("WIDENED", { filter_subject: "WIDENED.*" });
      assert.match(await stage.expect(0, "undo"), /WIDENED passed 102 messages/);
      assert.equal((await stage.expect(0, "backup")).match(/^WARN +Consumer/gm)?.length, 2);
      const status = await readStatus(3);
      assert.match(status["skipped-messages RECREATED"] ?? "", /recreated .* missed 222 messages/);
      assert.match(status["skipped-messages WIDENED"] ?? "", /passed 102 messages .* without receiving them/);
      assert.equal(Object.keys(status).length, 3);

      for (const name of ["RECREATED", "WIDENED"])
        await stage.withoutWaiting("undo", name, "--consumer", "ship", "--yes");
      assert.equal((await drain("RECREATED")).length, 222);
      const shipped: string[] = [];
      await eventually(async () => {
        shipped.push(...(await drain("WIDENED")));
        assert.deepEqual(shipped.toSorted(), unshipped.toSorted());
      });
      await stage.expect(0, "backup");
      assert.deepEqual(Object.keys(await readStatus(0)), ["consumer DELETED"]);
    });

    it("CU-18: keeps that warning if the stream is lost and restored, and its undo still delivers them", async () => {
      const streams = ["CREATED", "REPLACED", "UNDONE", "MERGED", "RENUMBERED"];
      const recreate = async (name: string): Promise<void> => {
        await jsRequest(stage.nc, `STREAM.DELETE.${name}`);
        await stage.create(name);
        await setConsumer(name, {});
        await stage.publish(`${name}.eu`, "new", 2);
        await work(name, 2);
      };
      for (const name of streams) {
        await stage.create(name);
        await setConsumer(name, {});
        await stage.publish(`${name}.eu`, "first", 4);
        await work(name, 4);
      }
      await stage.expect(0, "backup");
      await recreate("RENUMBERED");
      await stage.expect(16, "backup");
      const skipped = new Map<string, readonly string[]>();
      for (const name of streams) {
        await jsRequest(stage.nc, `CONSUMER.DELETE.${name}.ship`);
        skipped.set(name, await stage.publish(`${name}.eu`, "skipped", 3));
        await setConsumer(name, { deliver_policy: "new" });
      }
      await stage.expect(0, "backup");
      for (const name of ["CREATED", "UNDONE"]) await jsRequest(stage.nc, `STREAM.DELETE.${name}`);
      await recreate("MERGED");
      await stage.expect(16, "backup");

      await stage.expect(0, "restore", "latest", "CREATED");
      await stage.withoutWaiting("restore", "latest", "REPLACED", "--if-exists", "replace", "--yes");
      for (const name of ["UNDONE", "MERGED", "RENUMBERED"]) await stage.withoutWaiting("undo", name, "--yes");
      await stage.expect(0, "backup");
      assert.deepEqual(
        Object.keys(await readStatus(3)).sort(),
        streams.map((name) => `skipped-messages ${name}`).sort(),
      );
      for (const name of streams) {
        await stage.withoutWaiting("undo", name, "--consumer", "ship", "--yes");
        const shipped: string[] = [];
        await eventually(async () => {
          shipped.push(...(await drain(name)));
          for (const text of skipped.get(name) ?? []) assert.ok(shipped.includes(text), `${name} lacks ${text}`);
        });
      }
      await stage.expect(0, "backup");
      assert.deepEqual(await readStatus(0), {});
    });

    it("CU-17: restored messages reach a consumer whose filter was narrow in a backup after the loss", async () => {
      await stage.create("ORDERS");
      await setConsumer("ORDERS", { filter_subject: "ORDERS.*" });
      const evicted = [...(await stage.publish("ORDERS.eu", "eu", 5)), ...(await stage.publish("ORDERS.us", "us", 5))];
      const skipped = await stage.publish("ORDERS.eu", "skipped", 3);
      await stage.publish("ORDERS.us", "last", 1);
      await stage.expect(0, "backup");
      await update("ORDERS", { max_msgs: 4 });
      await setConsumer("ORDERS", { filter_subject: "ORDERS.us" });
      await work("ORDERS", 1);
      await stage.expect(0, "backup");
      await setConsumer("ORDERS", { filter_subject: "ORDERS.*" });
      async function expectDeliveries(expected: readonly string[]): Promise<void> {
        const shipped: string[] = [];
        await eventually(async () => {
          shipped.push(...(await drain("ORDERS")));
          for (const text of expected) assert.ok(shipped.includes(text), `${text} is not among ${shipped}`);
        });
      }

      const output = await stage.withoutWaiting("undo", "ORDERS", "--yes");
      assert.match(output, /passed 3 messages .*\n +relight undo ORDERS --consumer ship/);
      await expectDeliveries(evicted);
      await stage.expect(0, "backup");
      assert.deepEqual(Object.keys(await readStatus(3)), ["skipped-messages ORDERS"]);
      await stage.withoutWaiting("undo", "ORDERS", "--consumer", "ship", "--yes");
      await expectDeliveries(skipped);
      assert.deepEqual(await readStatus(0), {});
    });

    it("RP-125: tells a purge from expired TTLs", { skip: version === "2.10" }, async () => {
      const streams = ["EXPIRED", "PURGED", "TRIMMED", "QUEUE", "QUEUE_EXPIRED"];
      const ttl = headers();
      ttl.set("Nats-TTL", "4s");
      for (const name of streams) {
        await stage.create(name, { allow_msg_ttl: true, ...(name.startsWith("QUEUE") && { retention: "workqueue" }) });
        await stage.publish(`${name}.kept`, "kept", 100);
        await stage.publish(`${name}.few`, "few", 3);
      }
      for (const name of ["QUEUE", "QUEUE_EXPIRED"]) await setConsumer(name);
      for (const name of streams.filter((name) => name !== "QUEUE"))
        for (let count = 0; count < 30; count++)
          await stage.nc.request(`${name}.ttl`, "ttl", { headers: ttl, timeout: 60_000 });
      await stage.expect(0, "backup");
      for (const name of streams)
        await eventually(async () => assert.equal((await stage.info(name)).state.messages, 103));
      for (const name of ["PURGED", "QUEUE"]) await purgeStream(stage.nc, name);
      await purgeStream(stage.nc, "TRIMMED", { filter: "TRIMMED.few" });
      await stage.expect(16, "backup");
      const status = await readStatus(1);
      assert.deepEqual(Object.keys(status).sort(), ["history PURGED", "history QUEUE", "removed-messages TRIMMED"]);
      for (const name of ["PURGED", "TRIMMED", "QUEUE"]) {
        await stage.expect(0, "undo", name, "--yes");
        assert.equal((await stage.info(name)).state.messages, 103);
      }
      assert.deepEqual(await readStatus(0), {});
    });
  });
}

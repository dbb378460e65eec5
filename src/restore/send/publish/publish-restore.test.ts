/** Streams in memory restored to servers before 2.15: published again, or copied by the server. */
import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { assertSameStream, type Tolerances } from "../../../../test/support/compare-streams.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { fillStream } from "../../../../test/support/fill.ts";
import { restoreStreams, type StreamRestoreResult } from "../../../../test/support/flat-restores.ts";
import { type Outgoing, publishAll } from "../../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../../test/support/pull.ts";
import { readStream, type StreamContents } from "../../../../test/support/read-stream.ts";
import { StoryServer } from "../../../../test/support/story-server.ts";
import { versionAtLeast } from "../../../../test/support/stream-info.ts";
import { createConsumer, createStream, deleteMessage, purgeStream } from "../../../../test/support/stream-setup.ts";
import { isLong, testedVersions, widens } from "../../../../test/support/tested-versions.ts";
import { readBackup } from "../../../archive/read-backup.ts";
import { backupStream } from "../../../backup/stream/backup-stream.ts";
import { directorySources } from "../../../source/directory-source.ts";
import type { RestoreOptions } from "../../plan/restore-plan.ts";

const tool = "relight test";
const utf8 = new TextDecoder();

function numbered(subject: string, count: number): Outgoing[] {
  return Array.from({ length: count }, (_, i) => ({
    subject: `${subject}.${i % 7}`,
    payload: `message ${i}`,
    headers: [["X-Number", `${i}`]],
  }));
}

/** Allowed differences of a stream that was published again. */
const anew: Tolerances = { messageTimes: true, streamState: ["first_ts", "last_ts"] };
/** Allowed differences of a consumer that was created again. */
const madeAnew: Tolerances = {
  consumerConfig: ["deliver_policy", "opt_start_seq"],
  // Before 2.14, a consumer without deliveries has no floor.
  consumerState: ["delivered.consumer_seq", "ack_floor.consumer_seq", "ack_floor.stream_seq"],
};

/** For the speed, which is only reported. */
const many = isLong ? 100_000 : 10_000;

for (const version of testedVersions(["2.10", "2.14"], "2.9", "2.11", "2.12")) {
  const mirrors = versionAtLeast(`${version}.0`, "2.12.0");
  const times = mirrors ? { streamState: ["last_ts"] } : anew;
  describe(`a stream in memory restored to nats-server ${version}`, () => {
    let story: StoryServer;
    let safety = 0;
    before(async () => {
      story = await StoryServer.start(version);
    });
    after(async () => {
      await story?.[Symbol.asyncDispose]();
    });

    async function restore(stream: string, chosen: Partial<RestoreOptions> = {}): Promise<StreamRestoreResult> {
      const stored = await readBackup(story.path(stream));
      const safetyDirectory = story.path(`safety-${++safety}`);
      await mkdir(safetyDirectory);
      const options = {
        sources: directorySources(stored),
        ifExists: "fail" as const,
        ...chosen,
        tool,
        safetyDirectory,
      };
      const [result] = await restoreStreams(story.session, options);
      assert.ok(result);
      return result;
    }

    /** Backs up, deletes, restores, and compares. */
    async function comesBack(
      stream: string,
      tolerate: Tolerances = times,
    ): Promise<{
      readonly now: StreamContents;
      readonly result: StreamRestoreResult & { readonly status: "restored" };
    }> {
      const original = await readStream(story.nc, stream);
      await backupStream(story.session, { stream, directory: story.path(stream), tool });
      await story.session.api.deleteStream(stream);
      const result = await restore(stream);
      assert.ok(result.status === "restored", JSON.stringify(result));
      assert.equal(result.plan.route, mirrors && original.messages.length > 0 ? "through-mirror" : "by-message");
      const now = await readStream(story.nc, stream);
      assertSameStream(original, now, tolerate);
      const left = (await story.session.api.streamNames()).filter((name) => name.includes("relight"));
      assert.deepEqual(left, [], "no stream is left behind");
      return { now, result };
    }

    it("has the same sequences, gaps, headers and settings", async () => {
      const config = {
        subjects: ["all.>"],
        storage: "memory",
        max_msgs_per_subject: 100,
        max_msgs: 600,
        max_bytes: 1e6,
      };
      await createStream(story.nc, {
        name: "ALL",
        ...config,
        description: "of a test",
        duplicate_window: 60_000_000_000,
      });
      await publishAll(story.nc, numbered("all", 1_000));
      await publishAll(story.nc, [
        { subject: "all.binary", payload: Uint8Array.from({ length: 256 }, (_, i) => i) },
        { subject: "all.empty" },
        { subject: "all.ünicode", payload: "x" },
        { subject: "all.last", payload: "y" },
      ]);
      for (const sequence of [500, 501, 502, 700, 1_003, 1_004]) await deleteMessage(story.nc, "ALL", sequence, false);
      const { now, result } = await comesBack("ALL");
      assert.equal(now.info.state.last_seq, 1_004);
      const said = mirrors ? /timestamps are preserved/ : /get new timestamps/;
      assert.ok(
        result.plan.warnings.some((warning) => said.test(warning)),
        result.plan.warnings.join("\n"),
      );
      await publishAll(story.nc, [{ subject: "all.next", payload: "goes on" }]);
      assert.equal((await readStream(story.nc, "ALL")).info.state.last_seq, 1_005);
    });

    it("keeps its first sequence, also if it is empty", async () => {
      for (const name of ["PURGED", "EMPTIED", "NEVER"]) {
        await createStream(story.nc, { name, subjects: [`${name}.>`], storage: "memory" });
        if (name !== "NEVER") await publishAll(story.nc, numbered(name, 50));
      }
      await purgeStream(story.nc, "PURGED", { seq: 31 });
      await purgeStream(story.nc, "EMPTIED");
      await comesBack("PURGED");
      const { now } = await comesBack("EMPTIED", anew);
      assert.equal(now.info.state.last_seq, 50);
      await comesBack("NEVER", { ...anew, streamState: ["first_seq", "first_ts", "last_ts"] });
    });

    it("has consumers that continue after their acknowledged messages", async () => {
      await createStream(story.nc, { name: "READ", subjects: ["read.>"], storage: "memory" });
      await publishAll(story.nc, numbered("read", 100));
      for (const durable_name of ["begun", "begins"]) {
        await createConsumer(story.nc, "READ", { durable_name, ack_wait: 60_000_000_000 });
      }
      await answer(story.nc, await fetchMessages(story.nc, "READ", "begun", 20), "+ACK");
      const { result } = await comesBack("READ", { ...times, ...madeAnew });
      assert.ok(result.plan.warnings.some((warning) => /resume after their ack floors/.test(warning)));
      const [next] = await fetchMessages(story.nc, "READ", "begun", 1);
      const [first] = await fetchMessages(story.nc, "READ", "begins", 1);
      assert.deepEqual([next?.sequence, first?.sequence], [21, 1]);
    });

    /** Waits, because acknowledged messages are removed a moment later. */
    const holds = (name: string, messages: number): Promise<void> =>
      eventually(async () => assert.equal((await story.session.api.streamInfo(name)).state.messages, messages));

    it("stays a work queue or an interest stream", async () => {
      for (const retention of ["workqueue", "interest"]) {
        const name = retention.toUpperCase();
        await createStream(story.nc, { name, subjects: [`${name}.>`], storage: "memory", retention });
        await createConsumer(story.nc, name, { durable_name: "worker", ack_wait: 60_000_000_000 });
        await publishAll(story.nc, numbered(name, 100));
        await answer(story.nc, await fetchMessages(story.nc, name, "worker", 20), "+ACK");
        await holds(name, 80);
        if (retention === "interest" && version === "2.9") {
          await backupStream(story.session, { stream: name, directory: story.path(name), tool });
          await story.session.api.deleteStream(name);
          const result = await restore(name);
          assert.deepEqual(
            result.plan?.refusals.map(({ code }) => code),
            ["memory-interest"],
          );
          continue;
        }
        const queue = retention === "workqueue" ? ["delivered.stream_seq"] : [];
        const consumerState = [...(madeAnew.consumerState ?? []), ...queue];
        const { now } = await comesBack(name, { ...times, ...madeAnew, consumerState });
        assert.equal(now.messages.length, 80);
        const rest = await fetchMessages(story.nc, name, "worker", 80);
        assert.deepEqual([rest[0]?.sequence, rest.at(-1)?.sequence], [21, 100]);
        await answer(story.nc, rest, "+ACK");
        await holds(name, 0);
      }
    });

    it("leaves out headers on which the server would act again, and reports them", async () => {
      const config = { subjects: ["odd.>"], storage: "memory", allow_rollup_hdrs: true, duplicate_window: 100_000_000 };
      await createStream(story.nc, { name: "ODD", ...config });
      const publish = (subject: string, headers: Outgoing["headers"]): Promise<unknown> =>
        publishAll(story.nc, [{ subject, payload: "x", ...(headers ? { headers } : {}) }]);
      await publish("odd.id", [["Nats-Msg-Id", "a"]]);
      // Publish again once the server has forgotten the first message id.
      await eventually(async () => {
        await publish("odd.id", [["Nats-Msg-Id", "a"]]);
        assert.equal((await story.session.api.streamInfo("ODD")).state.last_seq, 2);
      }, 200);
      await publish("odd.sequence", [["Nats-Expected-Last-Sequence", "2"]]);
      await publish("odd.subject", undefined);
      await publish("odd.subject", [
        ["X-Kept", "yes"],
        ["Nats-Expected-Last-Subject-Sequence", "4"],
      ]);
      await deleteMessage(story.nc, "ODD", 4, false);
      await publish("odd.rolled", undefined);
      await publish("odd.rolled", [["Nats-Rollup", "sub"]]);
      await publish("odd.stream", [["Nats-Expected-Stream", "ODD"]]);
      const original = await readStream(story.nc, "ODD", { hashOnly: false });
      assert.equal(original.messages.length, 6);
      await backupStream(story.session, { stream: "ODD", directory: story.path("ODD"), tool });
      await story.session.api.deleteStream("ODD");
      const result = await restore("ODD");
      assert.ok(result.status === "restored", JSON.stringify(result));
      const now = await readStream(story.nc, "ODD", { hashOnly: false });
      assert.deepEqual(now.messages.sequences(), original.messages.sequences());
      const headers = (stream: StreamContents, sequence: number): string =>
        utf8.decode(stream.messages.find(sequence)?.headers);
      for (const sequence of [1, 2, 7]) assert.equal(headers(now, sequence), headers(original, sequence));
      assert.equal(headers(now, 5), "NATS/1.0\r\nX-Kept: yes\r\n\r\n");
      assert.equal(headers(now, 3), mirrors ? "" : headers(original, 3));
      assert.equal(headers(now, 8), mirrors ? "" : headers(original, 8));
      const { notes } = result.done.outcome;
      assert.ok(
        notes.includes(
          "1 message restored without the header Nats-Expected-Last-Subject-Sequence, because the server would process the header again",
        ),
        notes.join("\n"),
      );
    });

    it("replaces another stream, which is put back if the restore fails", async (t) => {
      await createStream(story.nc, { name: "PLACE", subjects: ["place.>"], storage: "memory" });
      await publishAll(story.nc, numbered("place", 50));
      await comesBack("PLACE");
      await publishAll(story.nc, numbered("place", 10));
      const result = await restore("PLACE", { ifExists: "replace" });
      assert.equal(result.status, "restored", JSON.stringify(result));
      const before = await readStream(story.nc, "PLACE");
      assert.equal(before.messages.length, 50);
      for (const durable_name of ["one", "two"]) await createConsumer(story.nc, "PLACE", { durable_name });
      await backupStream(story.session, { stream: "PLACE", directory: story.path("PLACE"), tool, force: true });
      const config = { ...before.info.config, name: "PLACE", retention: "workqueue" as const };
      const refused = await restore("PLACE", { ifExists: "replace", config });
      assert.ok(refused.status === "refused", JSON.stringify(refused));
      assert.match(refused.error.message, /which a work queue does not allow/);
      // The request for the second consumer is spoiled once, so the restore fails at the very end.
      const { api } = story.session;
      const request = api.request.bind(api);
      const spoiling = t.mock.method(api, "request", (...args: Parameters<typeof request>) => {
        if (!/CREATE\.PLACE\.two/.test(args[0])) return request(...args);
        spoiling.mock.restore();
        return request(args[0], { stream_name: "OTHER" });
      });
      const failed = await restore("PLACE", { ifExists: "replace" });
      assert.ok(failed.status === "failed", JSON.stringify(failed));
      assert.match(failed.error.message, /does not match.*rolled back to its original state/);
      const now = await readStream(story.nc, "PLACE");
      assert.equal(now.messages.length, 50);
      assert.equal(now.consumers.length, 2);
      assert.deepEqual(
        (await story.session.api.streamNames()).filter((name) => name.includes("relight")),
        [],
      );
      await story.session.api.deleteStream("PLACE");
    });

    it("is restored whole if it has many messages", widens, async (t) => {
      await createStream(story.nc, { name: "MANY", subjects: ["many.>"], storage: "memory" });
      const subjects = ["many.a", "many.b", "many.c"];
      await fillStream(story.nc, "MANY", { messages: many, size: 256, kind: "json", subjects });
      const { result } = await comesBack("MANY");
      const { seconds } = result.done;
      t.diagnostic(`${version}: ${many} messages in ${seconds.toFixed(2)} s, ${Math.round(many / seconds)} a second`);
    });
  });
}

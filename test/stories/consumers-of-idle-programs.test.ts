import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";
import { held } from "../../src/jetstream/held-consumer.ts";
import { fillStream } from "../support/fill.ts";
import { publishOne } from "../support/publish.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { type RelightRun, runRelight } from "../support/relight-process.ts";
import { StoryServer } from "../support/story-server.ts";
import { createConsumer, createStream } from "../support/stream-setup.ts";
import { testedVersions } from "../support/tested-versions.ts";

const second = 1_000_000_000;

for (const version of testedVersions(["2.15"], "2.14")) {
  describe(`consumers whose programs are stopped during a restore to nats-server ${version}`, () => {
    let story: StoryServer;
    before(async () => {
      story = await StoryServer.start(version);
    });
    after(() => story[Symbol.asyncDispose]());
    const relight = async (...args: string[]): Promise<RelightRun> => {
      const run = await runRelight(story.directory, [...args, "-s", story.server.url, "--no-progress"]);
      assert.equal(run.code, 0, run.stderr);
      return run;
    };
    const info = (stream: string, consumer: string): Promise<ConsumerInfo> =>
      story.session.api.request<ConsumerInfo>(`CONSUMER.INFO.${stream}.${consumer}`);

    for (const storage of version === "2.15" ? ["file", "memory"] : ["file"]) {
      it(`warns when the server will delete one with inactive_threshold, or keeps it: ${storage}`, async () => {
        const stream = `IDLE_${storage}`;
        const limits = { consumer_limits: { inactive_threshold: 900 * second } };
        await createStream(story.nc, { name: stream, subjects: [`${stream}.>`], storage, ...limits });
        await fillStream(story.nc, stream, { messages: 50, size: 300, kind: "json", subjects: [`${stream}.a`] });
        await createConsumer(story.nc, stream, { durable_name: "billing", inactive_threshold: 600 * second });
        await answer(story.nc, await fetchMessages(story.nc, stream, "billing", 20));
        await relight("stream", "backup", stream, story.path(stream));
        await story.session.api.deleteStream(stream);

        const warning = /consumer "billing" will be deleted unless a client uses it within 10 min/;
        assert.match((await relight("stream", "restore", story.path(stream), "--dry-run")).stdout, warning);
        const { stdout } = await relight("stream", "restore", story.path(stream));
        assert.match(stdout, /consumer "billing" will be deleted at \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC unless/);
        assert.equal((await info(stream, "billing")).config.inactive_threshold, 600 * second);
        await story.session.api.deleteStream(stream);

        const kept = await relight("stream", "restore", story.path(stream), "--lift-inactive-threshold");
        const back = `nats consumer edit ${stream} billing --inactive-threshold 600s`;
        assert.ok(kept.stdout.includes(back), kept.stdout);
        assert.doesNotMatch(kept.stdout, /will be deleted/);
        const { config, ack_floor } = await info(stream, "billing");
        assert.deepEqual([config.inactive_threshold ?? 0, ack_floor.stream_seq], [0, 20]);
      });

      it(`warns of the own threshold of one that a swap had held, or removes it: ${storage}`, async () => {
        const stream = `HELD_${storage}`;
        await createStream(story.nc, { name: stream, storage });
        const own = { durable_name: "billing", description: "mine", inactive_threshold: 600 * second };
        await createConsumer(story.nc, stream, held(own, 7_200 * second));
        await relight("stream", "backup", stream, story.path(stream));
        await story.session.api.deleteStream(stream);

        assert.match((await relight("stream", "restore", story.path(stream), "--dry-run")).stdout, /within 10 min/);
        const { stdout } = await relight("stream", "restore", story.path(stream), "--lift-inactive-threshold");
        assert.match(stdout, /--inactive-threshold 600s/);
        const { inactive_threshold = 0, max_expires = 0, description } = (await info(stream, "billing")).config;
        assert.deepEqual([inactive_threshold, max_expires, description], [0, 0, "mine"]);
      });

      it(`rejects duplicates of messages from right before the backup, or warns about them: ${storage}`, async () => {
        const stream = `TWICE_${storage}`;
        await createStream(story.nc, {
          name: stream,
          subjects: [`${stream}.>`],
          storage,
          duplicate_window: 3_600 * second,
        });
        const message = { subject: `${stream}.a`, payload: "once", headers: [["Nats-Msg-Id", "4711"]] } as const;
        await publishOne(story.nc, message);
        await relight("stream", "backup", stream, story.path(stream));
        await story.session.api.deleteStream(stream);
        const { stdout } = await relight("stream", "restore", story.path(stream));
        const { duplicate = false } = await publishOne(story.nc, message);
        assert.equal(/is published again before .* stored twice/.test(stdout), !duplicate, stdout);
      });
    }

    it("changes the delivery subjects of push consumers of a copy", async () => {
      await createStream(story.nc, { name: "PUSHED", subjects: ["pushed.>"] });
      await fillStream(story.nc, "PUSHED", { messages: 10, size: 300, kind: "json", subjects: ["pushed.a"] });
      await createConsumer(story.nc, "PUSHED", { durable_name: "app", deliver_subject: "deliver.app" });
      await relight("stream", "backup", "PUSHED", story.path("pushed"));
      const heard = story.nc.subscribe("deliver.app");
      await story.nc.flush();
      const { stdout } = await relight("stream", "restore", story.path("pushed"), "--as", "PUSHED_CHECK");
      assert.match(stdout, /consumer "app" delivers to _RELIGHT\.DELIVER\.PUSHED_CHECK\.app instead of deliver\.app/);
      assert.equal((await info("PUSHED_CHECK", "app")).delivered.consumer_seq, 0);
      assert.equal((await info("PUSHED_CHECK", "app")).config.deliver_subject, "_RELIGHT.DELIVER.PUSHED_CHECK.app");
      heard.unsubscribe();
    });
  });
}

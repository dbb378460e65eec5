import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { isRelightError } from "../../src/errors.ts";
import { restoreLeftover } from "../../src/jetstream/restore-leftovers.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { assertSameStream, type Tolerances } from "../support/compare-streams.ts";
import { fillStream } from "../support/fill.ts";
import { restoreStreams, type StreamRestoreResult } from "../support/flat-restores.ts";
import { publishAll } from "../support/publish.ts";
import { readStream, type StreamContents } from "../support/read-stream.ts";
import { type ProxiedSession, StoryServer } from "../support/story-server.ts";
import { createConsumer, createStream, deleteMessage } from "../support/stream-setup.ts";
import { isLong, widens } from "../support/tested-versions.ts";

const tool = "relight test";
/** Parts of the bytes of a complete restore. */
const cutAt = isLong ? [0.01, 0.05, 0.2, 0.4, 0.6, 0.8, 0.9, 0.97, 0.99] : [0.8];

const ways = { "2.10": "published one by one", "2.14": "copied from a stream in files" };

// Most of the time is waiting: a server gives up a silent restore only after seconds.
describe("the connection is cut during a restore message by message", { concurrency: 2 }, () => {
  for (const [version, way] of Object.entries(ways)) {
    describe(`of a stream in memory that is ${way} on nats-server ${version}`, { concurrency: 1 }, () => {
      let story: StoryServer;
      let backup: string;
      let original: StreamContents;
      let far: ProxiedSession;
      /** Bytes that a complete restore sends. */
      let whole: number;
      const anew: Tolerances = version === "2.10" ? { messageTimes: true, streamState: ["first_ts", "last_ts"] } : {};

      before(async () => {
        story = await StoryServer.start(version);
        const { nc, session } = story;
        await createStream(nc, { name: "CACHE", subjects: ["cache.>"], storage: "memory" });
        await createConsumer(nc, "CACHE", { durable_name: "reader" });
        const content = { size: 1024, kind: "random" } as const;
        await fillStream(nc, "CACHE", { messages: 1_500, subjects: ["cache.a", "cache.b"], ...content });
        await fillStream(nc, "CACHE", { messages: 500, subjects: ["cache.gone"], ...content });
        await fillStream(nc, "CACHE", { messages: 500, subjects: ["cache.c"], ...content });
        await session.api.request("STREAM.PURGE.CACHE", { filter: "cache.gone" });
        for (const sequence of [3, 2_500]) await deleteMessage(nc, "CACHE", sequence, false);
        original = await readStream(nc, "CACHE");
        backup = story.path("backup");
        await backupStream(session, { stream: "CACHE", directory: backup, tool });
        await session.api.deleteStream("CACHE");
        far = await story.through({}, "5s");
        const before = far.proxy.bytes("toServer");
        await isRestored(await restore(far));
        whole = far.proxy.bytes("toServer") - before;
        assert.ok(whole > 1024 * 1024, `${whole}`);
        await session.api.deleteStream("CACHE");
      });
      after(() => story[Symbol.asyncDispose]());

      async function restore(
        { session }: Pick<ProxiedSession, "session">,
        more: Partial<Parameters<typeof restoreStreams>[1]> = {},
      ): Promise<StreamRestoreResult | undefined> {
        const stored = await readBackup(backup);
        const [result] = await restoreStreams(session, {
          sources: directorySources(stored),
          ifExists: "fail",
          tool,
          ...more,
        });
        return result;
      }

      async function isRestored(result: StreamRestoreResult | undefined): Promise<void> {
        assert.equal(result?.status, "restored", JSON.stringify(result));
        const tolerate = { ...anew, streamState: [...(anew.streamState ?? []), "last_ts"] };
        assertSameStream(original, await readStream(story.nc, "CACHE"), tolerate);
      }

      /** Names of existing streams that a restore has created. */
      async function leftovers(): Promise<string[]> {
        const { streams } = await story.session.api.streams();
        return streams.flatMap(({ config }) => restoreLeftover(config)?.name ?? []);
      }

      for (const part of cutAt) {
        it(`after ${part * 100} % of its bytes: leftovers are removed or reported, and a second run restores everything`, async () => {
          const result = await restore(far, {
            onEvent: (event) => {
              if (event.kind === "planned") far.proxy.cutAfter("toServer", Math.ceil(whole * part));
            },
          });
          assert.ok(result?.status === "failed", JSON.stringify(result));
          assert.ok(["CONNECTION_LOST", "TIMEOUT"].includes(result.error.code), result.error.message);
          const left = await leftovers();
          for (const name of left) assert.ok(result.error.message.includes(name), `${result.error.message}: ${left}`);
          if (left.length === 0) assert.equal(await story.session.api.findStream("CACHE"), undefined);
          await isRestored(await restore(story, { ifExists: left.includes("CACHE") ? "replace" : "fail" }));
          for (const name of [...(await leftovers()), "CACHE"]) await story.session.api.deleteStream(name);
        });
      }

      it("the replaced stream is put back, message by message", async () => {
        await createStream(story.nc, { name: "CACHE", subjects: ["cache.>"], storage: "memory" });
        await publishAll(
          story.nc,
          Array.from({ length: 30 }, (_, index) => ({ subject: "cache.live", payload: `${index}` })),
        );
        const live = await readStream(story.nc, "CACHE");
        const result = await restore(far, {
          ifExists: "replace",
          safetyDirectory: story.path("safety"),
          onEvent: (event) => {
            if (event.kind === "safety-backup") far.proxy.cutAfter("toServer", Math.ceil(whole / 2));
          },
        });
        assert.ok(result?.status === "failed", JSON.stringify(result));
        assert.match(result.error.message, /rolled back to its original state/);
        assertSameStream(live, await readStream(story.nc, "CACHE"), anew);
        assert.deepEqual(await leftovers(), []);
        await story.session.api.deleteStream("CACHE");
      });

      it(
        "the server is killed: leftovers are removed or reported, and the next run restores everything",
        widens,
        async () => {
          let killed: Promise<unknown> | undefined;
          const result = await restore(far, {
            onEvent: (event) => {
              if (event.kind !== "sending" || killed) return;
              killed = story.server.kill().then(() => story.server.launch());
            },
          });
          await killed;
          assert.ok(result?.status === "failed" && isRelightError(result.error), JSON.stringify(result));
          const left = await leftovers();
          for (const name of left) assert.ok(result.error.message.includes(name), `${result.error.message}: ${left}`);
          await isRestored(await restore(story, { ifExists: left.includes("CACHE") ? "replace" : "fail" }));
        },
      );
    });
  }
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Msg } from "@nats-io/nats-core";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { captureStream } from "../../src/jetstream/capture/capture-stream.ts";
import { findMessage } from "../../src/jetstream/capture/find-message.ts";
import { readBySubject } from "../../src/jetstream/capture/read-by-subject.ts";
import { BucketWriter } from "../../src/restore/merge/keys/bucket-writer.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";

const tool = "relight test";
const payload = Buffer.alloc(1_000_000, "large");
const slowLink = { bytesPerSecond: 10_000_000 };

/** With an eighth of the default `max_pending`, messages of 1 MB act like those of 8 MB. */
const startServer = (): Promise<StoryServer> =>
  StoryServer.start("2.12", { monitor: true, config: "max_pending: 8MB" });

async function fill({ nc }: StoryServer, name: string, payloads: readonly Uint8Array[]): Promise<void> {
  await createStream(nc, { name, subjects: [`${name}.>`], allow_direct: true });
  for (const [index, one] of payloads.entries()) await nc.request(`${name}.${index}`, one, { timeout: 60_000 });
}

async function assertNoSlowConsumer({ server }: StoryServer): Promise<void> {
  const varz = (await (await fetch(`${server.monitorUrl}/varz`)).json()) as { readonly slow_consumers: number };
  assert.equal(varz.slow_consumers, 0);
}

async function assertRestored(story: StoryServer, names: readonly string[], messages: number): Promise<void> {
  for (const stream of names) {
    await backupStream(story.session, { stream, directory: story.path(`all/${stream}`), tool });
    await story.session.api.deleteStream(stream);
  }
  const { session } = await story.through(slowLink);
  const sources = directorySources(await readBackup(story.path("all")));
  await restoreStreams(session, { sources, ifExists: "fail", tool });
  await assertNoSlowConsumer(story);
  for (const name of names) assert.equal((await story.session.api.streamInfo(name)).state.messages, messages);
}

describe("large messages do not overflow the connection", () => {
  it("when several restored streams are read back at once", async () => {
    await using story = await startServer();
    const names = Array.from({ length: 8 }, (_, index) => `S${index}`);
    for (const name of names) await fill(story, name, [payload, payload, payload]);
    await assertRestored(story, names, 3);
  });

  it("when the samples of a restored stream are far larger than its average message", widens, async () => {
    await using story = await startServer();
    const small: Uint8Array[] = Array(20).fill(new Uint8Array(1));
    const run = [payload, ...small, payload, ...small, payload, new Uint8Array(1)];
    await fill(story, "MIXED", Array(8).fill(run).flat());
    for (let seq = run.length; seq <= 8 * run.length; seq += run.length)
      await story.session.api.request("STREAM.MSG.DELETE.MIXED", { seq, no_erase: true });
    await assertRestored(story, ["MIXED"], 8 * (run.length - 1));
  });

  it("when a run of them is far above the stream's average", widens, async () => {
    await using story = await startServer();
    await fill(story, "RUN", [...Array(20).fill(payload), ...Array(500).fill(new Uint8Array(1))]);
    const { api } = (await story.through(slowLink)).session;
    let messages = 0;
    const sink = { take: () => void messages++, room: async () => {} };
    await captureStream(api, await api.streamInfo("RUN"), { methods: ["message-get"], sink });
    await assertNoSlowConsumer(story);
    assert.equal(messages, 520);
  });

  for (const method of ["message-get", "single-direct-get", "subject"] as const) {
    it(`when two streams are read by ${method}`, widens, async () => {
      await using story = await startServer();
      const names = ["A", "B"];
      for (const name of names) await fill(story, name, Array(14).fill(payload));
      const { api } = (await story.through(slowLink)).session;
      let messages = 0;
      const sink = { take: () => void messages++, room: async () => {} };
      const read = async (name: string): Promise<unknown> => {
        const info = await api.streamInfo(name);
        return method === "subject"
          ? readBySubject(api, info, { except: new Set(), after: 0, sink })
          : captureStream(api, info, { methods: [method], sink, silenceMs: 20_000 });
      };
      await Promise.all(names.map(read));
      await assertNoSlowConsumer(story);
      assert.equal(messages, 28);
    });
  }
});

describe("a message of 8 MB that takes longer than the default timeout", { concurrency: true }, () => {
  const huge = Buffer.alloc(8_000_000, "huge");
  const slowerLink = { bytesPerSecond: 1_400_000 };
  const options = { maxPayload: 16 * 1024 * 1024, config: 'write_deadline: "60s"' };

  it("is read, and a request behind it is answered", widens, async () => {
    await using story = await StoryServer.start("2.12", options);
    await fill(story, "HUGE", [huge]);
    const { proxy, session } = await story.through(slowerLink, "5s");
    const { api } = session;
    const behind = proxy.stallAfter("toClient", 100_000).then(() => {
      proxy.resume("toClient");
      return api.request<{ readonly streams: string[] }>("STREAM.NAMES", undefined, { timeoutMs: 5_500 });
    });
    const [message, { streams }] = await Promise.all([
      findMessage(api, await api.streamInfo("HUGE"), { seq: 1 }),
      behind,
    ]);
    assert.deepEqual([message?.payload?.length, streams], [huge.length, ["HUGE"]]);
  });

  it("is captured without an interruption", async () => {
    await using story = await StoryServer.start("2.12", options);
    await fill(story, "HUGE", [huge]);
    const { api } = (await story.through(slowerLink, "5s")).session;
    let messages = 0;
    const sink = { take: () => void messages++, room: async () => {} };
    const { interruptions } = await captureStream(api, await api.streamInfo("HUGE"), { sink });
    assert.deepEqual([messages, interruptions], [1, []]);
  });

  it("is no reason to wait longer for an answer that is not on its way", widens, async () => {
    await using story = await StoryServer.start("2.12", options);
    const { api } = (await story.through({}, "5s")).session;
    const asked = Promise.withResolvers<Msg>();
    story.nc.subscribe("$JS.API.SILENT", { callback: (_, message) => asked.resolve(message) });
    await story.nc.flush();
    const late = setTimeout(async () => (await asked.promise).respond("{}"), 25_000);
    await assert.rejects(api.request("SILENT"), { code: "TIMEOUT" }).finally(() => clearTimeout(late));
  });

  it("is written to a KV bucket once", widens, async () => {
    await using story = await StoryServer.start("2.12", options);
    await createStream(story.nc, { name: "KV_huge", subjects: ["$KV.huge.>"] });
    const { api } = (await story.through(slowerLink, "5s")).session;
    const writer = new BucketWriter({}, api, await api.streamInfo("KV_huge"), { kind: "key-value", onStored() {} });
    await writer.writeEntry("key", new Uint8Array(0), huge);
    assert.equal((await api.streamInfo("KV_huge")).state.messages, 1);
  });
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { publishOne } from "../../../test/support/publish.ts";
import { fetchMessages } from "../../../test/support/pull.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { packS2, unpackS2 } from "../../../test/support/test-archive.ts";
import { writeBackup } from "../../../test/support/write-backup.ts";
import { restoreConfiguration } from "../../account/restore-configuration.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { pendingAcks, redelivered } from "../../formats/filestore/consumer-state.ts";
import { writeArchive } from "../../formats/write-archive.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { directorySources } from "../../source/directory-source.ts";

const tool = "relight test";
const name = "AHEAD";
const config = { name, subjects: ["ahead.>"], retention: "interest", storage: "memory", num_replicas: 1 } as const;

/** A v2 archive with 10 messages and a consumer at 99. Servers do not make such archives, but other tools may. */
async function forge(path: string): Promise<string> {
  const pieces: Uint8Array[] = [];
  const messages = Array.from({ length: 10 }, (_, index) => ({
    sequence: index + 1,
    time: BigInt(Date.now()) * 1_000_000n,
    subject: "ahead.a",
    headers: new Uint8Array(),
    payload: new Uint8Array(1),
  }));
  const position = { consumer: 99, stream: 99 };
  const state = { delivered: position, ackFloor: position, pending: pendingAcks([]), redelivered: redelivered([]) };
  const consumers = [
    { name: "quick", config: { durable_name: "quick", name: "quick", ack_policy: "explicit" }, state },
    { name: "idle", config: { durable_name: "idle", name: "idle", ack_policy: "explicit" }, state: begin },
  ];
  await writeArchive(
    { format: "v2", config, created: "2026-01-02T03:04:05Z", messages, lastSequence: 99, consumers },
    { write: (piece) => void pieces.push(piece.slice()), writeHead: (head) => void pieces.unshift(head) },
  );
  const [head = new Uint8Array(), ...rest] = pieces;
  const archive = Buffer.concat(rest);
  archive.set(head, 0);
  const decoded = Buffer.from(unpackS2(archive)).toString("latin1").replace('"last_seq":99', '"last_seq":10');
  return writeBackup(path, packS2(Buffer.from(decoded, "latin1")), { format: "v2", config });
}

const none = { consumer: 0, stream: 0 };
const begin = { delivered: none, ackFloor: none, pending: pendingAcks([]), redelivered: redelivered([]) };

for (const version of ["2.15", "2.14"]) {
  describe(`a consumer that is ahead of its stream, nats-server ${version}`, () => {
    it("in a v2 archive continues at the end of the stream, in memory and in files", async () => {
      await using story = await StoryServer.start(version);
      const stored = await readBackup(await forge(story.path("ahead")));
      for (const storage of ["memory", "file"] as const) {
        const [result] = await restoreStreams(story.session, {
          sources: directorySources(stored),
          ifExists: "fail",
          storage,
          tool,
        });
        assert.equal(result?.status, "restored", JSON.stringify(result));
        const info = await story.session.api.request<ConsumerInfo>(`CONSUMER.INFO.${name}.quick`);
        assert.ok(info.delivered.stream_seq <= 10, JSON.stringify(info));
        await publishOne(story.nc, { subject: "ahead.b" });
        const [next] = await fetchMessages(story.nc, name, "quick", 1);
        assert.equal(next?.sequence, 11);
        await story.session.api.deleteStream(name);
      }
    });

    it("in the configuration layout starts at the end of the stream, and this is reported", async () => {
      await using story = await StoryServer.start(version);
      const late = {
        durable_name: "late",
        ack_policy: "explicit",
        deliver_policy: "by_start_sequence",
        opt_start_seq: 500,
      };
      const consumers = [{ name: "late", config: late }];
      const streams = [
        {
          stream: "CONFIGURED",
          config: { name: "CONFIGURED", subjects: ["configured.>"] },
          consumers,
          data: undefined,
        },
      ];
      const [result] = await restoreConfiguration(story.session, { streams, choices: { ifExists: "fail" }, tool });
      assert.equal(result?.status, "created", JSON.stringify(result));
      assert.match(result.changes.join(), /consumer "late" created, starting at sequence 1 instead of 500/);
      await publishOne(story.nc, { subject: "configured.a" });
      assert.equal((await fetchMessages(story.nc, "CONFIGURED", "late", 1))[0]?.sequence, 1);
    });
  });
}

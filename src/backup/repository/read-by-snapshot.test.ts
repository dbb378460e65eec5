import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { StoryServer } from "../../../test/support/story-server.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { SpoolFile } from "../../system/files/spool-file.ts";
import { readerOf } from "../reader/archive-reading.ts";
import { readBySnapshot } from "./read-by-snapshot.ts";

/** Records which messages arrived. */
class Taken {
  readonly taken = new SequenceRanges();
  readonly #onBatch: () => void;

  constructor(onBatch: () => void) {
    this.#onBatch = onBatch;
  }

  messages({ rows, count }: EntryBatch): void {
    this.#onBatch();
    for (let row = 0; row < count; row++) this.taken.append(rows.sequence[row] as number);
  }

  async room(): Promise<void> {}
}

describe("reading a work queue from a snapshot", () => {
  for (const version of ["2.10", "2.15"]) {
    it(`returns only live messages, and leaves none on disk in clear: nats-server ${version}`, async () => {
      await using server = await StoryServer.start(version);
      const { api } = server.session;
      await server.fill("QUEUE", 4, { retention: "workqueue" });
      const { state } = await api.streamInfo("QUEUE");
      const gone = SequenceRanges.from([
        [3, 3],
        [100, 119],
        [state.last_seq - 1, state.last_seq - 1],
      ]);
      for (const [first, last] of gone) {
        for (let seq = first; seq <= last; seq++) await api.request("STREAM.MSG.DELETE.QUEUE", { seq });
      }
      const info = await api.streamInfo("QUEUE");
      const expected = [...SequenceRanges.from([[1, state.last_seq]]).difference(gone)];
      const scratch = server.path("scratch");
      mkdirSync(scratch);
      const read = async (from: StreamInfo): Promise<void> => {
        let onDisk: Buffer | undefined;
        const look = (): void => {
          onDisk ??= readFileSync(join(scratch, ...readdirSync(scratch), "archive.partial"));
        };
        const options = { openSink: () => new Taken(look), scratch };
        const { sink, live, lastSequence } = await readBySnapshot(server.session, from, options);
        assert.deepEqual([...sink.taken], expected);
        assert.deepEqual([...live], expected);
        assert.equal(lastSequence, state.last_seq);
        assert.ok(onDisk !== undefined && onDisk.length > 1000);
        // Every archive begins with the name of its compression, and its messages have the stream's name as subject.
        for (const text of ["S2sTwO", "QUEUE."]) assert.ok(!onDisk.includes(text), text);
      };
      await read(info);
      // With this many deletions the server is not asked to list them, so only the complete archive shows them.
      await read({ ...info, state: { ...info.state, num_deleted: 2_000_000 } });
    });
  }
});

it("reads an encrypted temporary file back, however it was written", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "relight-test-"));
  t.after(() => rm(directory, { recursive: true }));
  const content = randomBytes(200_001);
  await using file = await SpoolFile.create(join(directory, "spool"), { isTemporary: true });
  await file.write(Buffer.alloc(21));
  for (let at = 21; at < content.length; at += 70_003) await file.write(content.subarray(at, at + 70_003));
  await file.rewriteStart(content.subarray(0, 21));
  await file.finish();
  assert.ok(!readFileSync(file.path).includes(content.subarray(100, 116)));
  const pieces: Buffer[] = [];
  readerOf(file)((bytes) => void pieces.push(Buffer.from(bytes)));
  assert.ok(Buffer.concat(pieces).equals(content));
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryBatch } from "../../../test/support/entry-batch.ts";
import { inspectArchive } from "../../../test/support/read-messages.ts";
import { join, packS2, tarOf } from "../../../test/support/test-archive.ts";
import { pendingAcks, redelivered } from "../filestore/consumer-state.ts";
import { Kernels } from "../kernels/kernels.ts";
import { describeConsumer, describeState } from "../natsarc/encode-natsarc.ts";
import { ConsumerInserter } from "./consumer-inserter.ts";
import { V2Writer } from "./v2-writer.ts";

const time = "2026-01-02T03:04:05Z";
const consumers = ["a", "b"].map((name) => {
  const at = { consumer: 1, stream: 1 };
  return describeConsumer(
    name,
    { name },
    { delivered: at, ackFloor: at, pending: pendingAcks([]), redelivered: redelivered([]) },
  );
});

function archiveOf(messages: number): Uint8Array {
  const kernels = Kernels.create();
  const pieces: Uint8Array[] = [];
  const writer = new V2Writer(kernels, { write: (piece) => pieces.push(piece.slice()) });
  const counts = { messages, bytes: 1, first_seq: 1, last_seq: messages, consumer_count: 0 };
  const state = [describeState({ ...counts, first_ts: time, last_ts: time })];
  writer.begin(state);
  const payload = new Uint8Array(3_000).fill(7);
  writer.messages(
    entryBatch(
      Array.from({ length: messages }, (_, index) => ({ sequence: index + 1, name: "s", payload })),
      kernels,
    ),
  );
  writer.end(state);
  return join(pieces);
}

function insert(archive: Uint8Array, pieceBytes: number): Uint8Array {
  const inserter = new ConsumerInserter(consumers);
  const pieces: Uint8Array[] = [];
  for (let at = 0; at < archive.length; at += pieceBytes) {
    for (const piece of inserter.push(archive.slice(at, at + pieceBytes))) pieces.push(piece.slice());
  }
  return join(pieces);
}

describe("consumers that are put into a v2 archive", () => {
  for (const messages of [1, 200]) {
    it(`V2-75: are in front of its ${messages} messages, however it arrives`, () => {
      const archive = archiveOf(messages);
      for (const pieceBytes of [1, 7, 4_096, archive.length]) {
        const report = inspectArchive(insert(archive, pieceBytes));
        assert.deepEqual(report.problems, []);
        assert.equal(report.live.messages, messages);
        assert.deepEqual(
          report.consumers.map(({ name, state }) => [name, state?.delivered.stream]),
          [
            ["a", 1],
            ["b", 1],
          ],
        );
      }
    });
  }

  it("V2-75: are not put into one of the other format", () => {
    const archive = packS2(tarOf([{ name: "meta.inf", content: new Uint8Array(100) }]));
    assert.throws(() => insert(archive, 50), { code: "SNAPSHOT_UNSUPPORTED", context: { format: "v1" } });
  });
});

import { ArchiveInspector } from "../../../src/formats/archive/archive-inspector.ts";
import type { EntryBatch } from "../../../src/formats/archive/archive-sink.ts";
import { LiveReader } from "../../../src/formats/archive/live-reader.ts";
import { messagesOf } from "../../../src/formats/message-batches.ts";
import type { MemoryStream } from "./memory-stream.ts";

/** Fills an empty stream from an archive, as a server's restore does. */
export function loadArchive(stream: MemoryStream, archive: Uint8Array): void {
  const inspector = new ArchiveInspector({});
  inspector.push(archive);
  const report = inspector.end();
  const messages = (batch: EntryBatch): void => {
    for (const { sequence: seq, time, subject, headers, payload } of messagesOf(batch)) {
      stream.messages.push({ seq, time, subject, headers: Buffer.from(headers), payload: Buffer.from(payload) });
    }
  };
  const reader = new LiveReader({ live: report.live.ranges }, { messages });
  reader.push(archive);
  reader.end();
  stream.created = report.stream?.created ?? stream.created;
  stream.lastSequence = report.lastSequence;
  stream.lastTime = reader.lastTime;
  for (const { name, config, state } of report.consumers) {
    const consumer = stream.setConsumer(name, state?.delivered.stream ?? 0, config);
    if (!state) continue;
    stream.consumers.set(name, {
      ...consumer,
      delivered: { consumer_seq: state.delivered.consumer, stream_seq: state.delivered.stream },
      ack_floor: { consumer_seq: state.ackFloor.consumer, stream_seq: state.ackFloor.stream },
      num_ack_pending: state.pending.length,
    });
  }
}

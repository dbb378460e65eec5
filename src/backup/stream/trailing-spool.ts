import { capturedState, longestState } from "../../archive/captured-state.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import type { SpoolFile } from "../../system/files/spool-file.ts";
import type { TrackingSink } from "../reader/read-trailing-writes.ts";
import { UnfinishedWrites } from "../reader/unfinished-writes.ts";
import { CaptureWriter } from "./capture-archive.ts";

/** Collects the messages beyond the end of an archive in a second archive. */
export class TrailingSpool implements TrackingSink {
  readonly #writer: CaptureWriter;
  readonly #state: StreamState;
  /** The sequences of both archives. */
  readonly taken: SequenceRanges;
  readonly writes: UnfinishedWrites;

  /** `archived`: the sequences of the first archive. */
  constructor(file: SpoolFile, { config, state }: StreamInfo, archived: SequenceRanges) {
    this.#writer = new CaptureWriter(file, [longestState(state, 0)]);
    this.#state = state;
    this.taken = SequenceRanges.from(archived);
    this.writes = new UnfinishedWrites(config);
  }

  messages(batch: EntryBatch): void {
    const { kernels, rows, count } = batch;
    this.writes.messages(batch);
    // Each reading has kernels of its own, so the messages must be copied into those of the writer.
    for (let row = 0; row < count; row++) {
      const sequence = rows.sequence[row] as number;
      const subjectAt = rows.offset[row] as number;
      const headersAt = subjectAt + (rows.nameLength[row] as number);
      const payloadAt = headersAt + (rows.headerLength[row] as number);
      this.#writer.take(
        sequence,
        rows.timestamp[row] as bigint,
        kernels.bytes.subarray(subjectAt, headersAt),
        kernels.bytes.subarray(headersAt, payloadAt),
        kernels.bytes.subarray(payloadAt, payloadAt + (rows.payloadLength[row] as number)),
      );
      this.taken.append(sequence);
    }
  }

  room(): Promise<void> {
    return this.#writer.room();
  }

  finish(): Promise<void> {
    return this.#writer.finish([capturedState({ ...this.#state, last_seq: this.#writer.last }, this.#writer, 0)]);
  }
}

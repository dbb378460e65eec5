import { ArchiveFileWriter } from "../../archive/archive-file-writer.ts";
import { EntryBatcher } from "../../formats/archive/entry-batcher.ts";
import type { Description } from "../../formats/natsarc/encode-natsarc.ts";
import type { CaptureSink } from "../../jetstream/capture/capture-sink.ts";
import type { SpoolFile } from "../../system/files/spool-file.ts";

/** Writes captured messages as a v2 archive into a file. */
export class CaptureWriter implements CaptureSink {
  readonly #archive: ArchiveFileWriter;
  readonly #batcher: EntryBatcher;

  /** Number of messages, and their first and last sequence. */
  messages = 0;
  first = 0;
  last = 0;
  firstTime: bigint | undefined;
  lastTime: bigint | undefined;
  /** Size of the messages as a memory store counts it. Source: nats-server server/memstore.go (`memStoreMsgSize`). */
  storedBytes = 0;
  /** Bytes of subjects, headers and payloads. */
  contentBytes = 0;

  /** `descriptions`: placeholders with the maximum length, which {@link finish} replaces. */
  constructor(file: SpoolFile, descriptions: readonly Description[]) {
    this.#archive = new ArchiveFileWriter(file, descriptions);
    this.#batcher = new EntryBatcher(this.#archive.kernels, (batch) => this.#archive.messages(batch));
  }

  take(sequence: number, time: bigint, subject: Uint8Array, headers: Uint8Array, payload: Uint8Array): void {
    this.#batcher.take(sequence, time, subject, headers, payload);
    if (this.messages === 0) {
      this.first = sequence;
      this.firstTime = time;
    }
    const size = subject.length + headers.length + payload.length;
    this.messages++;
    this.last = sequence;
    this.lastTime = time;
    this.storedBytes += size + 16;
    this.contentBytes += size;
  }

  room(): Promise<void> {
    return this.#archive.room();
  }

  /** Writes the end of the archive, and replaces the placeholders at its beginning. */
  async finish(descriptions: readonly Description[]): Promise<void> {
    this.#batcher.flush();
    await this.#archive.finish(descriptions);
  }
}

import { open } from "node:fs/promises";
import type { CheckedArchive, RunningCheck } from "../../archive/check/archive-check.ts";
import { readFrom } from "../../archive/format-of.ts";
import { RelightError } from "../../errors.ts";
import { ArchiveInspector, type ArchiveReport } from "../../formats/archive/archive-inspector.ts";
import type { EntryBatch, ReadArchive } from "../../formats/archive/archive-sink.ts";
import { LiveReader } from "../../formats/archive/live-reader.ts";
import { moveRow } from "../../formats/edit/move-row.ts";
import { withLimits } from "../../formats/edit/with-limits.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamState } from "../../jetstream/api-types.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import type { SpoolFile } from "../../system/files/spool-file.ts";
import { freeMemory } from "../../system/free-memory.ts";
import type { MessageSink } from "./read-messages.ts";

const pieceBytes = 512 * 1024;

export type ArchiveFile = Pick<SpoolFile, "path" | "cipher">;

/** The report of a snapshot, without the messages that the stream's limits had deleted. `state`: at its start. */
export const withinLimits = (file: ArchiveFile, report: ArchiveReport, state: StreamState): ArchiveReport =>
  withLimits(report, {
    read: readerOf(file),
    kernels: () => Kernels.create(),
    known: { messages: state.messages, first: state.first_seq },
  });

/** Yields a complete file, decrypted. Each piece is valid until the next one is requested. Throws FILE_SYSTEM. */
export async function* readPieces({ path, cipher }: ArchiveFile): AsyncGenerator<Uint8Array> {
  const failure = fileSystemFailure(`cannot read ${path}`);
  await using file = await open(path).catch(failure);
  const buffer = new Uint8Array(pieceBytes);
  for (let position = 0; ;) {
    const { bytesRead } = await file.read(buffer, 0, pieceBytes, position).catch(failure);
    if (bytesRead === 0) return;
    const decrypted = cipher?.apply(buffer.subarray(0, bytesRead), position);
    position += bytesRead;
    yield decrypted ?? buffer.subarray(0, bytesRead);
    if (decrypted) freeMemory(decrypted);
  }
}

/** Passes the `selected` messages of a complete archive to `take`, and yields after each part. Throws ARCHIVE_DAMAGED. */
export async function* readSelected(
  file: ArchiveFile,
  selected: SequenceRanges,
  take: (batch: EntryBatch) => void,
  kernels = Kernels.create(),
): AsyncGenerator<void> {
  if (selected.count === 0) return;
  const range = selected.cursor();
  let hasRange = range.next();
  // The reader itself selects only in a v1 archive.
  const messages = (batch: EntryBatch): void => {
    let count = 0;
    for (let row = 0; row < batch.count; row++) {
      const sequence = batch.rows.sequence[row] as number;
      while (hasRange && range.last < sequence) hasRange = range.next();
      if (hasRange && sequence >= range.first) moveRow(batch.rows, row, count++);
    }
    if (count > 0) take({ ...batch, count });
  };
  const reader = new LiveReader({ live: selected }, { messages }, kernels);
  for await (const piece of readPieces(file)) yield* reader.pushInSteps(piece);
  reader.end();
  yield;
}

/** Reads a complete file in one go. */
export function readerOf({ path, cipher }: ArchiveFile): ReadArchive {
  return (take) => {
    let position = 0;
    readFrom(path, (bytes) => {
      const decrypted = cipher?.apply(bytes, position);
      position += bytes.length;
      return take(decrypted ?? bytes);
    });
  };
}

/** Verifies an archive while its file is being written, and passes its messages on at the same time. */
export class ArchiveReading implements RunningCheck {
  readonly #inspector: ArchiveInspector;
  readonly #done: Promise<CheckedArchive>;
  #availableBytes = 0;
  #state: "growing" | "complete" | "cancelled" = "growing";
  #wake: (() => void) | undefined;
  failed = false;

  /** `live` selects the messages of a v1 archive that go to the sink. */
  constructor(file: ArchiveFile, live: SequenceRanges, sink: MessageSink) {
    const meanwhile = { live, messages: (batch: EntryBatch) => sink.messages(batch) };
    this.#inspector = new ArchiveInspector({}, Kernels.create(), meanwhile);
    this.#done = this.#read(file, sink);
    this.#done.catch(() => {
      this.failed = true;
    });
  }

  get decodedBytes(): number {
    return this.#inspector.decodedBytes;
  }

  get messages(): number {
    return this.#inspector.messages;
  }

  /** The file now has `bytes` bytes. */
  available(bytes: number): void {
    this.#availableBytes = bytes;
    this.#wake?.();
  }

  /** The file is complete: waits for the verdict. Throws what the inspection and the sink throw. */
  finish(): Promise<CheckedArchive> {
    return this.#end("complete");
  }

  async cancel(): Promise<void> {
    await this.#end("cancelled").catch(() => {});
  }

  #end(state: "complete" | "cancelled"): Promise<CheckedArchive> {
    this.#state = state;
    this.#wake?.();
    return this.#done;
  }

  async #read({ path, cipher }: ArchiveFile, sink: MessageSink): Promise<CheckedArchive> {
    await using file = await open(path);
    const piece = new Uint8Array(pieceBytes);
    for (let position = 0; ;) {
      if (this.#state === "cancelled") throw new RelightError("CANCELLED", "archive read cancelled");
      if (position < this.#availableBytes) {
        const { bytesRead } = await file.read(
          piece,
          0,
          Math.min(pieceBytes, this.#availableBytes - position),
          position,
        );
        if (bytesRead === 0) throw new RelightError("FILE_SYSTEM", `${path} was truncated while being read`);
        const decrypted = cipher?.apply(piece.subarray(0, bytesRead), position);
        position += bytesRead;
        for (const _step of this.#inspector.pushInSteps(decrypted ?? piece.subarray(0, bytesRead))) await sink.room();
        if (decrypted) freeMemory(decrypted);
      } else if (this.#state === "complete") {
        return { report: this.#inspector.end(), sha256: "", bytes: position };
      } else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }
}

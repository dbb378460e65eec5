import { open } from "node:fs/promises";
import type { CheckedArchive, RunningCheck } from "../../archive/check/archive-check.ts";
import { readFrom } from "../../archive/format-of.ts";
import { RelightError } from "../../errors.ts";
import { ArchiveInspector } from "../../formats/archive/archive-inspector.ts";
import type { EntryBatch, ReadArchive } from "../../formats/archive/archive-sink.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { SpoolFile } from "../../system/files/spool-file.ts";
import { freeMemory } from "../../system/free-memory.ts";
import type { MessageSink } from "./read-messages.ts";

const pieceBytes = 512 * 1024;

export type ArchiveFile = Pick<SpoolFile, "path" | "cipher">;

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

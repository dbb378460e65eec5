import { ByteWriter } from "../byte-writer.ts";
import { headerFields } from "../header-block.ts";
import { RowFlag } from "../kernels/kernels.ts";
import { type SourceHeader, sourceHeaderOf } from "../source-header.ts";
import type { EntryBatch } from "./archive-sink.ts";

const utf8 = new TextEncoder();

/**
 * Finds out from copied messages how far a stream has copied each of its sources, and writes it as `sources.db`.
 * nats-server 2.15 uses this file instead of searching the stream. That server treats an origin with a new creation
 * time as another stream and copies it all again. Origins that were restored together with the stream usually have a
 * new one. So their identity is left empty, and the stream continues where it was.
 *
 * Source: nats-server server/filestore.go (`writeSourcesState`), server/stream.go (`streamAndSeq`); docs/design/v1.md.
 */
export class SourceProgress {
  readonly #restored: Readonly<Record<string, number>>;
  readonly #progress = new Map<string, SourceHeader>();

  /** `restored`: origins that were restored with their content, and their last sequences. */
  constructor(restored: Readonly<Record<string, number>>) {
    this.#restored = restored;
  }

  /** Adds messages in ascending order: the last one of each source counts. */
  messages({ kernels, rows, count }: EntryBatch): void {
    for (let row = 0; row < count; row++) {
      if (((rows.flags[row] as number) & RowFlag.headers) === 0) continue;
      const at = (rows.offset[row] as number) + (rows.nameLength[row] as number);
      const fields = headerFields(kernels.bytes.subarray(at, at + (rows.headerLength[row] as number)));
      const header = sourceHeaderOf(fields);
      // The server searches for a header from before 2.10 itself, as for every source that is not in the file.
      if (header?.key !== undefined) this.#progress.set(header.key, header);
    }
  }

  /** Returns the file; undefined if it would tell a server nothing new. `lastSequence`: of the stream. */
  encode(lastSequence: number): Uint8Array | undefined {
    const entries = [...this.#progress];
    if (!entries.some(([, { origin }]) => Object.hasOwn(this.#restored, origin))) return undefined;
    const writer = new ByteWriter().u8(1).u64(BigInt(entries.length));
    // The sequence from which a server must search itself.
    writer.u64(BigInt(lastSequence) + 1n);
    for (const [key, { origin, sequence, identity }] of entries) {
      const restored = Object.hasOwn(this.#restored, origin) ? this.#restored[origin] : undefined;
      const name = utf8.encode(key);
      writer.uvarint(name.length).bytes(name);
      // If the restored origin lacks its latest messages, new ones will get the same sequences.
      writer.uvarint(restored === undefined ? sequence : Math.min(sequence, restored));
      const known = utf8.encode(restored === undefined ? identity : "");
      writer.uvarint(known.length).bytes(known);
    }
    return writer.finish();
  }
}

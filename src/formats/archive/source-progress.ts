import { ByteWriter } from "../byte-writer.ts";
import { headerFields } from "../header-block.ts";
import { RowFlag } from "../kernels/kernels.ts";
import type { EntryBatch } from "./archive-sink.ts";

/** How far a stream has copied one of its sources. */
interface Progress {
  readonly origin: string;
  readonly sequence: number;
  /** Identity of the origin: its creation time. "" if the server that copied the message did not store it. */
  readonly identity: string;
}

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
  readonly #progress = new Map<string, Progress>();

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
      const value = fields.find(({ name }) => name === "Nats-Stream-Source")?.value;
      if (value !== undefined) this.#note(value);
    }
  }

  /**
   * Parses "origin sequence filter destination subject [identity]". Servers before 2.10 wrote fewer fields and no
   * identity. If the last message of a source has such a header, the server searches for it itself, as for every source
   * that is not in the file.
   */
  #note(value: string): void {
    const [origin = "", sequence = "", filter, destination, , identity = ""] = value.split(" ");
    if (filter === undefined || destination === undefined || !/^\d+$/.test(sequence)) return;
    this.#progress.set(`${origin} ${filter} ${destination}`, { origin, sequence: Number(sequence), identity });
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

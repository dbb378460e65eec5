import { decodeBlockIndex } from "../filestore/block-index.ts";
import { blockKey, checksumText, streamHashKey } from "../filestore/highway-keys.ts";
import { parseIndexDb } from "../filestore/index-db.ts";
import { decodeStreamMeta } from "../filestore/meta-inf.ts";
import { RecordRows, type Scan } from "../kernels/kernels.ts";
import { endTarEntry, nextTarEntry, type TarEntry } from "../tar/tar-reader.ts";
import { type Parsing, skip } from "../window.ts";
import type { V1Sink } from "./archive-sink.ts";
import { ConsumerFiles } from "./consumer-files.ts";
import { decodeChecksum, snapshotError, type WalkContext } from "./walk-context.ts";

/**
 * Reads a v1 archive, which is a tar of a file store, from its first header to its two final zero blocks, and verifies
 * every checksum. docs/design/v1.md has the numbered rules.
 *
 * Throws ARCHIVE_DAMAGED, and SNAPSHOT_INCOMPLETE if the server left its error in the archive.
 */
export function* walkV1(context: WalkContext, sink: V1Sink): Parsing {
  yield* new V1Walk(context, sink).run();
}

class V1Walk {
  readonly #context: WalkContext;
  readonly #sink: V1Sink;
  readonly #rows: RecordRows;
  readonly #consumers: ConsumerFiles;
  #stream: string | undefined;
  #metaHash: string | undefined;
  #metaSum: string | undefined;
  #hasIndex = false;

  constructor(context: WalkContext, sink: V1Sink) {
    this.#context = context;
    this.#sink = sink;
    this.#rows = new RecordRows(context.window.kernels);
    this.#consumers = new ConsumerFiles(context);
  }

  *run(): Parsing {
    const { window } = this.#context;
    for (;;) {
      this.#context.entry = undefined;
      const entry = yield* nextTarEntry(window);
      if (entry === undefined) break;
      this.#context.entry = entry.name;
      if (entry.type !== "0") throw this.#context.damaged(`not a regular file (tar entry type "${entry.type}")`);
      yield* this.#file(entry);
      yield* endTarEntry(window, entry);
    }
    if (this.#stream === undefined) throw this.#context.damaged("not a stream archive: meta.inf is missing");
    if (this.#metaSum === undefined) {
      this.#sink.problem({
        code: "missing-checksum",
        severity: "fatal",
        entry: "meta.sum",
        message: "meta.sum is missing, so the server would fail to load the stream after a restart",
      });
    }
    this.#consumers.end(this.#sink);
  }

  *#file(entry: TarEntry): Parsing {
    if (entry.name === "errors.txt") {
      throw yield* this.#context.description(entry.size, snapshotError);
    }
    if (entry.name === "meta.inf") return yield* this.#streamMeta(entry.size);
    const stream = this.#stream;
    if (stream === undefined) throw this.#context.damaged("the archive does not start with meta.inf");
    if (entry.name === "meta.sum") {
      this.#metaSum = yield* this.#context.description(entry.size, decodeChecksum);
      if (this.#metaSum !== this.#metaHash) throw this.#context.damaged("checksum mismatch for meta.inf");
      return;
    }
    const part = /^msgs\/([0-9]{1,10})\.(blk|idx|fss)$/.exec(entry.name);
    if (part) return yield* this.#blockFile(stream, Number(part[1]), part[2] as string, entry.size);
    if (entry.name === "msgs/index.db") return yield* this.#index(stream, entry);
    if (!this.#context.readConsumers && entry.name.startsWith("obs/")) {
      return yield* skip(this.#context.window, entry.size);
    }
    if (yield* this.#consumers.file(stream, entry)) return;
    this.#sink.problem({
      code: "unknown-entry",
      severity: "note",
      entry: entry.name,
      message: `ignored unexpected archive entry ${entry.name}`,
    });
    yield* skip(this.#context.window, entry.size);
  }

  *#streamMeta(size: number): Parsing {
    if (this.#stream !== undefined) throw this.#context.damaged("duplicate archive entry");
    const meta = yield* this.#context.description(size, (bytes) => {
      const decoded = decodeStreamMeta(bytes);
      const { kernels, start } = this.#context.window;
      kernels.setHighwayKey(streamHashKey(decoded.name));
      this.#metaHash = checksumText(kernels.highway64(start, size));
      return decoded;
    });
    this.#stream = meta.name;
    this.#sink.stream(meta);
  }

  *#blockFile(stream: string, block: number, kind: string, size: number): Parsing {
    if (kind === "blk" && !this.#context.readRecords) return yield* skip(this.#context.window, size);
    if (kind === "blk") return yield* walkBlock(this.#context, this.#sink, this.#rows, { stream, block, size });
    // `fss` has the counts by subject, which also follow from the records.
    if (kind === "fss") return yield* skip(this.#context.window, size);
    this.#sink.blockIndex(block, yield* this.#context.description(size, decodeBlockIndex));
  }

  *#index(stream: string, entry: TarEntry): Parsing {
    if (this.#hasIndex) throw this.#context.damaged("duplicate archive entry");
    this.#hasIndex = true;
    this.#sink.index(yield* parseIndexDb(this.#context.window, entry.name, entry.size, streamHashKey(stream)));
  }
}

/**
 * Reads the `size` bytes of `msgs/<block>.blk` in batches of records. It verifies every record, unless a later pass
 * does, and holds only the part of a block that is in the window. Throws ARCHIVE_DAMAGED for an impossible length, a
 * wrong checksum or a cut record.
 */
function* walkBlock(
  context: WalkContext,
  sink: V1Sink,
  rows: RecordRows,
  { stream, block, size }: { readonly stream: string; readonly block: number; readonly size: number },
): Parsing {
  const { window } = context;
  const { kernels } = window;
  const key = blockKey(stream, block);
  sink.blockStart(block);
  let lastChecksum = 0n;
  for (let rest = size; rest > 0;) {
    const end = window.start + Math.min(window.length, rest);
    // Set the key each time, as the sink may write other records with the same kernels.
    kernels.setHighwayKey(key);
    const scan = kernels.scanRecords(window.start, end, rows, context.verifyRecords);
    if (scan.count > 0) {
      const { start } = window;
      sink.records({ kernels, rows, count: scan.count, start, offset: window.consumedBytes, block });
      lastChecksum = kernels.view.getBigUint64(scan.next - 8, true);
      rest -= scan.next - start;
      window.consume(scan.next - start);
    }
    if (scan.stop === "full" || rest === 0) continue;
    checkStop(context, scan, rest, size);
    const needed = scan.stop === "incomplete" ? scan.need : 1;
    while (window.length < needed) yield;
  }
  sink.blockEnd(block, size, lastChecksum);
}

function checkStop(context: WalkContext, scan: Scan, rest: number, size: number): void {
  const at = `the record at block offset ${size - rest}`;
  if (scan.stop === "bad-hash") throw context.damaged(`checksum mismatch in ${at}`);
  if (scan.stop === "bad-length") throw context.damaged(`invalid length or sequence number in ${at}`);
  if (scan.stop === "incomplete" && scan.need > rest) throw context.damaged(`${at} is truncated`);
}

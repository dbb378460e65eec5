import { blockKey } from "../filestore/highway-keys.ts";
import type { Kernels, RecordRows } from "../kernels/kernels.ts";
import type { Parsing } from "../window.ts";
import { maxHeldBytes, type SalvageInput } from "./salvage-input.ts";

/** Consecutive records with right checksums. */
export interface SalvagedRecords {
  readonly kernels: Kernels;
  readonly rows: RecordRows;
  readonly count: number;
  /** Offset in the decoded archive. */
  readonly offset: number;
  /** View of the records, valid during the call. */
  readonly bytes: Uint8Array;
}

export interface RecordSink {
  records(records: SalvagedRecords): void;
  /** Reports that `bytes` bytes at `at` in the block cannot be read as records. */
  lost(bytes: number, at: number, what: string): void;
}

const smallestRecord = 30;

/** How many bytes are hashed to find the next record after damage, before the rest of a block is given up. */
const searchBudget = 1024 * 1024 * 1024;

/**
 * Reads the records of `msgs/<block>.blk`, `size` bytes, and skips damaged ones. The next record is found by the
 * damaged one's length, or by searching for a right checksum.
 */
export function* salvageRecords(
  input: SalvageInput,
  rows: RecordRows,
  place: { readonly stream: string; readonly block: number; readonly size: number },
  sink: RecordSink,
): Parsing {
  const { window } = input;
  const { kernels } = window;
  const key = blockKey(place.stream, place.block);
  for (let rest = place.size; rest > 0;) {
    const wanted = Math.min(rest, maxHeldBytes);
    const have = yield* input.upTo(wanted);
    if (have === 0) {
      sink.lost(0, place.size - rest, "the archive is truncated");
      return;
    }
    const { start } = window;
    const end = start + have;
    kernels.setHighwayKey(key);
    const scan = kernels.scanRecords(start, end, rows, true);
    if (scan.count > 0) {
      const bytes = window.slice(0, scan.next - start);
      sink.records({ kernels, rows, count: scan.count, offset: window.consumedBytes, bytes });
      window.consume(bytes.length);
      rest -= bytes.length;
      continue;
    }
    const next = nextRecord(kernels, rows, start, end);
    sink.lost(next - start, place.size - rest, why(scan.stop));
    window.consume(next - start);
    rest -= next - start;
  }
}

function why(stop: string): string {
  if (stop === "bad-hash") return "record checksum mismatch";
  return stop === "incomplete" ? "truncated record" : "invalid record length or sequence number";
}

/** Returns the address of the next intact record after the one at `start`, or `end`. */
function nextRecord(kernels: Kernels, rows: RecordRows, start: number, end: number): number {
  const begins = (at: number): boolean => kernels.scanRecords(at, end, rows, true).count > 0;
  const stated = start + lengthAt(kernels.view, start, end);
  if (stated >= start + smallestRecord && (stated === end || (stated < end && begins(stated)))) return stated;
  let hashed = 0;
  for (let at = start + 1; at + smallestRecord <= end; at++) {
    const length = lengthAt(kernels.view, at, end);
    if (length < smallestRecord || at + length > end) continue;
    // Cheap check first: most bytes that look like a length are not followed by a valid sequence.
    if ((kernels.view.getUint32(at + 8, true) & 0x3fe00000) !== 0) continue;
    hashed += length;
    if (hashed > searchBudget) return end;
    if (begins(at)) return at;
  }
  return end;
}

function lengthAt(view: DataView, at: number, end: number): number {
  return at + 4 > end ? 0 : view.getUint32(at, true) & 0x7fffffff;
}

import { blockKey } from "../filestore/highway-keys.ts";
import type { RecordRows, Scan } from "../kernels/kernels.ts";
import type { Parsing } from "../parsing.ts";
import type { V1Sink } from "./archive-sink.ts";
import type { WalkContext } from "./walk-context.ts";

/**
 * Reads the `size` bytes of `msgs/<block>.blk` in batches of records. It verifies every record, unless a later pass
 * does, and holds only the part of a block that is in the window. Throws ARCHIVE_DAMAGED for an impossible length, a
 * wrong checksum or a cut record.
 */
export function* walkBlock(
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
  for (let rest = size; rest > 0; ) {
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
  const at = `the record at ${size - rest} of the block`;
  if (scan.stop === "bad-hash") throw context.damaged(`${at} has a wrong checksum`);
  if (scan.stop === "bad-length") throw context.damaged(`${at} has an impossible length or sequence`);
  if (scan.stop === "incomplete" && scan.need > rest) throw context.damaged(`${at} is cut off by the block's end`);
}

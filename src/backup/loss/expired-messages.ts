import { takeRows } from "../../formats/message-batches.ts";
import { messageTtl } from "../../formats/message-ttl.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { Repository } from "../../repository/repository.ts";
import { unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { onlySequences, SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { type RunClock, serverTime } from "./evicted.ts";
import { lacksMessages } from "./lacks-messages.ts";
import { type CurrentStream, changeOf, countBetween, strictest } from "./stream-change.ts";

/** A stream whose messages all have a TTL loses some before every backup. This bounds what each backup reads for that. */
const maxReadBytes = 32 * 1024 * 1024;
let scanner: SegmentReader | undefined;

/**
 * The removed messages of a backup that may have expired, in a stream that allows per-message TTLs. It reads the newest
 * segments first, and takes the messages of unread ones for expired. Undefined if the stream allows no TTLs, or the backup
 * cannot be read. Throws the store's errors.
 */
export async function readExpired(
  repository: Repository,
  known: StreamRecord,
  stream: CurrentStream,
  clock: RunClock,
): Promise<SequenceRanges | undefined> {
  const { config } = stream.info;
  if (!(config.allow_msg_ttl || known.config.allow_msg_ttl) || !repository.readsMessages) return undefined;
  const change = changeOf(known, stream);
  const { gone } = change;
  const ifNoneExpired = { stream: { ...stream, expired: new SequenceRanges() }, times: clock, evenSmall: true };
  const isQueue = removesAcknowledged(config);
  if (gone.count === 0 || (!isQueue && !lacksMessages(known, ifNoneExpired))) return gone;

  const nowMs = serverTime(change, clock);
  const maxAgeMs = strictest(change, "max_age") / 1e6;
  // The server raises a shorter TTL to that of delete markers, which only makes a message live longer.
  const isAlive = (time: bigint, headers: Uint8Array): boolean => {
    const ttl = headers.length > 0 ? messageTtl(headers) : undefined;
    if (ttl === "never") return true;
    const lifetimeMs = Math.min(maxAgeMs, ttl === undefined ? maxAgeMs : Number(ttl / 1_000_000n));
    return Number(time / 1_000_000n) + lifetimeMs > nowMs;
  };
  let alive = new SequenceRanges();
  for (const segment of newestWithin(known.segments, gone)) {
    const piece = await repository.readPiece(segment).catch(unlessUnreadable);
    if (!piece) return undefined;
    const inSegment = new SequenceRanges();
    scanner ??= new SegmentReader();
    scanner.read(piece, (batch) =>
      takeRows(onlySequences(batch, gone), ({ sequence, time, headers }) => {
        if (isAlive(time, headers)) inSegment.append(sequence);
      }),
    );
    alive = alive.union(inSegment);
  }
  return gone.difference(alive);
}

function newestWithin(segments: readonly Segment[], gone: SequenceRanges): readonly Segment[] {
  const chosen: Segment[] = [];
  let bytes = 0;
  for (const segment of segments.toReversed()) {
    if (bytes >= maxReadBytes) break;
    if (countBetween(gone, segment.first, segment.last) === 0) continue;
    chosen.push(segment);
    bytes += segment.bytes;
  }
  return chosen;
}

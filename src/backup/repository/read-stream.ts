import { RelightError } from "../../errors.ts";
import { sequenceDifference } from "../../formats/compare-outlines.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { chooseMethods } from "../../jetstream/capture/choose-method.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import type { StreamRecord } from "../../repository/stream-record.ts";
import { readExactly, type SeenStream, undelivered } from "./live-messages.ts";
import { readBySnapshot } from "./read-by-snapshot.ts";
import { type ReadStream, readOn } from "./read-on.ts";
import type { StoreContext } from "./store-context.ts";
import type { StreamSink } from "./stream-sink.ts";

/** Up to this size, reading message by message is as fast as a snapshot. */
const smallBytes = 4 * 1024 * 1024;

interface Reading {
  /** The first sequence that is needed. A snapshot gives the sink earlier ones, too. */
  readonly from: number;
  readonly known?: StreamRecord;
  /** Opens a sink for each attempt. */
  readonly openSink: () => StreamSink;
}

/**
 * Reads by sequence. Takes a snapshot where that is faster, or the only way to get the state of one moment. Throws
 * SNAPSHOT_INCOMPLETE if the leader has messages that it does not deliver, and what reading throws.
 */
export async function readStream(context: StoreContext, first: SeenStream, reading: Reading): Promise<ReadStream> {
  const { session, signal, scratch, now } = context;
  const { info } = first;
  const bySequence =
    !isSnapshotFaster(context, info, reading.from) && (await unlessTooLarge(readBySequence(context, first, reading)));
  if (bySequence) return bySequence;
  const takenAt = now();
  const { sink, live, lastSequence } = await readBySnapshot(session, info, { ...reading, signal, scratch });
  const read = await readOn(context, { info, takenAt, live, sink, through: lastSequence }, { hasMissed: true });
  const missing = await undelivered(context, info, { arrived: live, through: lastSequence });
  if (!missing?.count) return read;
  const [lacking] = sequenceDifference(missing, "missing");
  const stream = info.config.name;
  const message = `the leader of "${stream}" counts messages that it does not deliver; ${lacking}`;
  throw new RelightError("SNAPSHOT_INCOMPLETE", message, { context: { stream } });
}

/** Returns undefined if the result would lack messages. */
async function readBySequence(
  context: StoreContext,
  first: SeenStream,
  { from, known, openSink }: Reading,
): Promise<ReadStream | undefined> {
  const { session, signal, now } = context;
  const sink = openSink();
  const exact = await readExactly(session, first, { from, known, sink, signal, now, stored: () => sink.taken });
  if (exact === undefined) return undefined;
  const missing = exact.live.difference(sink.taken);
  const through = exact.info.state.last_seq;
  const read = { ...exact, sink, through, live: exact.live.difference(missing) };
  if (missing.count === 0) return await readOn(context, read, { hasMissed: false });
  if (!overwritesMessages(exact.info.config) || missing.first < from) return undefined;
  // A message that did not arrive was overwritten only if the leader no longer has it.
  if ((await undelivered(context, exact.info, { arrived: read.live, through }))?.count !== 0) return undefined;
  return await readOn(context, read, { hasMissed: true });
}

/** A snapshot is faster if no consumer may read the stream, and most of it is new. */
function isSnapshotFaster({ session: { api } }: StoreContext, info: StreamInfo, from: number): boolean {
  const { bytes, messages, last_seq: last } = info.state;
  const [method] = chooseMethods(info, api.serverVersion, { imported: false, exact: false });
  return method !== "consumer" && bytes > smallBytes && last - from > messages / 2;
}

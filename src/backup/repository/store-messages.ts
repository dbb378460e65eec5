import { isRelightError, RelightError } from "../../errors.ts";
import { sequenceDifference } from "../../formats/compare-outlines.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { chooseMethods } from "../../jetstream/capture/choose-method.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { ContinuityCheck, compareEnd, continuationOf, fromTheStart, otherStream } from "./continue-stream.ts";
import { exactState, readExactly, type SeenStream, undelivered } from "./live-messages.ts";
import { readBySnapshot } from "./read-by-snapshot.ts";
import { type ReadStream, readTrailingWrites } from "./read-trailing-writes.ts";
import type { StoreContext } from "./store-context.ts";
import { StreamSink } from "./stream-sink.ts";

/** A stream at one moment, and where its messages are stored. */
export interface StoredMessages extends Omit<ReadStream, "sink">, Pick<StreamRecord, "segments" | "marks"> {
  /** Every message was read from the server in this run. */
  readonly isAllRead: boolean;
  readonly added: StreamSink["added"];
}

export type NewMessages =
  | { readonly kind: "stored"; readonly stored: StoredMessages }
  /** It is another stream. */
  | { readonly kind: "diverged"; readonly reason: string }
  /** The server does not confirm the last backup, so the whole stream has to be read. */
  | { readonly kind: "unconfirmed" };

/** Stores the messages that came since the last backup. `spare`: further segments that are not stored again. */
export async function storeNewMessages(
  context: StoreContext,
  first: SeenStream,
  known: StreamRecord,
  spare?: readonly Segment[],
): Promise<NewMessages> {
  const other = otherStream(known, first.info);
  if (other !== undefined) return { kind: "diverged", reason: other };
  try {
    const exact = await exactState(context.session, first, { known, now: context.now });
    const live = exact?.live ?? (await survivors(context, first, known));
    const plan = continuationOf(known, live);
    const check = new ContinuityCheck(known, context.repository.hash);
    const openSink = (): StreamSink => new StreamSink(context, first.info, { known, plan, check, spare });
    const { sink, ...read } = await readIntoSegments(context, exact ?? first, { from: plan.from, known, openSink });
    const again = otherStream(known, read.info) ?? check.verdict(read.info);
    if (again !== undefined) return { kind: "diverged", reason: again };
    const kept = read.live.upTo(plan.keptThrough);
    if (kept.last > check.confirmed || read.live.difference(sink.taken).count > 0) return { kind: "unconfirmed" };
    const through = Math.max(known.through, read.through);
    const finished = await sink.finish(read.live);
    return {
      kind: "stored",
      stored: { ...read, ...finished, through, isAllRead: kept.count === 0, added: sink.added },
    };
  } catch (error) {
    if (isRelightError(error, "HISTORY_DIVERGED")) return { kind: "diverged", reason: error.message };
    throw error;
  }
}

/** Finds out which of its last messages a stream still has, if it has too many gaps to list. */
async function survivors(
  context: StoreContext,
  { info }: SeenStream,
  known: StreamRecord,
): Promise<StreamRecord["live"]> {
  try {
    return (await compareEnd(context, known, info)).live;
  } catch (error) {
    // The check after the reading notices a wrong guess.
    if (isRelightError(error, "SNAPSHOT_UNSUPPORTED")) return known.live;
    throw error;
  }
}

/** Reads all messages. `known`: the last backup, whose segments are not stored again. */
export async function storeAllMessages(
  context: StoreContext,
  first: SeenStream,
  known: StreamRecord | undefined,
): Promise<StoredMessages> {
  const openSink = (): StreamSink => new StreamSink(context, first.info, { known, plan: fromTheStart });
  const { sink, ...read } = await readIntoSegments(context, first, { from: 0, openSink });
  const live = read.live.intersection(sink.taken);
  return { ...read, ...(await sink.finish(live)), live, isAllRead: true, added: sink.added };
}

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
export async function readIntoSegments(
  context: StoreContext,
  first: SeenStream,
  reading: Reading,
): Promise<ReadStream> {
  const { session, signal, scratch, now } = context;
  const { info } = first;
  const bySequence =
    !isSnapshotFaster(context, info, reading.from) && (await unlessTooLarge(readBySequence(context, first, reading)));
  if (bySequence) return bySequence;
  const takenAt = now();
  const { sink, live, lastSequence } = await readBySnapshot(session, info, { ...reading, signal, scratch });
  // The server's time has gone on as much since it was asked.
  const ts = info.ts && new Date(Date.parse(info.ts) + Date.parse(takenAt) - Date.parse(first.takenAt)).toISOString();
  const taken = { info: { ...info, ...(ts && { ts }) }, takenAt, live, sink, through: lastSequence };
  const read = await readTrailingWrites(context, taken, { hasMissed: true });
  const missing = await undelivered(context, info, { arrived: live, through: lastSequence });
  if (!missing?.count) return read;
  const [lacking] = sequenceDifference(missing, "missing");
  const stream = info.config.name;
  const message = `the leader of "${stream}" reports messages that it did not deliver; ${lacking}`;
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
  if (missing.count === 0) return await readTrailingWrites(context, read, { hasMissed: false });
  if (!overwritesMessages(exact.info.config) || missing.first < from) return undefined;
  // A message that did not arrive was overwritten only if the leader no longer has it.
  if ((await undelivered(context, exact.info, { arrived: read.live, through }))?.count !== 0) return undefined;
  return await readTrailingWrites(context, read, { hasMissed: true });
}

/** A snapshot is faster if no consumer may read the stream, and most of it is new. */
function isSnapshotFaster({ session: { api } }: StoreContext, info: StreamInfo, from: number): boolean {
  const { bytes, messages, last_seq: last } = info.state;
  const [method] = chooseMethods(info, api.serverVersion, { imported: false, exact: false });
  return method !== "consumer" && bytes > smallBytes && last - from > messages / 2;
}

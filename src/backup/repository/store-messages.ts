// Reads a stream's messages into segments, either incrementally or in full. It normally reads by sequence, and falls
// back to a server snapshot. `live` is the set of sequences that the stream has, and `sink.taken` the set that is
// stored. `through` is the last sequence that a backup covers.

import { isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { chooseMethods } from "../../jetstream/capture/choose-method.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import { snapshotDesyncsQueue } from "../../jetstream/snapshot-hazards.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { exactState, readExactly, refuseUndelivered, type SeenStream, undelivered } from "../reader/live-messages.ts";
import { findOpenRenames } from "../reader/open-renames.ts";
import { type ReadStream, readTrailingWrites } from "../reader/read-trailing-writes.ts";
import { ContinuityCheck, compareEnd, continuationOf, fromTheStart, otherStream } from "./continue-stream.ts";
import { readBySnapshot } from "./read-by-snapshot.ts";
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
  startState: SeenStream,
  lastBackup: StreamRecord,
  spare?: readonly Segment[],
): Promise<NewMessages> {
  const divergence = otherStream(lastBackup, startState.info);
  if (divergence !== undefined) return { kind: "diverged", reason: divergence };
  try {
    const exact = await exactState(context.session, startState, { known: lastBackup, now: context.now });
    const live = exact?.live ?? (await probeSurvivors(context, startState, lastBackup));
    const plan = continuationOf(lastBackup, live);
    const check = new ContinuityCheck(lastBackup, startState.info, context.repository.hash);
    const openSink = (): StreamSink =>
      new StreamSink(context, startState.info, { lastBackup, plan, check, spare, isIncremental: true });
    const { sink, ...result } = await readIntoSegments(context, exact ?? startState, {
      from: plan.firstReadSequence,
      lastBackup,
      openSink,
    });

    const lateDivergence = otherStream(lastBackup, result.info) ?? (await check.verdict(context.session, result.info));
    if (lateDivergence !== undefined) return { kind: "diverged", reason: lateDivergence };
    const keptSequences = result.live.upTo(plan.lastKeptSequence);
    const keepsUnverifiedMessages = keptSequences.last > check.confirmedSequence;
    const lacksMessages = result.live.difference(sink.taken).count > 0;
    if (keepsUnverifiedMessages || lacksMessages) return { kind: "unconfirmed" };

    const through = Math.max(lastBackup.through, result.through);
    const finished = await sink.finish(result.live);
    return {
      kind: "stored",
      stored: { ...result, ...finished, through, isAllRead: keptSequences.count === 0, added: sink.added },
    };
  } catch (error) {
    if (isRelightError(error, "HISTORY_DIVERGED")) return { kind: "diverged", reason: error.message };
    throw error;
  }
}

/** Finds out which of its last messages a stream still has, if it has too many gaps to list. */
async function probeSurvivors(
  context: StoreContext,
  { info }: SeenStream,
  lastBackup: StreamRecord,
): Promise<StreamRecord["live"]> {
  try {
    return (await compareEnd(context, lastBackup, info)).live;
  } catch (error) {
    // The check after the reading notices a wrong guess.
    if (isRelightError(error, "SNAPSHOT_UNSUPPORTED")) return lastBackup.live;
    throw error;
  }
}

/** Reads all messages. The segments of `lastBackup` are not stored again. */
export async function storeAllMessages(
  context: StoreContext,
  startState: SeenStream,
  lastBackup: StreamRecord | undefined,
  check?: ContinuityCheck,
): Promise<StoredMessages> {
  const openSink = (): StreamSink =>
    new StreamSink(context, startState.info, { lastBackup, plan: fromTheStart, check });
  const { sink, ...result } = await readIntoSegments(context, startState, { from: 0, openSink });
  const live = result.live.intersection(sink.taken);
  return { ...result, ...(await sink.finish(live)), live, isAllRead: true, added: sink.added };
}

/**
 * Reads all messages of a stream that could not be compared with its last backup beforehand, and compares them on the
 * way. Otherwise a recreated stream that only a snapshot can read would pass for the stored one.
 */
export async function storeUnconfirmed(
  context: StoreContext,
  startState: SeenStream,
  lastBackup: StreamRecord,
): Promise<Exclude<NewMessages, { readonly kind: "unconfirmed" }>> {
  const check = new ContinuityCheck(lastBackup, startState.info, context.repository.hash);
  try {
    const stored = await storeAllMessages(context, startState, lastBackup, check);
    const reason = otherStream(lastBackup, stored.info) ?? (await check.verdict(context.session, stored.info));
    return reason === undefined ? { kind: "stored", stored } : { kind: "diverged", reason };
  } catch (error) {
    if (isRelightError(error, "HISTORY_DIVERGED")) return { kind: "diverged", reason: error.message };
    throw error;
  }
}

/** Up to this size, reading message by message is as fast as a snapshot. */
const smallBytes = 4 * 1024 * 1024;

interface ReadRequest {
  /** The first sequence that is needed. A snapshot gives the sink earlier ones, too. */
  readonly from: number;
  readonly lastBackup?: StreamRecord;
  /** Opens a sink for each attempt. */
  readonly openSink: () => StreamSink;
}

/**
 * Reads by sequence. Takes a snapshot where that is faster, or the only way to get the state of one moment. Throws
 * SNAPSHOT_INCOMPLETE if the leader has messages that it does not deliver, and what reading throws.
 */
export async function readIntoSegments(
  context: StoreContext,
  startState: SeenStream,
  request: ReadRequest,
): Promise<ReadStream<StreamSink>> {
  const bySequence = prefersSnapshot(context, startState.info, request.from)
    ? undefined
    : await unlessTooLarge(readBySequence(context, startState, request));
  const result = bySequence ?? (await readFromSnapshot(context, startState, request));
  return { ...result, renamedAfter: await findOpenRenames(context, result) };
}

async function readFromSnapshot(
  context: StoreContext,
  startState: SeenStream,
  request: ReadRequest,
): Promise<ReadStream<StreamSink>> {
  const { session, signal, scratch, now } = context;
  const { info } = startState;
  const takenAt = now();
  const { sink, live, lastSequence } = await readBySnapshot(session, info, { ...request, signal, scratch });
  // Extrapolate the server's clock to the start of the snapshot.
  const elapsedMs = Date.parse(takenAt) - Date.parse(startState.takenAt);
  const ts = info.ts && new Date(Date.parse(info.ts) + elapsedMs).toISOString();
  const snapshot = { info: { ...info, ...(ts && { ts }) }, takenAt, live, sink, through: lastSequence };
  const result = await readTrailingWrites(context, snapshot, { hasMissed: true });
  await refuseUndelivered(context, info, { arrived: live, through: lastSequence });
  return result;
}

/** Returns undefined if the result would lack messages. */
async function readBySequence(
  context: StoreContext,
  startState: SeenStream,
  { from, lastBackup, openSink }: ReadRequest,
): Promise<ReadStream<StreamSink> | undefined> {
  const { session, signal, now } = context;
  const sink = openSink();
  // A busy queue never matches one of its states, and normally falls back to a snapshot. Where that would harm it, one
  // pass is enough: the jobs that vanish meanwhile are finished, and their results are read later (see `readOrder`).
  const dropsFinishedJobs = snapshotDesyncsQueue(startState.info.config, session.api.hostVersion);
  const exact = await readExactly(session, startState, {
    maxPasses: dropsFinishedJobs ? 1 : undefined,
    from,
    known: lastBackup,
    sink,
    signal,
    now,
    stored: () => sink.taken,
  });
  if (exact === undefined) return undefined;
  const missing = exact.live.difference(sink.taken);
  const through = exact.info.state.last_seq;
  const result = { ...exact, sink, through, live: exact.live.difference(missing) };
  if (missing.count === 0) return await readTrailingWrites(context, result, { hasMissed: false });
  // Some messages did not arrive. That is acceptable only if they were requested, and can have been overwritten or
  // acknowledged.
  const mayBeRemoved = dropsFinishedJobs || overwritesMessages(exact.info.config);
  if (!mayBeRemoved || missing.first < from) return undefined;
  // A message that did not arrive was removed only if the leader no longer has it.
  const stillOnLeader = await undelivered(context, exact.info, { arrived: result.live, through });
  if (stillOnLeader === undefined || stillOnLeader.count > 0) return undefined;
  return await readTrailingWrites(context, result, { hasMissed: true });
}

/** A snapshot is faster if no consumer may read the stream, and most of it is new. It must also be harmless. */
function prefersSnapshot({ session: { api } }: StoreContext, info: StreamInfo, from: number): boolean {
  const { bytes, messages, last_seq: last } = info.state;
  const [method] = chooseMethods(info, api.hostVersion, { imported: false, exact: false });
  const isFaster = method !== "consumer" && bytes > smallBytes && last - from > messages / 2;
  return isFaster && !snapshotDesyncsQueue(info.config, api.hostVersion);
}

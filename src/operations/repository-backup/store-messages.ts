import { isRelightError } from "../../errors.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { chooseMethods } from "../../jetstream/capture/choose-method.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { marked } from "../../repository/message-mark.ts";
import type { StreamRecord } from "../../repository/stream-record.ts";
import { ContinuityCheck, continuationOf, createdAgain, otherStream } from "./continue-stream.ts";
import { type ExactState, readExactly, type SeenStream } from "./live-messages.ts";
import { readBySnapshot } from "./read-by-snapshot.ts";
import { type MessageSink, readFromSequence } from "./read-messages.ts";
import { SegmentStore } from "./segment-store.ts";
import type { StoreContext } from "./store-context.ts";

/** A stream at one moment, and where its messages are stored. */
export type StoredMessages = ExactState & Pick<StreamRecord, "segments" | "marks" | "through" | "exactThrough">;

/** Up to this size, reading message by message is as fast as a snapshot. */
const smallBytes = 4 * 1024 * 1024;

/**
 * Stores the messages that came since the last backup. If this is a different stream, returns the reason instead.
 * Returns undefined if the whole stream has to be read.
 */
export async function storeNewMessages(
  context: StoreContext,
  first: SeenStream,
  known: StreamRecord,
): Promise<StoredMessages | string | undefined> {
  const other = otherStream(known, first.info);
  if (other !== undefined) return other;
  const plan = continuationOf(known);
  const check = new ContinuityCheck(known, plan, context.repository.hash);
  const kept = { segments: plan.kept, live: known.live.upTo(plan.comparedThrough) };
  const openSink = (): StoringSink & { readonly store: SegmentStore } => {
    const store = openStore(context, first.info, { known, kept });
    return {
      store,
      messages: (batch) => store.messages(check.pass(batch)),
      room: () => store.room(),
      get taken() {
        return kept.live.union(store.taken);
      },
    };
  };
  const read = await readStream(context, first, { from: plan.from, known, openSink }).catch((error: unknown) => {
    if (isRelightError(error, "HISTORY_DIVERGED")) return error.message;
    throw error;
  });
  if (typeof read === "string") return read;
  const { sink, ...exact } = read;
  const again = otherStream(known, exact.info) ?? createdAgain(known, exact.info, check);
  // An empty stream has no messages to recognise it by, and nothing to lose.
  if (again !== undefined) return known.live.count === 0 ? undefined : again;
  // Deleted messages are back, as after a restore.
  if (exact.live.difference(sink.taken).count > 0) return undefined;
  const { store } = sink;
  return {
    ...exact,
    segments: [...plan.kept, ...(await store.finish())],
    marks: [...known.marks.filter(({ sequence }) => sequence <= plan.comparedThrough), ...store.marks].slice(-marked),
    through: Math.max(known.through, exact.through),
  };
}

/** Reads all messages. `known`: the last backup, whose segments are not stored again. */
export async function storeAllMessages(
  context: StoreContext,
  first: SeenStream,
  known: StreamRecord | undefined,
): Promise<StoredMessages> {
  const openSink = (): SegmentStore => openStore(context, first.info, { known });
  const { sink, live, ...read } = await readStream(context, first, { from: 0, openSink });
  return { ...read, live: live.intersection(sink.taken), segments: await sink.finish(), marks: sink.marks };
}

interface StoringSink extends MessageSink {
  /** All messages that are stored, by this run or earlier ones. */
  readonly taken: SequenceRanges;
}

type Read<Sink> = ExactState & Pick<StreamRecord, "through" | "exactThrough"> & { readonly sink: Sink };

interface Reading<Sink> {
  /** The first sequence that is needed. A snapshot gives the sink earlier ones, too. */
  readonly from: number;
  readonly known?: StreamRecord;
  /** Opens a sink for each attempt. */
  readonly openSink: () => Sink;
}

/** Reads by sequence. Takes a snapshot where that is faster, or the only way to get the state of one moment. */
async function readStream<Sink extends StoringSink>(
  context: StoreContext,
  first: SeenStream,
  { from, known, openSink }: Reading<Sink>,
): Promise<Read<Sink>> {
  const { session, signal, scratch, now } = context;
  const { info } = first;
  const overwrites = Number.isFinite(limitOf(info.config.max_msgs_per_subject));
  if (!isSnapshotFaster(context, info, from)) {
    const sink = openSink();
    const exact = await readExactly(session, first, { from, known, sink, signal, now, stored: () => sink.taken });
    if (exact) {
      const read = { ...exact, sink, through: exact.info.state.last_seq };
      const missing = exact.live.difference(sink.taken);
      if (missing.count === 0) return read;
      const newest = overwrites && missing.first >= from ? await withNewestValues(context, read) : undefined;
      if (newest?.exactThrough !== undefined) return { ...newest, live: newest.live.difference(missing) };
    }
  }
  const takenAt = now();
  const { sink, live, lastSequence } = await readBySnapshot(session, info, { openSink, signal, scratch });
  const read = { info, takenAt, live, sink, through: lastSequence };
  return overwrites ? await withNewestValues(context, read) : read;
}

/** A reader that is slower than the publishers must stop somewhere. */
const mostNewest = 100_000;
/** A server may say that no message is left while it stores the next one. So one pass can still miss a key. */
const mostPasses = 12;

/**
 * A key that is overwritten all the time has no value up to any fixed sequence, not even in a snapshot of 2.15. So this
 * reads on until it has caught up with the publishers.
 */
async function withNewestValues<Sink extends StoringSink>(
  { session, signal }: StoreContext,
  read: Read<Sink>,
): Promise<Read<Sink>> {
  const { sink, through } = read;
  for (let pass = 0; pass < mostPasses; pass++) {
    const info = await session.api.streamInfo(read.info.config.name);
    const last = Math.max(through, sink.taken.last);
    await readFromSequence(session, info, last + 1, { sink, signal, further: mostNewest });
    // Without a gap, this pass has whatever replaced the messages that earlier passes missed.
    if (sink.taken.above(last).count >= Math.max(info.state.last_seq, sink.taken.last) - last) break;
  }
  const later = sink.taken.above(through);
  if (later.count === 0) return read;
  return { ...read, live: read.live.union(later), through: later.last, exactThrough: through };
}

/** A snapshot is faster if no consumer may read the stream, and most of it is new. */
function isSnapshotFaster({ session: { api } }: StoreContext, info: StreamInfo, from: number): boolean {
  const { bytes, messages, last_seq: last } = info.state;
  const [method] = chooseMethods(info, api.serverVersion, { imported: false, exact: false });
  return method !== "consumer" && bytes > smallBytes && last - from > messages / 2;
}

interface Stored {
  /** The last backup, whose segments are not stored again. */
  readonly known: StreamRecord | undefined;
  /** The part of the last backup that is reused. */
  readonly kept?: Pick<StreamRecord, "segments" | "live">;
}

/** Opens a segment store with checkpoints, so that the next run can resume if this one is killed. */
function openStore(context: StoreContext, info: StreamInfo, { known, kept }: Stored): SegmentStore {
  const { account, progress, repository, run, session } = context;
  const { name: stream } = info.config;
  const store = new SegmentStore(run.messages, repository.hash, { known: known?.segments ?? [], progress });
  progress.begin({ account, stream }, () => {
    const { segments, marks } = store.placed;
    const through = segments.at(-1)?.last;
    if (through === undefined) return undefined;
    const taken = store.taken.upTo(through);
    return {
      ...{ account, stream, takenAt: context.started, created: info.created, config: info.config, through, marks },
      ...{ serverVersion: session.api.serverVersion.text, state: { ...info.state, last_seq: through }, consumers: [] },
      segments: [...(kept?.segments ?? []), ...segments],
      live: kept ? kept.live.union(taken) : taken,
      before: known?.before ?? [],
    };
  });
  return store;
}

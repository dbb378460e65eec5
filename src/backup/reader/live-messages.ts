// Determines which sequences a stream contains. The API reports a first and a last sequence, and lists the deleted ones
// in between only on request. That list can be too long to fetch.

import { RelightError } from "../../errors.ts";
import { sequenceDifference } from "../../formats/compare-outlines.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import { refuseCorruptMirror } from "../../jetstream/copies/corrupt-mirror.ts";
import { retryUntilLeader } from "../../jetstream/retry-until-leader.ts";
import type { Session } from "../../jetstream/session.ts";
import { streamWithDeleted } from "../../jetstream/stream-with-deleted.ts";
import { timings } from "../../jetstream/timings.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { readBlocks, suitsBlocks } from "./read-blocks.ts";
import { type MessageSink, readFromSequence } from "./read-messages.ts";

/** The maximum number of passes if messages vanish before they are read. Each pass is shorter than the last. */
const defaultMaxPasses = 8;

export interface ReadContext extends Context {
  readonly session: Session;
  /** The current time; RFC 3339. */
  readonly now: () => string;
}

export interface ExactReading extends Context {
  /** The first sequence to read. */
  readonly from: number;
  /** The last backup of the stream. */
  readonly known?: Pick<StreamRecord, "live" | "through"> | undefined;
  readonly sink: MessageSink;
  readonly maxPasses?: number | undefined;
  /** Returns all stored sequences, including those that the sink has received. */
  readonly stored: () => SequenceRanges;
  /** The time now, by the store's clock; RFC 3339. */
  readonly now: () => string;
}

export interface SeenStream {
  readonly info: StreamInfo;
  /** When the server was asked (RFC 3339). `info` counts all messages from before that time. */
  readonly takenAt: string;
}

/** A stream at one moment, with exactly the messages that it had then. */
export interface ExactState extends SeenStream {
  readonly live: SequenceRanges;
}

/**
 * Reads a busy stream until the stored messages match its state at one moment. A key may be overwritten before its
 * value is read. The new value then comes after the planned end, so reading continues to the new end.
 *
 * If the stream changes too quickly, returns its first state, of which some messages are not stored. Returns undefined
 * if it has too many deleted messages.
 */
export async function readExactly(
  session: Session,
  first: SeenStream,
  { from, known, sink, stored, now, signal, clock, maxPasses = defaultMaxPasses }: ExactReading,
): Promise<ExactState | undefined> {
  let observed = first;
  let next = from;
  let earliest: ExactState | undefined;
  for (let reading = 0; reading < maxPasses; reading++) {
    if (reading > 0) observed = await seeStream(session, first.info.config.name, now, { signal, clock });
    const exact = await exactState(session, observed, { known, now });
    if (exact === undefined) return undefined;
    // Fast path for a full read of a large stream: take as much as possible from a server snapshot.
    if (next === 0 && suitsBlocks(session.api, exact.info))
      next = await readBlocks({ signal, clock }, session, exact, sink);
    await readFromSequence(session, exact.info, next, { sink, signal });
    next = Math.max(next, exact.info.state.last_seq + 1);
    if (exact.live.difference(stored()).count === 0) return exact;
    earliest ??= exact;
  }
  return earliest;
}

/**
 * Finds out which messages a stream has. Equal counts prove nothing, because a deleted message can return, so the leader
 * lists the gaps. Only if there are too many for that, the counts decide. Returns undefined if they cannot.
 */
export async function exactState(
  session: Session,
  observed: SeenStream,
  { known, now }: Pick<ExactReading, "known" | "now">,
): Promise<ExactState | undefined> {
  const listed = await listedState(session, observed, now);
  if (listed) return listed;
  const all = messagesThere({ ...observed.info.state, deleted: [] });
  // Assume that only the oldest messages were removed since the last backup, and check that against the count.
  const expected = known?.live.union(all.above(known.through)).intersection(all);
  return expected?.count === observed.info.state.messages ? { ...observed, live: expected } : undefined;
}

/** The messages that the leader lists. Undefined if the list is too long, or does not fit its own count. */
export async function listedState(
  session: Session,
  observed: SeenStream,
  now: () => string,
): Promise<ExactState | undefined> {
  refuseCorruptMirror(observed.info);
  const needsDeletedList = hasGaps(observed.info.state) && observed.info.state.deleted === undefined;
  const takenAt = needsDeletedList ? now() : observed.takenAt;
  const info = needsDeletedList ? await streamWithDeleted(session.api, observed.info) : observed.info;
  if (!info) return undefined;
  const live = messagesThere(info.state);
  return live.count === info.state.messages ? { info, takenAt, live } : undefined;
}

/** The stream as its leader has it now. Throws STREAM_OFFLINE if it gets no leader, and what the API throws. */
export async function seeStream(
  { api }: Session,
  name: string,
  now: () => string,
  context: Context = {},
): Promise<SeenStream> {
  const fetchState = async (): Promise<SeenStream> => {
    const takenAt = now();
    return { info: await api.streamInfo(name), takenAt };
  };
  return await retryUntilLeader(context, { stream: name, patience: timings.twoElections }, fetchState);
}

/** The messages up to a sequence that the leader still has, and that did not arrive. Undefined if it cannot tell. */
export async function undelivered(
  { session, now }: ReadContext,
  { config }: StreamInfo,
  { arrived, through }: { readonly arrived: SequenceRanges; readonly through: number },
): Promise<SequenceRanges | undefined> {
  const state = await listedState(session, await seeStream(session, config.name, now), now);
  return state?.live.upTo(through).difference(arrived);
}

/** Throws SNAPSHOT_INCOMPLETE if there are {@link undelivered} messages. */
export async function refuseUndelivered(
  context: ReadContext,
  info: StreamInfo,
  read: { readonly arrived: SequenceRanges; readonly through: number },
): Promise<void> {
  const withheld = await undelivered(context, info, read);
  if (withheld === undefined || withheld.count === 0) return;
  const [sequencesText] = sequenceDifference(withheld, "missing");
  const stream = info.config.name;
  const message = `the leader of "${stream}" reports messages that it did not deliver; ${sequencesText}`;
  throw new RelightError("SNAPSHOT_INCOMPLETE", message, { context: { stream } });
}

export const hasGaps = ({ messages, first_seq: first, last_seq: last }: StreamState): boolean =>
  messages > 0 && last - first + 1 !== messages;

/** A backup asks several times about one state, whose list can have a million sequences. */
const sequenceCache = new WeakMap<StreamState, SequenceRanges>();

/** `state` must include the deleted sequences. Callers share the result, so they must not append to it. */
export function messagesThere(state: StreamState): SequenceRanges {
  const cached = sequenceCache.get(state);
  if (cached) return cached;
  const all = SequenceRanges.from(state.messages === 0 ? [] : [[state.first_seq, state.last_seq]]);
  const deleted = new Float64Array((state.deleted ?? []) as readonly number[]).sort();
  const gone = new SequenceRanges();
  // nats-server 2.10 can list a sequence twice.
  for (const sequence of deleted) if (sequence > gone.last) gone.append(sequence);
  const sequences = all.difference(gone);
  sequenceCache.set(state, sequences);
  return sequences;
}

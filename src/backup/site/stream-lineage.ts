// Determines whether a live stream and a backup of the same name share a history. If the backup's last messages are
// gone, it takes the newest live message that predates the backup, and checks whether the backup has that one too.

import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { lastStoredBy } from "../../jetstream/capture/last-stored-by.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { compareEnd } from "../repository/continue-stream.ts";

/**
 * How a live stream relates to a backup. A different creation time is no evidence, because servers before 2.14 change
 * it at a restart.
 */
export type Relation =
  /** It has the last messages of the backup. */
  | "continues"
  /** It has had them, and they were deleted. */
  | "lost"
  /** It has earlier messages of the backup, and ends before it. */
  | "behind"
  /** It ended before the backup, which no longer tells whether it had the same messages. */
  | "earlier"
  /** Both began as one stream, but had different messages at the time of the backup. */
  | "fork"
  /** It had different messages at the time of the backup, and a different first message. */
  | "foreign"
  /** There is no evidence either way. */
  | "nothing";

export interface StreamKinship {
  readonly relation: Relation;
  /** The time of the newest message that both are known to have had, in ms. */
  readonly sharedUntil?: number | undefined;
}

export interface KinshipContext extends Context {
  readonly repository: Repository;
  readonly session: Session;
}

/** A message by its sequence and its time in ms. */
interface Point {
  readonly seq: number;
  readonly timeMs: number;
}

/**
 * `backedUpMs`: the earliest that the server's clock can have shown at the backup. Throws what reading the stream and
 * the repository throw.
 */
export async function relationOf(
  context: KinshipContext,
  record: StreamRecord,
  info: StreamInfo,
  backedUpMs: number,
): Promise<StreamKinship> {
  if (await hasLastMessagesOfBackup(context, record, info)) {
    return { relation: "continues", sharedUntil: Date.parse(record.state.last_ts) };
  }
  // A mirror gets messages with old times whenever it catches up.
  const sample = info.config.mirror ? undefined : await lastMessageBefore(context, info, backedUpMs);
  const bySample = sample && (await compareBySample(context, record, info, sample));
  return bySample ?? compareByCreationTime(record, info);
}

async function hasLastMessagesOfBackup(
  context: KinshipContext,
  record: StreamRecord,
  info: StreamInfo,
): Promise<boolean> {
  if (info.state.messages === 0 || isEmptyBackup(record)) return false;
  // Blank the record's creation time, so that only matching messages can confirm the stream.
  const { other: mismatchReason } = await compareEnd(
    { signal: undefined, ...context },
    { ...record, created: "" },
    info,
  );
  return mismatchReason === undefined;
}

const isEmptyBackup = ({ live: storedSequences }: StreamRecord): boolean => storedSequences.count === 0;

/** `sample` is the newest live message that predates the backup. Returns undefined if it proves nothing. */
async function compareBySample(
  context: KinshipContext,
  record: StreamRecord,
  info: StreamInfo,
  sample: Point,
): Promise<StreamKinship | undefined> {
  const presence = await lookUpInBackup(context.repository, record, sample);
  const stopsShort = await neverReachedEndOfBackup(context, record, info, sample);
  if (presence === "present") {
    const sharedUntil = sample.timeMs;
    if (stopsShort) return { relation: "behind", sharedUntil };
    return { relation: isEmptyBackup(record) ? "continues" : "lost", sharedUntil };
  }

  // After a restart, an empty stream may report any time for its last message.
  const contradictsBackup = presence === "absent" && info.state.messages !== 0;
  if (contradictsBackup) return { relation: haveSameFirstMessage(record, info) ? "fork" : "foreign" };
  return stopsShort ? { relation: "earlier" } : undefined;
}

/** The last resort. An equal creation time identifies the stream, because it has nanosecond precision. */
function compareByCreationTime(record: StreamRecord, info: StreamInfo): StreamKinship {
  const isSameStream = info.created === record.created && info.state.last_seq >= record.state.last_seq;
  return { relation: isSameStream && record.state.last_seq > 0 ? "lost" : "nothing" };
}

/** Whether the stream never had the backup's last message: it ends before that, or has a later one in its place. */
async function neverReachedEndOfBackup(
  { session }: KinshipContext,
  { state: backupState }: StreamRecord,
  info: StreamInfo,
  sample: Point,
): Promise<boolean> {
  if (info.state.last_seq < backupState.last_seq) return true;
  if (sample.seq >= backupState.last_seq || info.state.messages === 0) return false;
  const next = await findMessage(session.api, info, { seq: sample.seq + 1, next_by_subj: ">" });
  return next !== undefined && next.seq <= backupState.last_seq && next.timeMs > Date.parse(backupState.last_ts);
}

const haveSameFirstMessage = ({ state: backupState }: StreamRecord, { state: liveState }: StreamInfo): boolean =>
  backupState.messages > 0 && liveState.messages > 0 && backupState.first_ts === liveState.first_ts;

/** The newest message before a time. The state describes the last message even if it is deleted, as in a queue. */
async function lastMessageBefore(
  { session }: KinshipContext,
  info: StreamInfo,
  ms: number,
): Promise<Point | undefined> {
  const last = { seq: info.state.last_seq, timeMs: Date.parse(info.state.last_ts) };
  if (last.seq > 0 && last.timeMs > 0 && last.timeMs < ms) return last;
  const seq = await lastStoredBy(session.api, info, ms - 1);
  const message = seq > 0 ? await findMessage(session.api, info, { seq }) : undefined;
  return message && message.timeMs < ms ? message : undefined;
}

/** Whether the backed-up stream had a message with a given sequence and time. */
type Presence = "present" | "absent" | "unknown";

/** `message` is older than the backup. Stored messages are read only if the record's metadata does not decide. */
async function lookUpInBackup(repository: Repository, record: StreamRecord, message: Point): Promise<Presence> {
  const { state, segments, through: lastCoveredSequence } = record;
  const { seq, timeMs } = message;
  if (seq > Math.max(lastCoveredSequence, state.last_seq)) return "absent";
  const ends = [
    { seq: state.messages > 0 ? state.first_seq : 0, timeMs: Date.parse(state.first_ts) },
    { seq: state.last_seq, timeMs: Date.parse(state.last_ts) },
  ].filter((end) => end.seq > 0 && end.timeMs > 0);
  if (ends.some((end) => end.seq === seq && end.timeMs === timeMs)) return "present";
  if (ends.some((end) => isOutOfOrder(message, end))) return "absent";

  // A segment records its time in whole seconds.
  const segmentStarts = segments.map(({ first, firstTime }) => ({ seq: first, timeMs: firstTime * 1_000 }));
  if (segmentStarts.some((start) => isOutOfOrder(message, start, 999))) return "absent";
  return await lookUpInSegment(repository, record, message);
}

/**
 * Within one stream, times never decrease as sequences grow. The reference's time may be up to `roundingMs` too early.
 */
function isOutOfOrder({ seq, timeMs }: Point, reference: Point, roundingMs = 0): boolean {
  const isTooLate = seq <= reference.seq && timeMs > reference.timeMs + roundingMs;
  const isTooEarly = seq >= reference.seq && timeMs < reference.timeMs;
  return isTooLate || isTooEarly;
}

async function lookUpInSegment(
  repository: Repository,
  { live: storedSequences, segments }: StreamRecord,
  { seq, timeMs }: Point,
): Promise<Presence> {
  const segment = segments.find(({ first, last }) => first <= seq && seq <= last);
  if (!segment || !storedSequences.has(seq) || !repository.readsMessages) return "unknown";
  const content = await repository.readPiece(segment).catch(ignoring());
  if (!content) return "unknown";
  let presence: Presence = "unknown";
  new SegmentReader().read(content, ({ rows, count }) => {
    const row = rows.sequence.subarray(0, count).indexOf(seq);
    if (row < 0) return;
    const storedTimeMs = Number((rows.timestamp[row] as bigint) / 1_000_000n);
    presence = storedTimeMs === timeMs ? "present" : "absent";
  });
  return presence;
}

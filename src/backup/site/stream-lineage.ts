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
  const isEmpty = info.state.messages === 0;
  if (!isEmpty && record.live.count > 0) {
    // Blank the record's creation time, so that only matching messages can confirm the stream.
    const end = await compareEnd({ signal: undefined, ...context }, { ...record, created: "" }, info);
    if (end.other === undefined) return { relation: "continues", sharedUntil: Date.parse(record.state.last_ts) };
  }
  // A mirror gets messages with old times whenever it catches up.
  const message = info.config.mirror ? undefined : await lastMessageBy(context, info, backedUpMs);
  // Three values: true, false, or undefined if there is no such message or the backup cannot tell.
  const isInBackup = message && (await hasMessage(context.repository, record, message));
  const lacksEnd = message !== undefined && (await lacksEndOf(context, record, info, message));
  if (isInBackup) {
    const sharedUntil = message.timeMs;
    if (lacksEnd) return { relation: "behind", sharedUntil };
    return { relation: record.live.count === 0 ? "continues" : "lost", sharedUntil };
  }

  // After a restart, an empty stream may report any time for its last message.
  const contradictsBackup = isInBackup === false && !isEmpty;
  if (contradictsBackup) return { relation: haveSameFirstMessage(record, info) ? "fork" : "foreign" };
  if (lacksEnd) return { relation: "earlier" };

  // No message is left to compare, but no other stream was created in the same nanosecond.
  const isSameStream = info.created === record.created && info.state.last_seq >= record.state.last_seq;
  return { relation: isSameStream && record.state.last_seq > 0 ? "lost" : "nothing" };
}

/** Whether the stream never had the backup's last message: it ends before that, or has a later one in its place. */
async function lacksEndOf({ session }: KinshipContext, { state }: StreamRecord, info: StreamInfo, last: Point) {
  if (info.state.last_seq < state.last_seq) return true;
  if (last.seq >= state.last_seq || info.state.messages === 0) return false;
  const next = await findMessage(session.api, info, { seq: last.seq + 1, next_by_subj: ">" });
  return next !== undefined && next.seq <= state.last_seq && next.timeMs > Date.parse(state.last_ts);
}

const haveSameFirstMessage = ({ state }: StreamRecord, { state: live }: StreamInfo): boolean =>
  state.messages > 0 && live.messages > 0 && state.first_ts === live.first_ts;

/** The newest message before a time. The state describes the last message even if it is deleted, as in a queue. */
async function lastMessageBy({ session }: KinshipContext, info: StreamInfo, ms: number): Promise<Point | undefined> {
  const last = { seq: info.state.last_seq, timeMs: Date.parse(info.state.last_ts) };
  if (last.seq > 0 && last.timeMs > 0 && last.timeMs < ms) return last;
  const seq = await lastStoredBy(session.api, info, ms - 1);
  const message = seq > 0 ? await findMessage(session.api, info, { seq }) : undefined;
  return message && message.timeMs < ms ? message : undefined;
}

/** Whether the backed-up stream had this message, which is older than the backup. Undefined if unknown. */
async function hasMessage(repository: Repository, record: StreamRecord, message: Point): Promise<boolean | undefined> {
  const { state, segments, through } = record;
  const { seq, timeMs } = message;
  if (seq > Math.max(through, state.last_seq)) return false;
  const ends = [
    { seq: state.messages > 0 ? state.first_seq : 0, timeMs: Date.parse(state.first_ts) },
    { seq: state.last_seq, timeMs: Date.parse(state.last_ts) },
  ].filter((end) => end.seq > 0 && end.timeMs > 0);
  if (ends.some((end) => end.seq === seq && end.timeMs === timeMs)) return true;

  // Within one stream, times never decrease as sequences grow. A segment records its time in whole seconds.
  const isOutOfOrder = (reference: Point, spanMs: number): boolean =>
    (seq <= reference.seq && timeMs > reference.timeMs + spanMs) || (seq >= reference.seq && timeMs < reference.timeMs);
  if (ends.some((end) => isOutOfOrder(end, 0))) return false;
  if (segments.some(({ first, firstTime }) => isOutOfOrder({ seq: first, timeMs: firstTime * 1_000 }, 999)))
    return false;
  return await hasStoredTime(repository, record, message);
}

/** Whether the stored message with this sequence has the same time. Undefined if it cannot be read. */
async function hasStoredTime(
  repository: Repository,
  { live, segments }: StreamRecord,
  { seq, timeMs }: Point,
): Promise<boolean | undefined> {
  const segment = segments.find(({ first, last }) => first <= seq && seq <= last);
  if (!segment || !live.has(seq) || !repository.readsMessages) return undefined;
  const content = await repository.readPiece(segment).catch(ignoring());
  if (!content) return undefined;
  let isSame: boolean | undefined;
  new SegmentReader().read(content, ({ rows, count }) => {
    const row = rows.sequence.subarray(0, count).indexOf(seq);
    if (row >= 0) isSame = Number((rows.timestamp[row] as bigint) / 1_000_000n) === timeMs;
  });
  return isSame;
}

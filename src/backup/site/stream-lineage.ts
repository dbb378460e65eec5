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
 * What a live stream has to do with a backup of its name. Another time of creation is no evidence:
 * servers before 2.14 change it at a restart.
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
  /** At the time of the backup it had messages that the backed-up stream never had. `fork`: both began as one. */
  | "fork"
  | "foreign"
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
    const end = await compareEnd({ signal: undefined, ...context }, { ...record, created: "" }, info);
    if (end.other === undefined) return { relation: "continues", sharedUntil: Date.parse(record.state.last_ts) };
  }
  // A mirror gets messages with old times whenever it catches up.
  const message = info.config.mirror ? undefined : await lastMessageBy(context, info, backedUpMs);
  const isKnown = message && (await hasMessage(context.repository, record, message));
  const lacksEnd = message !== undefined && (await lacksEndOf(context, record, info, message));
  if (isKnown) {
    const relation = lacksEnd ? "behind" : record.live.count === 0 ? "continues" : "lost";
    return { relation, sharedUntil: message.timeMs };
  }
  // After a restart, an empty stream may tell any time for its last message.
  if (isKnown === undefined || isEmpty) {
    if (lacksEnd) return { relation: "earlier" };
    // All its messages have come and gone, but no other stream was created in that very nanosecond.
    const hasGoneOn = info.created === record.created && info.state.last_seq >= record.state.last_seq;
    return { relation: hasGoneOn && record.state.last_seq > 0 ? "lost" : "nothing" };
  }
  return { relation: beginAlike(record, info) ? "fork" : "foreign" };
}

/** Whether the stream never had the backup's last message: it ends before that, or has a later one in its place. */
async function lacksEndOf({ session }: KinshipContext, { state }: StreamRecord, info: StreamInfo, last: Point) {
  if (info.state.last_seq < state.last_seq) return true;
  if (last.seq >= state.last_seq || info.state.messages === 0) return false;
  const next = await findMessage(session.api, info, { seq: last.seq + 1, next_by_subj: ">" });
  return next !== undefined && next.seq <= state.last_seq && next.timeMs > Date.parse(state.last_ts);
}

const beginAlike = ({ state }: StreamRecord, { state: live }: StreamInfo): boolean =>
  state.messages > 0 && live.messages > 0 && state.first_ts === live.first_ts;

/** The state tells of the last message even if that is deleted, as in a work queue. */
async function lastMessageBy({ session }: KinshipContext, info: StreamInfo, ms: number): Promise<Point | undefined> {
  const last = { seq: info.state.last_seq, timeMs: Date.parse(info.state.last_ts) };
  if (last.seq > 0 && last.timeMs > 0 && last.timeMs < ms) return last;
  const seq = await lastStoredBy(session.api, info, ms - 1);
  const found = seq > 0 ? await findMessage(session.api, info, { seq }) : undefined;
  return found && found.timeMs < ms ? found : undefined;
}

/** Whether the backed-up stream had this message, which is older than the backup. Undefined if nothing tells. */
async function hasMessage(repository: Repository, record: StreamRecord, message: Point): Promise<boolean | undefined> {
  const { state, segments, live, through } = record;
  const { seq, timeMs } = message;
  if (seq > Math.max(through, state.last_seq)) return false;
  const ends = [
    { seq: state.messages > 0 ? state.first_seq : 0, timeMs: Date.parse(state.first_ts) },
    { seq: state.last_seq, timeMs: Date.parse(state.last_ts) },
  ].filter((end) => end.seq > 0 && end.timeMs > 0);
  if (ends.some((end) => end.seq === seq && end.timeMs === timeMs)) return true;
  const isOutOfOrder = (known: Point, spanMs: number): boolean =>
    (seq <= known.seq && timeMs > known.timeMs + spanMs) || (seq >= known.seq && timeMs < known.timeMs);
  if (ends.some((end) => isOutOfOrder(end, 0))) return false;
  if (segments.some(({ first, firstTime }) => isOutOfOrder({ seq: first, timeMs: firstTime * 1_000 }, 999)))
    return false;
  const segment = live.has(seq) && segments.find(({ first, last }) => first <= seq && seq <= last);
  const content = segment && repository.readsMessages && (await repository.readPiece(segment).catch(ignoring()));
  if (!content) return undefined;
  let isSame: boolean | undefined;
  new SegmentReader().read(content, ({ rows, count }) => {
    const row = rows.sequence.subarray(0, count).indexOf(seq);
    if (row >= 0) isSame = Number((rows.timestamp[row] as bigint) / 1_000_000n) === timeMs;
  });
  return isSame;
}

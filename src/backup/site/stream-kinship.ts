import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { lastStoredBy } from "../../jetstream/capture/last-stored-by.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { compareEnd } from "../repository/continue-stream.ts";

/** What a live stream has to do with the backups of its name. */
export type Kinship =
  /**
   * `lost`: it is that stream, but has lost its end or everything. `isSameCopy`: no restore has made it since.
   * `serverIds`: those of the last backup.
   */
  | {
      readonly kind: "continues" | "lost";
      readonly isSameCopy: boolean;
      readonly serverIds?: readonly string[] | undefined;
    }
  /**
   * It continues the backup of `branchAt`, after which the backups saw another stream or none. `overlaps`: it was
   * written while that other stream was there.
   */
  | { readonly kind: "earlier"; readonly branchAt: string; readonly overlaps: boolean }
  /** At the time of the backup it had messages that the backed-up stream never had. `fork`: both began as one. */
  | { readonly kind: "fork" | "foreign" | "nothing" };

export interface KinshipContext extends Context {
  readonly repository: Repository;
  readonly session: Session;
  /** Turns a time of the store into the earliest that the server's clock can have shown then, in ms. */
  readonly onServer: (time: string) => number;
}

/** A message by its sequence and its time in ms. */
interface Point {
  readonly seq: number;
  readonly timeMs: number;
}

/** How many earlier streams of one name are tried. */
const mostBranches = 3;

/** Throws what reading the stream and the repository throw. */
export async function kinshipOf(context: KinshipContext, entry: StreamEntry, info: StreamInfo): Promise<Kinship> {
  const { repository, onServer } = context;
  const record = await repository.readRecord(entry.record);
  const isSameCopy = isAmong(info.created, [record.created]);
  if (await continues(context, record, info)) {
    if (entry.vanishedAt === null) return { kind: "continues", isSameCopy };
    return { kind: "earlier", branchAt: entry.takenAt, overlaps: false };
  }
  // A mirror gets messages with old times whenever it catches up.
  const message = info.config.mirror ? undefined : await lastMessageBy(context, info, onServer(entry.takenAt));
  for (const branch of record.before.filter(({ isContinued }) => !isContinued).slice(0, mostBranches)) {
    if (!(await continues(context, await repository.readRecord(branch.record), info))) continue;
    const signsOfLife = [record.created, record.state.last_ts].map(Date.parse);
    const since = Math.min(...signsOfLife.filter((ms) => ms > onServer(branch.takenAt)));
    return { kind: "earlier", branchAt: branch.takenAt, overlaps: (message?.timeMs ?? 0) > since };
  }
  const isKnown = message && (await hasMessage(repository, record, message));
  const isRelated = info.created === record.created;
  if (isKnown === false) return { kind: isRelated || beginAlike(record, info) ? "fork" : "foreign" };
  if (isKnown || isRelated) return { kind: "lost", isSameCopy };
  // In a cluster the time of creation differs among the servers, and a restore may change it.
  const isOlder = Date.parse(info.created) < onServer(entry.takenAt) && !info.cluster?.name && !record.cluster;
  return { kind: isOlder ? "foreign" : "nothing" };
}

async function continues(context: KinshipContext, record: StreamRecord, info: StreamInfo): Promise<boolean> {
  // Any stream can follow an empty one.
  if (info.created !== record.created && record.live.count === 0) return false;
  return (await compareEnd({ signal: undefined, ...context }, record, info)).other === undefined;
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

import { type Context, clockOf } from "../../system/context.ts";
import type { Repository } from "../repository.ts";
import { hashMessage } from "../snapshots/keyed-hash.ts";
import { keyOf, unlessUnreadable } from "../snapshots/latest-entries.ts";
import { SegmentReader } from "../snapshots/segment-reader.ts";
import type { Snapshot } from "../snapshots/snapshot.ts";
import type { MessageMark, StreamRecord } from "../snapshots/stream-record.ts";
import { type Change, marginMs } from "./change.ts";

/** Within this time after a snapshot, the follower has stored a later state of each busy stream. */
const nextStateMs = 2_500;

/** Whether a record has the history that a chain has read up to the marked message. */
type Witness = (record: StreamRecord, last: Change, mark: MessageMark) => Promise<boolean>;

/** The chains whose messages in `changes` the snapshot has. Throws the store's errors. */
export async function heldChains(
  context: Context,
  repository: Repository,
  changes: readonly Change[],
  snapshot: Snapshot,
): Promise<ReadonlySet<string>> {
  const held = new Set<string>();
  const all = changes.filter(({ came }) => came.count > 0);
  if (all.length === 0) return held;
  const entries = new Map(snapshot.streams.map((entry) => [keyOf(entry), entry]));
  const isSame = repository.readsMessages ? byMessage(repository) : await byChain(context, repository, snapshot);
  const isHeld = async (own: readonly Change[]): Promise<boolean> => {
    const last = own.at(-1) as Change;
    const entry = entries.get(keyOf(last));
    const mark = last.marks.at(-1);
    if (!entry || mark?.sequence !== last.came.last) return false;
    const record = await repository.readRecord(entry.record);
    const hasAll = ([first, end]: readonly [number, number]): boolean =>
      record.live.countUpTo(end) - record.live.countUpTo(first - 1) === end - first + 1;
    return own.every(({ came }) => [...came].every(hasAll)) && (await isSame(record, last, mark));
  };
  for (const [chain, own] of Map.groupBy(all, ({ chain }) => chain)) {
    if (await isHeld(own).catch(unlessUnreadable)) held.add(chain);
  }
  return held;
}

/** A marked message that is unchanged vouches for all before it. */
function byMessage(repository: Repository): Witness {
  const reader = new SegmentReader();
  return async ({ segments }, _last, { sequence, mark }) => {
    const segment = segments.find((one) => one.first <= sequence && sequence <= one.last);
    if (!segment) return false;
    let isSame = false;
    reader.read(await repository.readPiece(segment), (batch) => {
      const row = batch.rows.sequence.subarray(0, batch.count).indexOf(sequence);
      isSame ||= row >= 0 && hashMessage(batch, row, repository.hash) === mark;
    });
    return isSame;
  };
}

/** Without reading messages: chain and record share a mark, or the leader has confirmed the chain after the record. */
async function byChain(context: Context, repository: Repository, snapshot: Snapshot): Promise<Witness> {
  await clockOf(context).sleep(nextStateMs, context.signal);
  const start = Date.parse(snapshot.started) - 2 * marginMs;
  const { chains } = await repository.log.read(({ isMerged, from }) => !isMerged && from >= start, start);
  return async (record, last, { sequence }) => {
    const later = chains.get(keyOf(last))?.find(([first]) => first?.chain === last.chain) ?? [];
    const isShared = (one: MessageMark): boolean =>
      one.sequence >= sequence &&
      record.marks.some((other) => other.sequence === one.sequence && other.mark === one.mark);
    const isAfter = ({ created, seen }: Change): boolean =>
      seen !== undefined && created === record.created && seen.at > snapshot.finished && seen.through >= record.through;
    return [last, ...later].some(({ marks }) => marks.some(isShared)) || later.some(isAfter);
  };
}

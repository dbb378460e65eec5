import { storeRecord } from "../../repository/snapshots/record-index.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { StreamReader } from "../../source/stream-reader.ts";
import { SegmentStore } from "./segment-store.ts";
import type { StoreContext } from "./store-context.ts";

export type Storing = Pick<StoreContext, "repository" | "run" | "now" | "signal">;

interface FollowedState {
  readonly entry: StreamEntry;
  /** The backup that it builds on. */
  readonly base: Pick<StreamEntry, "takenAt" | "lastSequence">;
  /** The server has lost that history. The results of its last acknowledgements may be lost too, so those are left out. */
  readonly isGone: boolean;
}

/** Stores a followed state as an ordinary backup, with its messages in packs. Throws the repository's errors. */
export async function storeFollowedState(
  { repository, run, now, signal }: Storing,
  { entry, base, isGone }: FollowedState,
): Promise<StreamEntry> {
  const reader = await StreamReader.openToRestore(repository, { entry, coveredAcksOnly: isGone });
  const { followed: _followed, ...state } = reader.record;
  const isOwn = ({ isPart, first }: Segment): boolean => isPart === undefined && first <= base.lastSequence;
  const kept = state.segments.filter(isOwn);
  const store = new SegmentStore(run.messages, repository.hash, { known: [] });
  const only = state.live.above(kept.at(-1)?.last ?? 0);
  for await (const _segment of reader.read((batch) => store.messages(batch), { only, signal })) await store.room();
  // The run's clock may be behind the follower's, and what the run sees next must be later.
  const ms = Math.min(Date.parse(entry.takenAt), Date.parse(now()) - 1);
  const takenAt = new Date(Math.max(ms, Date.parse(base.takenAt) + 1)).toISOString();
  const record = { ...state, takenAt, exactThrough: undefined, segments: [...kept, ...(await store.finish())] };
  const { record: place, packs } = await storeRecord(run, record);
  // The run reads them like those of any last backup.
  for (const writer of [run.messages, run.records, ...run.pages]) await writer.finish();
  return { ...entry, takenAt, record: place, packs, messages: record.live.count };
}

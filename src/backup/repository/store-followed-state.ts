import { storeRecord } from "../../repository/snapshots/record-index.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { StreamReader } from "../../source/stream-reader.ts";
import { plainState } from "../../source/stream-state.ts";
import { SegmentStore } from "./segment-store.ts";
import type { StoreContext } from "./store-context.ts";

export type Storing = Pick<StoreContext, "repository" | "run" | "now" | "signal">;

interface FollowedState {
  readonly entry: StreamEntry;
  /** The backup that it builds on. */
  readonly base: Pick<StreamEntry, "takenAt" | "lastSequence">;
  /**
   * The stream was deleted, recreated or rolled back. The latest acknowledgements are then left out, because what the
   * consumers published in response may be lost too.
   */
  readonly isGone: boolean;
  /** They replace what the state has inherited from its base. */
  readonly fields?: Pick<StreamRecord, "before" | "keyLevel"> | undefined;
}

/**
 * Turns a followed state, which is a backup plus the log of `--follow`, into an ordinary backup. It copies the log's
 * messages into packs, so that they outlive the log. Throws the repository's errors.
 */
export async function storeFollowedState(
  { repository, run, now, signal }: Storing,
  { entry, base, isGone, fields }: FollowedState,
): Promise<StreamEntry> {
  const reader = await StreamReader.openToRestore(repository, { ...plainState(entry), coveredAcksOnly: isGone });
  const { followed: _followed, ...state } = reader.record;
  const isInBaseBackup = ({ isPart, first }: Segment): boolean => isPart === undefined && first <= base.lastSequence;
  const kept = state.segments.filter(isInBaseBackup);
  const store = new SegmentStore(run.messages, repository.hash, { known: [] });
  const only = state.live.above(kept.at(-1)?.last ?? 0);
  for await (const _segment of reader.read((batch) => store.messages(batch), { only, signal })) await store.room();
  // The new backup must sort after its base and before this run's next backup, even if the follower's clock is ahead.
  const ms = Math.min(Date.parse(entry.takenAt), Date.parse(now()) - 1);
  const takenAt = new Date(Math.max(ms, Date.parse(base.takenAt) + 1)).toISOString();
  const previous = { created: state.created, through: base.lastSequence };
  const segments = [...kept, ...(await store.finish())];
  const record = { ...state, ...fields, takenAt, previous, exactThrough: undefined, segments };
  const { record: place, packs } = await storeRecord(run, record);
  // Flush, because this run reads the new record as its last backup.
  for (const writer of [run.messages, run.records, ...run.pages]) await writer.finish();
  return { ...entry, takenAt, record: place, packs, messages: record.live.count };
}

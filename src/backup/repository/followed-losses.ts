import type { StreamInfo } from "../../jetstream/api-types.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import { withFollowed } from "../../repository/log/latest-followed.ts";
import type { Repository } from "../../repository/repository.ts";
import { isUnreadable, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { storeRecord } from "../../repository/snapshots/record-index.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { StreamReader } from "../../source/stream-reader.ts";
import { compareStates } from "../loss/compare-states.ts";
import { compareEnd } from "./continue-stream.ts";
import { findLoss } from "./find-loss.ts";
import { exactState, seeStream } from "./live-messages.ts";
import { SegmentStore } from "./segment-store.ts";
import type { StoreContext } from "./store-context.ts";

type Storing = Pick<StoreContext, "repository" | "run" | "now" | "signal">;

/**
 * The log expires, but the last backup before a loss must not. So where the server no longer has what a follower has
 * stored, that state becomes an ordinary backup, and the run judges the stream by it.
 */
export class FollowedLosses {
  readonly #followed: ReadonlyMap<string, StreamEntry>;

  private constructor(followed: ReadonlyMap<string, StreamEntry>) {
    this.#followed = followed;
  }

  /** `known`: the last backups. Throws the store's errors. */
  static async read(
    repository: Repository,
    known: ReadonlyMap<string, StreamEntry>,
    shard?: Shard,
  ): Promise<FollowedLosses> {
    return new FollowedLosses(repository.readsMessages ? await withFollowed(repository, known, shard) : new Map());
  }

  /** The backup to compare a stream with. Throws what reading the stream and writing to the repository throw. */
  async lastBackup(
    context: StoreContext,
    listed: StreamInfo,
    last: StreamEntry | undefined,
  ): Promise<StreamEntry | undefined> {
    const followed = last && this.#followed.get(keyOf(last));
    if (!last || !followed?.record.followed || context.restores.isBusy(last)) return last;
    return await orElse(last, async () => {
      const isLost = await hasLost(context, listed, await context.repository.readRecord(followed.record));
      return isLost ? await storeNewest(context, last) : last;
    });
  }

  /** The last backup of a stream that is gone. Throws the store's errors. */
  async ofVanished(context: Storing, last: StreamEntry): Promise<StreamEntry> {
    if (!this.#followed.get(keyOf(last))?.record.followed) return last;
    return await orElse(last, () => storeNewest(context, last));
  }
}

/** A damaged log must not stop a backup. `verify` reports it. */
async function orElse(last: StreamEntry, work: () => Promise<StreamEntry>): Promise<StreamEntry> {
  try {
    return await work();
  } catch (error) {
    if (isUnreadable(error)) return last;
    throw error;
  }
}

async function hasLost(context: StoreContext, { config }: StreamInfo, known: StreamRecord): Promise<boolean> {
  const { session, now } = context;
  const seen = await seeStream(session, config.name, now, context);
  const { created, state } = seen.info;
  const later = { isOther: created !== known.created, lastSeq: state.last_seq };
  if (compareStates({ lastSeq: known.state.last_seq }, later)) return true;
  if ((await unlessTooLarge(compareEnd(context, known, seen.info)))?.other !== undefined) return true;
  const exact = await exactState(session, seen, { known, now });
  return exact !== undefined && findLoss(known, exact, context) !== undefined;
}

/** Stores the last followed state after a backup, with its messages in packs. */
async function storeNewest({ repository, run, now, signal }: Storing, last: StreamEntry): Promise<StreamEntry> {
  // The follower may have gone on since the run began.
  const entry = (await withFollowed(repository, new Map([[keyOf(last), last]]), run.shard)).get(keyOf(last)) ?? last;
  if (!entry.record.followed) return last;
  const reader = await StreamReader.open(repository, { entry });
  const { followed: _followed, ...state } = reader.record;
  const isOwn = ({ isPart, first }: Segment): boolean => isPart === undefined && first <= last.lastSequence;
  const kept = state.segments.filter(isOwn);
  const store = new SegmentStore(run.messages, repository.hash, { known: [] });
  const only = state.live.above(kept.at(-1)?.last ?? 0);
  for await (const _segment of reader.read((batch) => store.messages(batch), { only, signal })) await store.room();
  // The run's clock may be behind the follower's, and what the run sees next must be later.
  const ms = Math.min(Date.parse(entry.takenAt), Date.parse(now()) - 1);
  const takenAt = new Date(Math.max(ms, Date.parse(last.takenAt) + 1)).toISOString();
  const record = { ...state, takenAt, exactThrough: undefined, segments: [...kept, ...(await store.finish())] };
  const { record: place, packs } = await storeRecord(run, record);
  // The run reads them like those of any last backup.
  for (const writer of [run.messages, run.records, ...run.pages]) await writer.finish();
  return { ...entry, takenAt, record: place, packs, messages: record.live.count };
}

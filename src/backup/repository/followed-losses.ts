import type { StreamInfo } from "../../jetstream/api-types.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import { type LatestState, latestStates, withFollowed } from "../../repository/log/latest-followed.ts";
import type { Repository } from "../../repository/repository.ts";
import { retryIfForgotten } from "../../repository/snapshots/find-snapshot.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { EarlierStream } from "../../repository/snapshots/stream-record.ts";
import { compareEnd, otherStream } from "./continue-stream.ts";
import { findLossOfMessages, type Loss } from "./find-loss.ts";
import { exactState, seeStream } from "./live-messages.ts";
import type { StoreContext } from "./store-context.ts";
import { type Storing, storeFollowedState } from "./store-followed-state.ts";

/** What the server lacks of a followed state. */
export interface FollowedLoss extends Pick<EarlierStream, "followed"> {
  /** Why the stream does not continue that state. */
  readonly diverged?: string | undefined;
  /** It continues it, and has lost messages. */
  readonly lost?: Loss | undefined;
}

/** What a stream is compared with. */
export interface JudgedBy {
  readonly entry: StreamEntry;
  readonly loss?: FollowedLoss | undefined;
}

/**
 * A run judges each stream by the last state that a follower has stored. The log expires, but the last backup before a
 * loss must not. So such a state becomes an ordinary backup, unless the key cannot read its messages.
 */
export class FollowedLosses {
  readonly #states: ReadonlyMap<string, LatestState>;

  private constructor(states: ReadonlyMap<string, LatestState>) {
    this.#states = states;
  }

  /** `known`: the last backups. Throws the store's errors. */
  static async read(
    repository: Repository,
    known: ReadonlyMap<string, StreamEntry>,
    shard?: Shard,
  ): Promise<FollowedLosses> {
    return new FollowedLosses(await latestStates(repository, known, { shard }));
  }

  /**
   * `listed`: the stream as it was listed after `read`, if it was. Throws what reading the stream and writing to the
   * repository throw.
   */
  async lastBackup(context: StoreContext, listed: StreamInfo | undefined, last: StreamEntry): Promise<JudgedBy> {
    const state = this.#states.get(keyOf(last));
    if (!state?.entry.record.followed || context.restores.isBusy(last)) return { entry: last };
    const loss = await lossOf(context, listed, state).catch(unlessUnreadable);
    if (!loss) return { entry: last, loss };
    return { entry: await newestOrLast(context, last, loss.diverged !== undefined), loss };
  }

  /** The last backup of a stream that is gone. Throws the store's errors. */
  async ofVanished(context: Storing, last: StreamEntry): Promise<StreamEntry> {
    return this.#states.get(keyOf(last))?.entry.record.followed ? await newestOrLast(context, last, true) : last;
  }
}

/** A damaged log must not stop a backup. `verify` reports it. */
const newestOrLast = async (context: Storing, last: StreamEntry, isGone: boolean): Promise<StreamEntry> =>
  (context.repository.readsMessages &&
    (await retryIfForgotten(() => storeNewest(context, last, isGone)).catch(unlessUnreadable))) ||
  last;

/** Undefined if the server still has that state, as far as its limits let it. */
async function lossOf(
  context: StoreContext,
  listed: StreamInfo | undefined,
  { entry, end }: LatestState,
): Promise<FollowedLoss | undefined> {
  const { repository, session, now } = context;
  const { chain, number } = entry.record.followed as NonNullable<StreamEntry["record"]["followed"]>;
  const followed = { chain, number };
  const known = await repository.readRecord(entry.record);
  const seen = await seeStream(session, entry.stream, now, context);
  const compared = await unlessTooLarge(compareEnd(context, known, seen.info));
  // The messages that proved a rollback to the follower may be overwritten by now.
  const isHidden = end?.wentBack && !compared?.live.has(known.marks.at(-1)?.sequence ?? 0);
  // The run may store what it has listed, and the stream may have grown again since. A new leader may just be behind.
  const wasBehind = listed?.config.num_replicas === 1 ? otherStream(known, listed) : undefined;
  const diverged = compared?.other ?? wasBehind ?? (isHidden ? end.reason : undefined);
  if (diverged !== undefined) return { followed, diverged };
  const exact = await exactState(session, seen, { known, now });
  const lost = exact && (await findLossOfMessages(context, known, exact));
  return lost || seen.info.created !== known.created ? { followed, lost } : undefined;
}

/** Stores the last followed state after a backup. */
async function storeNewest(context: Storing, last: StreamEntry, isGone: boolean): Promise<StreamEntry> {
  const { repository, run } = context;
  // The follower may have gone on since the run began.
  const entry = (await withFollowed(repository, new Map([[keyOf(last), last]]), run.shard)).get(keyOf(last)) ?? last;
  if (!entry.record.followed) return last;
  return await storeFollowedState(context, { entry, base: last, isGone });
}

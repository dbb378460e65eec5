import type { StreamInfo } from "../../jetstream/api-types.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import { type LatestState, latestStates, withFollowed } from "../../repository/log/latest-followed.ts";
import type { Repository } from "../../repository/repository.ts";
import { retryIfForgotten } from "../../repository/snapshots/find-snapshot.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { EarlierStream } from "../../repository/snapshots/stream-record.ts";
import { exactState, seeStream } from "../reader/live-messages.ts";
import type { CountContext } from "./classify-keys.ts";
import { compareEnd, otherStream } from "./continue-stream.ts";
import { findLossOfMessages, type Loss } from "./find-loss.ts";
import { checkFollowedKeys, type FollowedKeys } from "./followed-keys.ts";
import type { StoreContext } from "./store-context.ts";
import { type Storing, storeFollowedState } from "./store-followed-state.ts";

/** What the server lacks of a followed state. */
export interface FollowedLoss extends Pick<EarlierStream, "followed"> {
  /** Why the stream does not continue that state. */
  readonly diverged?: string | undefined;
  /** Set if the stream continues that state, but has lost messages. */
  readonly lost?: Loss | undefined;
}

type Preserving = Storing & CountContext;

/** The last backup before a loss. */
export interface PreservedState {
  readonly entry: StreamEntry;
  /** A mass deletion of keys that preceded the loss, and that no backup has reported. */
  readonly keyLoss?: FollowedKeys["loss"];
}

/** What a stream is compared with. */
export interface Baseline extends PreservedState {
  readonly loss?: FollowedLoss | undefined;
  /** The last followed state after `entry`, if the server has lost nothing of it. */
  readonly followed?: StreamEntry | undefined;
}

/**
 * Detects the loss of messages that only a continuous backup (`--follow`) has stored. The follower writes to a log,
 * and a followed state is a stream's last backup plus that log.
 *
 * The log expires, but the last state before a loss must not. So that state is stored as an ordinary backup, unless
 * the key is write-only.
 */
export class FollowedLosses {
  readonly #states: ReadonlyMap<string, LatestState>;

  private constructor(states: ReadonlyMap<string, LatestState>) {
    this.#states = states;
  }

  /** Throws the store's errors. */
  static async read(
    repository: Repository,
    lastEntries: ReadonlyMap<string, StreamEntry>,
    shard?: Shard,
  ): Promise<FollowedLosses> {
    return new FollowedLosses(await latestStates(repository, lastEntries, { shard }));
  }

  /**
   * Returns the baseline for a stream's backup: `last`, or the followed state if the server has lost part of that.
   * Returns undefined if a running restore postpones the backup. `listed` must be newer than the call of `read`. Throws
   * what reading the stream and writing to the repository throw.
   */
  async lastBackup(
    context: StoreContext,
    listed: StreamInfo | undefined,
    last: StreamEntry,
  ): Promise<Baseline | undefined> {
    const state = this.#states.get(keyOf(last));
    if (!state?.entry.record.followed) return { entry: last };
    const loss = await findFollowedLoss(context, listed, state).catch(unlessUnreadable);
    if (!loss) return { entry: last, followed: state.entry };
    // The restore may explain the loss. A backup now would supersede the followed state, and hide the loss if it does not.
    if (context.restores.postpones(last)) return undefined;
    return { ...(await preserveFollowedState(context, last, { isGone: loss.diverged !== undefined })), loss };
  }

  /** The last backup of a stream that is gone. Throws the store's errors. */
  async lastBackupOfVanished(context: Preserving, last: StreamEntry): Promise<PreservedState> {
    return this.#states.get(keyOf(last))?.entry.record.followed
      ? await preserveFollowedState(context, last, { isGone: true })
      : { entry: last };
  }
}

/**
 * Stores the followed state as an ordinary backup. `isGone`: the stream was deleted, recreated or rolled back. Falls
 * back to `last` if the key is write-only or the log is damaged, which must not stop a backup.
 */
async function preserveFollowedState(
  context: Preserving,
  last: StreamEntry,
  { isGone }: { readonly isGone: boolean },
): Promise<PreservedState> {
  if (!context.repository.readsMessages) return { entry: last };
  const stored = await retryIfForgotten(() => storeNewest(context, last, isGone)).catch(unlessUnreadable);
  return stored ?? { entry: last };
}

/** Undefined if the server still has that state, as far as its limits let it. */
async function findFollowedLoss(
  context: StoreContext,
  listed: StreamInfo | undefined,
  { entry, end }: LatestState,
): Promise<FollowedLoss | undefined> {
  const { repository, session, now } = context;
  const { chain, number } = entry.record.followed as NonNullable<StreamEntry["record"]["followed"]>;
  const followed = { chain, number };
  const followedRecord = await repository.readRecord(entry.record);
  const current = await seeStream(session, entry.stream, now, context);
  const compared = await unlessTooLarge(compareEnd(context, followedRecord, current.info));

  // Trust a rollback that the follower has logged, unless the stream still has the last followed message. The messages
  // that proved the rollback may be overwritten by now.
  const hasLastMarkedMessage = compared?.live.has(followedRecord.marks.at(-1)?.sequence ?? 0);
  const rollbackInLog = end?.wentBack && !hasLastMarkedMessage ? end.reason : undefined;
  // The earlier listing can show a rollback that new messages have hidden since. That counts only with one replica,
  // because otherwise a new leader may just have lagged.
  const rollbackInList = listed?.config.num_replicas === 1 ? otherStream(followedRecord, listed) : undefined;
  const diverged = compared?.other ?? rollbackInList ?? rollbackInLog;
  if (diverged !== undefined) return { followed, diverged };
  const exact = await exactState(session, current, { known: followedRecord, now });
  const lost = exact && (await findLossOfMessages(context, followedRecord, exact));
  const wasRecreated = current.info.created !== followedRecord.created;
  return lost || wasRecreated ? { followed, lost } : undefined;
}

/** Stores the last followed state after a backup. */
async function storeNewest(context: Preserving, last: StreamEntry, isGone: boolean): Promise<PreservedState> {
  const { repository, run } = context;
  // The follower may have gone on since the run began.
  const entry = (await withFollowed(repository, new Map([[keyOf(last), last]]), run.shard)).get(keyOf(last)) ?? last;
  if (!entry.record.followed) return { entry: last };
  const { fields, loss: keyLoss } = (await checkFollowedKeys(context, last, entry).catch(unlessUnreadable)) ?? {};
  const stored = await storeFollowedState(context, { entry, base: last, isGone, fields });
  if (!keyLoss) return { entry: stored };
  return { entry: { ...stored, beforeLosses: [keyLoss.backupAt, ...(stored.beforeLosses ?? [])] }, keyLoss };
}

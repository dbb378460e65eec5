import { asRelightError, type RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import { mergeLog } from "../../repository/log/merge-log.ts";
import type { Repository } from "../../repository/repository.ts";
import { systemClock } from "../../system/clock.ts";
import { isSelected } from "../repository/account-streams.ts";
import {
  backupToRepository,
  type RepositoryBackup,
  type RepositoryBackupOptions,
} from "../repository/backup-to-repository.ts";
import { type FailedAccount, nameAccounts } from "../repository/named-accounts.ts";
import { type FollowEvent, Follower, type FollowerOptions } from "./follower.ts";

export interface Connected {
  readonly sessions: readonly Session[];
  readonly unreachable: readonly FailedAccount[];
}

export interface FollowOptions
  extends Pick<
    RepositoryBackupOptions,
    "tool" | "streams" | "exclude" | "shard" | "expectPurges" | "allowEmpty" | "compareWithinMs"
  > {
  /** Called before each snapshot. It returns the same sessions while they are open. */
  readonly connect: () => Promise<Connected>;
  readonly snapshotEveryMs: number;
  /** Ends the following. */
  readonly signal: AbortSignal;
  readonly onEvent: (event: FollowEvent) => void;
  readonly onConfirmed?: FollowerOptions["onConfirmed"];
  readonly onSnapshot: (backup: RepositoryBackup) => void;
}

export interface Followed {
  readonly last: RepositoryBackup;
  /** False if the store did not take the last changes. */
  readonly isStored: boolean;
}

const lookMs = 500;

/** After a failure, or while a stream cannot be backed up, the pause between snapshots grows up to this. */
const longestPauseMs = 16_000;

/**
 * Makes a snapshot, and then follows its streams until the signal is aborted. Further snapshots come regularly, and at
 * once for a stream that is new or has lost data. Throws what the first backup throws, and WRONG_KEY after
 * a rotation of keys. Other failures are events.
 */
export async function followStreams(repository: Repository, options: FollowOptions): Promise<Followed> {
  const failed = new AbortController();
  const signal = AbortSignal.any([options.signal, failed.signal]);
  const { connect, snapshotEveryMs, onEvent, onSnapshot } = options;
  const follower = new Follower(repository, { ...options, isWanted: (one) => isSelected(one, options) });
  let sessions: readonly Session[] = [];
  let last: RepositoryBackup;
  const snapshot = async (also: Partial<RepositoryBackupOptions>): Promise<RepositoryBackup> => {
    const began = performance.now();
    await repository.checkPlace();
    const connected = await connect();
    sessions = connected.sessions;
    const named = await nameAccounts(sessions);
    await follower.prepare(named);
    const backup = await backupToRepository(repository, sessions, {
      ...options,
      giveWay: follower.giveWay,
      unreachable: connected.unreachable,
      ...also,
    });
    last = backup;
    onSnapshot(backup);
    await follower.learn(backup, named, began);
    return backup;
  };
  /** Runs `work` whenever something is `due`. What stays due is tried again after ever longer pauses. */
  const repeat = async (what: string, due: () => readonly string[], work: () => Promise<unknown>): Promise<void> => {
    let failure: RelightError | undefined;
    let retry = { tried: new Set<string>(), pauseMs: 0, at: 0 };
    for (; !signal.aborted; await systemClock.sleep(lookMs, signal)) {
      const reasons = due();
      if (reasons.length === 0) retry.tried.clear();
      const isRetry = reasons.every((one) => retry.tried.has(one));
      if (reasons.length === 0 || (isRetry && performance.now() < retry.at)) continue;
      const error = await work().then(() => undefined, asRelightError);
      if (error?.code === "WRONG_KEY") failed.abort(error);
      if (error && !failure && !signal.aborted) onEvent({ kind: "trouble", what, error });
      if (failure && !error) onEvent({ kind: "recovered", what });
      failure = error;
      const pauseMs = isRetry ? Math.min(2 * retry.pauseMs, longestPauseMs) : 1_000;
      retry = { tried: new Set(reasons), pauseMs, at: performance.now() + pauseMs };
    }
  };
  const first = await snapshot({ refuseUnknown: true });
  last = first;
  let dueAt = performance.now() + snapshotEveryMs;
  const regular = repeat(
    "the snapshot",
    () => (performance.now() >= dueAt || sessions.some(({ api }) => api.connection.isClosed()) ? [String(dueAt)] : []),
    async () => {
      const began = performance.now();
      const backup = await snapshot({ allowEmpty: true });
      dueAt = Math.max(began + snapshotEveryMs, performance.now() + snapshotEveryMs / 2);
      await mergeLog(repository, backup.snapshot, { signal });
    },
  );
  // These do not wait for a regular snapshot, which may take long.
  const urgent = repeat(
    "the snapshot of changed streams",
    () => follower.waiting.map(({ key }) => key),
    // Any run notices the streams that are gone.
    () => snapshot({ allowEmpty: true, streams: follower.waiting.flatMap(({ key, isGone }) => (isGone ? [] : key)) }),
  );
  const [isStored] = await Promise.all([follower.run(signal), regular, urgent]);
  failed.signal.throwIfAborted();
  return { last, isStored };
}

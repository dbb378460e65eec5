import { asRelightError, type RelightError } from "../../errors.ts";
import type { KeptSessions } from "../../jetstream/accounts/kept-sessions.ts";
import type { Session } from "../../jetstream/session.ts";
import { mergeLog } from "../../repository/log/merge-log.ts";
import type { Repository } from "../../repository/repository.ts";
import { clockOf, type EndlessContext } from "../../system/context.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { isSelected } from "../repository/account-streams.ts";
import { withKeys } from "../repository/accounts-of-run.ts";
import {
  backupToRepository,
  type RepositoryBackup,
  type RepositoryBackupOptions,
} from "../repository/backup-to-repository.ts";
import { type FailedAccount, nameAccounts } from "../repository/named-accounts.ts";
import type { SiteSource } from "../repository/site-accounts.ts";
import { Follower, type FollowerOptions } from "./follower.ts";
import { SiteWatch } from "./site-watch.ts";

export interface Connected {
  readonly sessions: readonly Session[];
  readonly unreachable: readonly FailedAccount[];
}

/** All accounts of a site, whose sessions stay open. */
export type ConnectedSite = SiteSource & Pick<KeptSessions, "sessions">;

export interface FollowOptions
  extends Pick<
      RepositoryBackupOptions,
      "tool" | "streams" | "exclude" | "shard" | "expectPurges" | "allowEmpty" | "compareWithinMs"
    >,
    Pick<FollowerOptions, "onEvent" | "onConfirmed">,
    EndlessContext {
  /** Called before each snapshot. It returns the same sessions while they are open. */
  readonly connect: () => Promise<Connected | ConnectedSite>;
  readonly snapshotEveryMs: number;
  readonly onSnapshot: (backup: RepositoryBackup) => void;
}

const lookMs = 500;
/** How long a snapshot may take to end. One that waits for the store is left behind, as if it were killed. */
const cleanUpMs = 5_000;

/** After a failure, or while a stream cannot be backed up, the pause between snapshots grows up to this. */
const longestPauseMs = 16_000;

/**
 * Makes a snapshot, and then follows its streams until the signal is aborted. Further snapshots come regularly, and at
 * once for a stream that is new or has lost data. Returns the last one, within seconds of the signal. Throws what the
 * first backup throws, WRONG_KEY after a rotation of keys, and STORE_FAILED if the last changes are not stored. Other
 * failures are events.
 */
export async function followStreams(repository: Repository, options: FollowOptions): Promise<RepositoryBackup> {
  const failed = new AbortController();
  const signal = AbortSignal.any([options.signal, failed.signal]);
  const { connect, snapshotEveryMs, onEvent, onSnapshot } = options;
  const clock = clockOf(options);
  let selection = options;
  const isWanted: FollowerOptions["isWanted"] = (one) => isSelected(one, selection);
  // The follower keeps this list, and the first snapshot tells the keys of the accounts in it.
  const expectPurges = [...(options.expectPurges ?? [])];
  const follower = new Follower(repository, { ...options, expectPurges, isWanted });
  const watch = new SiteWatch();
  let site: ConnectedSite | undefined;
  let followed: ReadonlySet<string> = new Set();
  let sessions: readonly Session[] = [];
  let last: RepositoryBackup;
  const snapshot = async (also: Partial<RepositoryBackupOptions>): Promise<RepositoryBackup> => {
    const began = clock.monotonic();
    await repository.checkPlace();
    const connected = await connect();
    site = "survey" in connected ? connected : undefined;
    const unreachable = "survey" in connected ? undefined : connected.unreachable;
    await follower.prepare(await nameAccounts(connected.sessions));
    const backup = await backupToRepository(repository, site ?? connected.sessions, {
      ...options,
      giveWay: follower.giveWay,
      unreachable,
      ...also,
    });
    sessions = connected.sessions;
    selection = withKeys(options, backup.names);
    expectPurges.splice(0, expectPurges.length, ...(selection.expectPurges ?? []));
    last = backup;
    onSnapshot(backup);
    const named = await nameAccounts(sessions);
    await follower.learn(backup, named, began);
    followed = new Set(named.map(({ account }) => account));
    const failedAccounts = new Set(backup.failedAccounts.map(({ account }) => account));
    watch.tried([...backup.results, ...backup.present.filter(({ account }) => failedAccounts.has(account))]);
    return backup;
  };
  /** Runs `work` whenever something is `due`. What stays due is tried again after ever longer pauses. */
  const repeat = async (what: string, due: () => readonly string[], work: () => Promise<unknown>): Promise<void> => {
    let failure: RelightError | undefined;
    let retry = { tried: new Set<string>(), pauseMs: 0, at: 0 };
    for (; !signal.aborted; await clock.sleep(lookMs, signal)) {
      const reasons = due();
      if (reasons.length === 0) retry.tried.clear();
      const isRetry = reasons.every((one) => retry.tried.has(one));
      if (reasons.length === 0 || (isRetry && clock.monotonic() < retry.at)) continue;
      const error = await work().then(() => undefined, asRelightError);
      if (error?.code === "WRONG_KEY") failed.abort(error);
      if (error && !failure && !signal.aborted) onEvent?.({ kind: "trouble", what, error });
      if (failure && !error) onEvent?.({ kind: "recovered", what });
      failure = error;
      const pauseMs = isRetry ? Math.min(2 * retry.pauseMs, longestPauseMs) : 1_000;
      retry = { tried: new Set(reasons), pauseMs, at: clock.monotonic() + pauseMs };
    }
  };
  const first = snapshot({ refuseUnknown: true });
  const stopped = new Promise((resolve) => (signal.aborted ? resolve(0) : signal.addEventListener("abort", resolve)));
  await Promise.race([first, stopped]);
  if (!(await endsWithin(first, cleanUpMs, options))) signal.throwIfAborted();
  last = await first;
  let dueAt = clock.monotonic() + snapshotEveryMs;
  const regular = repeat(
    "the snapshot",
    () => (clock.monotonic() >= dueAt || sessions.some(({ api }) => api.connection.isClosed()) ? [String(dueAt)] : []),
    async () => {
      const began = clock.monotonic();
      const backup = await snapshot({ allowEmpty: true });
      dueAt = Math.max(began + snapshotEveryMs, clock.monotonic() + snapshotEveryMs / 2);
      await mergeLog(repository, backup.snapshot, { signal, clock });
    },
  );
  // These do not wait for a regular snapshot, which may take long.
  const waiting = (): Follower["waiting"] => [
    ...follower.waiting,
    ...watch.waiting(isWanted).map((key) => ({ key, isGone: false })),
  ];
  const urgent = repeat(
    "the snapshot of changed streams",
    () => waiting().map(({ key }) => key),
    // Any run notices the streams that are gone.
    () => snapshot({ allowEmpty: true, streams: waiting().flatMap(({ key, isGone }) => (isGone ? [] : key)) }),
  );
  const snapshots = Promise.all([regular, urgent, site && watch.run({ signal, clock }, site, () => followed)]);
  const [unstored] = await Promise.all([
    follower.run(signal),
    Promise.race([snapshots, stopped]).then(() => endsWithin(snapshots, cleanUpMs, options)),
  ]);
  failed.signal.throwIfAborted();
  if (unstored) throw unstored;
  return last;
}

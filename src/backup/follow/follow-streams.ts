import { asRelightError, isRelightError, RelightError } from "../../errors.ts";
import type { KeptSessions } from "../../jetstream/accounts/kept-sessions.ts";
import type { Session } from "../../jetstream/session.ts";
import { mergeLog } from "../../repository/log/merge-log.ts";
import type { Repository } from "../../repository/repository.ts";
import { wasPresent } from "../../repository/snapshots/snapshot.ts";
import { type Context, clockOf, type EndlessContext } from "../../system/context.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { streamSelector } from "../repository/account-streams.ts";
import { resolvePatternAccounts } from "../repository/accounts-of-run.ts";
import {
  backupToRepository,
  type RepositoryBackup,
  type RepositoryBackupOptions,
} from "../repository/backup-to-repository.ts";
import { type FailedAccount, nameAccounts } from "../repository/named-accounts.ts";
import type { SiteSource } from "../repository/site-accounts.ts";
import { stayWithSite } from "../site/stay-with-site.ts";
import { serverIdsOf } from "./confirmed-servers.ts";
import { Follower } from "./follower.ts";
import { FollowerAudit } from "./follower-audit.ts";
import type { FollowerOptions } from "./follower-options.ts";
import { leftForLater } from "./large-streams.ts";
import { passSiteToFollower, watchSite } from "./site-watch.ts";
import { laneBytes } from "./waiting-snapshots.ts";

export interface Connected {
  readonly sessions: readonly Session[];
  readonly unreachable: readonly FailedAccount[];
}

/** All accounts of a site, whose sessions stay open. */
export type ConnectedSite = SiteSource & Pick<KeptSessions, "sessions" | "reopen">;

export interface FollowOptions
  extends Pick<
      RepositoryBackupOptions,
      | "tool"
      | "streams"
      | "exclude"
      | "shard"
      | "expectPurges"
      | "expectDeletions"
      | "allowEmpty"
      | "compareWithinMs"
      | "parallel"
      | "onKept"
    >,
    Pick<FollowerOptions, "onEvent" | "onConfirmed">,
    EndlessContext {
  /** Called before each snapshot. It returns the same sessions while they are open. */
  readonly connect: () => Promise<Connected | ConnectedSite>;
  /** What a person calls the servers. */
  readonly siteName?: string | undefined;
  /** Ends the following at once, which then throws its reason. */
  readonly failure?: AbortSignal | undefined;
  readonly snapshotEveryMs: number;
  /** Subscribe to the servers' audit events, to detect purges. Default: in accounts without leaf node connections. */
  readonly auditEvents?: boolean | undefined;
  readonly onSnapshot: (backup: RepositoryBackup) => void;
}

const lookMs = 500;
/** How long a snapshot may take to end. One that waits for the store is left behind, as if it were killed. */
const cleanUpMs = 5_000;
/** After a failure, the pause between snapshots grows up to this. */
const longestPauseMs = 16_000;

/**
 * Makes a snapshot, and then follows its streams until the signal is aborted. Further snapshots come regularly, and at
 * once for a stream that is new or has lost data. Returns the last one, within seconds of the signal. Throws what the
 * first backup throws, WRONG_KEY if its key is removed, and SITE_CHANGED. Throws STORE_FAILED or NOT_FOLLOWED unless all
 * that happened before the signal is stored. Other failures are events.
 */
export async function followStreams(repository: Repository, options: FollowOptions): Promise<RepositoryBackup> {
  const failed = new AbortController();
  options.failure?.addEventListener("abort", () => failed.abort(options.failure?.reason));
  const signal = AbortSignal.any([options.signal, failed.signal]);
  const { connect, snapshotEveryMs, onSnapshot, shard } = options;
  const clock = clockOf(options);
  let selection = options;
  let selects = streamSelector(selection, []);
  // The follower keeps this list, and the first snapshot tells the keys of the accounts in it.
  const expectPurges = [...(options.expectPurges ?? [])];
  const onEvent: NonNullable<FollowerOptions["onEvent"]> = (event) => {
    // No retry brings a removed key back, or the old servers.
    if (event.kind === "trouble" && isRelightError(event.error, "WRONG_KEY", "SITE_CHANGED", "SITE_MISMATCH"))
      failed.abort(event.error);
    else options.onEvent?.(event);
  };
  let site: ConnectedSite | undefined;
  let sessions: readonly Session[] = [];
  let last: RepositoryBackup | undefined;
  const hasLostServers = (): boolean => sessions.some(({ api }) => api.connection.isClosed());
  const prepare = async (context: Context): Promise<Connected | ConnectedSite> => {
    await repository.checkPlace();
    const connected = await connect();
    site = "survey" in connected ? connected : undefined;
    const serverIds = serverIdsOf(connected.sessions);
    await stayWithSite(context, repository, site ?? connected.sessions, { name: options.siteName });
    const named = await nameAccounts(connected.sessions);
    await audit?.prepare(named);
    await follower.prepare(named, serverIds);
    if (!("survey" in connected)) follower.expectAccounts(connected.unreachable);
    return connected;
  };
  const snapshot = async (also: Partial<RepositoryBackupOptions>, later?: () => Promise<readonly string[]>) => {
    const began = clock.monotonic();
    const usual = { ...options, ...also };
    const connected = await prepare(usual);
    const source = "survey" in connected ? connected : connected.sessions;
    const backup = await backupToRepository(repository, source, {
      ...usual,
      confirmSite: () => stayWithSite(usual, repository, source, { name: options.siteName }),
      exclude: [...(options.exclude ?? []), ...((await later?.()) ?? [])],
      unreachable: "survey" in connected ? undefined : connected.unreachable,
    });
    sessions = connected.sessions;
    selection = resolvePatternAccounts(options, backup.names);
    selects = streamSelector(selection, backup.snapshot.streams.filter(wasPresent));
    expectPurges.splice(0, expectPurges.length, ...(selection.expectPurges ?? []));
    last = backup;
    onSnapshot(backup);
    const named = await nameAccounts(sessions.filter(({ api }) => !api.connection.isClosed()));
    audit?.learn(backup, named, began);
    await follower.learn(backup, named, began);
    return backup;
  };
  const audit =
    options.auditEvents === false
      ? undefined
      : new FollowerAudit(repository, {
          clock,
          isForced: options.auditEvents === true,
          selection: () => selection,
          isCovered: (stream) => selects(stream),
          onResumed: (text) => onEvent({ kind: "recovered", what: "purge detection", text }),
          onWarning: (error) => onEvent({ kind: "warning", error }),
        });
  const follower: Follower = new Follower(repository, {
    ...options,
    expectPurges,
    onEvent,
    isWanted: (stream) => selects(stream),
    audit: audit?.listener,
    notes: { identity: [options.streams, options.exclude, shard], showsLife: true },
    snapshot: (streams, beside) => snapshot({ ...beside, allowEmpty: true, streams }),
    confirmSite: (session) =>
      stayWithSite({ signal: failed.signal, clock }, repository, session, { name: options.siteName }),
    lookAtEnd: async (ending) => {
      const context = { signal: ending, clock };
      const reconnect = async (): Promise<void> => {
        await site?.reopen(ending);
        await prepare(context);
      };
      // The streams of those accounts are then named with this failure.
      if (hasLostServers()) await follower.beside(undefined, reconnect).catch(() => {});
      if (site) await passSiteToFollower(site, follower, ending);
    },
  });
  const regular = async (): Promise<void> => {
    let dueAt = clock.monotonic() + snapshotEveryMs;
    let retry = { pauseMs: 0, at: 0 };
    const large = async (): Promise<readonly string[]> =>
      follower.waiting.filter(({ bytes }) => bytes > laneBytes.small).map(({ key }) => key);
    const work = async (): Promise<void> => {
      const began = clock.monotonic();
      const also = { allowEmpty: true, signal };
      const backup = await follower.beside(undefined, (beside) => snapshot({ ...beside, ...also }, large));
      dueAt = Math.max(began + snapshotEveryMs, clock.monotonic() + snapshotEveryMs / 2);
      await mergeLog(repository, backup.snapshot, { signal, clock });
    };
    for (let failure: RelightError | undefined; !signal.aborted; await clock.sleep(lookMs, signal)) {
      const isDue = clock.monotonic() >= dueAt || hasLostServers();
      if (!isDue || clock.monotonic() < retry.at) continue;
      const error = await work().then(() => undefined, asRelightError);
      const what = "taking a snapshot";
      if (error && error.code !== failure?.code && !signal.aborted) onEvent({ kind: "trouble", what, error });
      if (failure && !error) onEvent({ kind: "recovered", what });
      failure = error;
      const pauseMs = error || hasLostServers() ? Math.min(Math.max(1_000, 2 * retry.pauseMs), longestPauseMs) : 0;
      retry = { pauseMs, at: clock.monotonic() + pauseMs };
    }
  };
  const stopped = new Promise((resolve) => (signal.aborted ? resolve(0) : signal.addEventListener("abort", resolve)));
  // It runs from the start, so that it notices a first snapshot that hangs.
  const following = follower.run(signal, () => !failed.signal.aborted);
  const later = (): Promise<readonly string[]> => leftForLater(repository, follower.unvisited, shard);
  const snapshots = follower
    .beside(undefined, (beside) => snapshot({ ...beside, refuseUnknown: true }, later))
    .then(() => Promise.all([regular(), site && watchSite({ signal, clock }, site, follower)]))
    .catch((error: unknown) => {
      // A cancellation closes connections, so it has many faces.
      if (!signal.aborted) failed.abort(error);
    });
  const cleanedUp = stopped.then(() => endsWithin(snapshots, cleanUpMs, options));
  const [unstored] = await Promise.all([following, audit?.listener.run(signal), cleanedUp]);
  failed.signal.throwIfAborted();
  if (!last) throw new RelightError("CANCELLED", unstored ? `cancelled: ${unstored.message}` : "cancelled");
  if (unstored) throw unstored;
  return last;
}

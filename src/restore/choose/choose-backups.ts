import { isBucketName } from "../../archive/read/bucket-content.ts";
import { ignoring, RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import type { Session } from "../../jetstream/session.ts";
import { newestEntries } from "../../repository/log/latest-followed.ts";
import type { ConsumerAccident } from "../../repository/losses/consumer-accident.ts";
import { readLossStatus } from "../../repository/losses/read-loss-status.ts";
import { readPriorities } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { readAccountNames } from "../../repository/sites/site-records.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { type StreamEntry, wasMissing } from "../../repository/snapshots/snapshot.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { Moment, StreamState } from "../../source/choose-state.ts";
import { Exclusion } from "../../source/exclude-streams.ts";
import { type BackupCommand, listCommand } from "../../source/expired-streams.ts";
import { findLatestTime } from "../../source/latest-time.ts";
import type { RemovedAgain } from "../../source/merge/within-limits.ts";
import type { LostMessages } from "../../source/parts-reader.ts";
import { damageHint, repositorySources } from "../../source/repository-source.ts";
import { matchStreams, selectStreams } from "../../source/select-streams.ts";
import type { RunOptions } from "../job/run-options.ts";
import type { Choices } from "../plan/choices.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import { settleSubjects } from "../plan/settle-subjects.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import {
  type Accident,
  type FoundAccident,
  inTimeOrder,
  isLaterLimit,
  markAfterLoss,
  toldAccident,
  withBaseline,
} from "./accident.ts";
import { chooseConsumer } from "./choose-consumer.ts";
import { chooseMissed } from "./choose-missed.ts";
import { chooseRevision } from "./choose-revision.ts";
import { combineIncident } from "./combine-accidents.ts";
import { isAccountEmptied } from "./emptied-account.ts";
import { Accidents, withLosses } from "./find-accidents.ts";
import { refuseForeignStreams } from "./foreign-streams.ts";
import { isBackupDamaged } from "./is-backup-damaged.ts";
import { warnOfMixedRuns } from "./mixed-runs.ts";
import type { UnprovenRemoval } from "./queue-purges.ts";
import { type RecoveredLoss, recoveryStates } from "./recovery-states.ts";

// A state is a backup of one stream as of a point in time. An accident is a loss that an undo can revert, such as a
// purge or a deletion.

/** What to restore from a repository into one account. */
export interface BackupRequest extends Omit<Moment, "withSafety" | "withAllAcks"> {
  /** `restore` creates or replaces streams. `undo` is a merge that reverts the latest loss of one stream. */
  readonly purpose: "restore" | "merge" | "undo";
  /** Names such as "ORDERS" or "APP/ORDERS", or patterns. Empty: all streams. */
  readonly streams: readonly string[];
  /** Names or patterns of the streams to leave out. */
  readonly exclude?: readonly string[] | undefined;
  /** Disambiguates stream names that exist in several accounts. {@link chooseBackups} defaults to the session's. */
  readonly account?: string | undefined;
  /** Those of the session. After a rename, they show under which name the account was backed up. */
  readonly logins?: Session["logins"];
  /** For the undo of a bucket: patterns of the keys or objects to revert. */
  readonly keys?: readonly string[] | undefined;
  /** With one key and without `at`: the revision to revert to, as `parseMessageId` reads it. */
  readonly revision?: string | undefined;
  /** Limits an undo to this consumer. `at` is then the time of the position to return to. */
  readonly consumer?: string | undefined;
  /** With `consumer`: restore the messages that it has missed, instead of its position. */
  readonly missed?: boolean | undefined;
  /** Set in the merge of one stream by a cluster recovery. */
  readonly recovered?: RecoveredLoss | undefined;
}

/** The selection that follows from the repository alone, without asking a server. */
export interface SelectedBackups {
  /** The state of each stream at the requested point in time. */
  readonly states: readonly StreamState[];
  /** Streams that "all streams" leaves out, because the account no longer had them. */
  readonly gone?: readonly StreamEntry[] | undefined;
  /** Streams that "all streams" or a pattern leaves out, because their backups have expired. */
  readonly expired?: readonly StreamName[] | undefined;
  /** Streams that `exclude` leaves out. They are in none of the other lists. */
  readonly excluded?: readonly StreamName[] | undefined;
  /** The time that "latest" stands for. */
  readonly latestAt?: Date | undefined;
}

/** The backups to restore for a request, as plain data. */
export interface ChosenBackups {
  readonly request: BackupRequest;
  readonly selected: SelectedBackups;
  /** The states to read. A merge may have several of one stream, oldest first. */
  readonly states: readonly StreamState[];
  /** The losses that an undo has found, newest first. It reverts only the first. */
  readonly accidents: readonly Accident[];
  /** Set if an undo has found no accident in a queue, and cannot rule out a purge. */
  readonly unproven?: UnprovenRemoval | undefined;
  readonly consumerAccident?: ConsumerAccident | undefined;
  /** The streams that would be created although they may only have failed to load, which overwrites their files. */
  readonly maybeNotLoaded: readonly string[];
  /**
   * Restore options that follow from the selection. `endsLoss`: record the loss as resolved even if no message is
   * restored. `evenIfConsumed`: restore queue messages that consumers may already have processed.
   */
  readonly choices: Pick<
    Choices,
    "consumer" | "bucket" | "endsLoss" | "evenIfConsumed" | "limits" | "removals" | "missed" | "append"
  >;
}

/**
 * Chooses the backups for a restore, a merge or an undo, without changing anything.
 *
 * `preselected`: an earlier selection, or a shard's part of it. Throws ACCOUNT_MISMATCH, and what {@link selectBackups}
 * and the API throw.
 */
export async function chooseBackups(
  repository: Repository,
  session: Session,
  request: BackupRequest,
  preselected?: SelectedBackups,
): Promise<ChosenBackups> {
  const selected = preselected ?? (await selectForSession(repository, session, request));
  const { states } = selected;
  const base: ChosenBackups = { request, selected, states, accidents: [], maybeNotLoaded: [], choices: {} };
  if (request.purpose === "restore") return base;
  if (request.purpose === "undo") {
    const chosen = await chooseForUndo(repository, session, base);
    const doubtful = chosen.accidents.filter(({ mayHaveFailedToLoad }) => mayHaveFailedToLoad);
    return { ...chosen, maybeNotLoaded: doubtful.map(({ stream }) => stream) };
  }
  if (request.recovered)
    return { ...base, states: await recoveryStates(repository, states[0] as StreamState, request.recovered) };
  const toMerge = isLatestMerge(request)
    ? await withLosses(repository, session, states, { inspectsBuckets: true })
    : await withInterruptedMerge(repository, session, states);
  // This is only a warning, so a failed check must not block the recovery.
  const maybeNotLoaded = (await findMaybeNotLoaded(repository, session, base).catch(ignoring())) ?? [];
  return { ...base, states: toMerge, maybeNotLoaded };
}

async function selectForSession(repository: Repository, session: Session, request: BackupRequest) {
  const account = request.account ?? (await accountName(session.api));
  const connectedRequest = { ...request, account, logins: session.logins };
  const selected = await selectBackups(repository, connectedRequest);
  await refuseForeignStreams(repository, selected.states, connectedRequest);
  return selected;
}

/**
 * The states that a site-wide merge reads. It sends no request to a server. `isLatest`: no snapshot or time was
 * specified. Throws the repository's read errors.
 */
export const statesToMerge = (
  repository: Repository,
  session: Pick<Session, "api">,
  states: readonly StreamState[],
  isLatest: boolean,
): Promise<readonly StreamState[]> =>
  isLatest
    ? withLosses(repository, session, states, { isOffline: true })
    : withInterruptedMerge(repository, session as Session, states);

/**
 * The first half of {@link chooseBackups}, which asks no server. Throws SNAPSHOT_NOT_FOUND, STREAM_NOT_FOUND, NO_STREAMS,
 * BACKUP_EXPIRED, USAGE if the names are ambiguous, what `Exclusion` throws, and the repository's read errors.
 */
export async function selectBackups(repository: Repository, request: BackupRequest): Promise<SelectedBackups> {
  const selected = await applyExclusion(repository, request, await selectRequested(repository, request));
  const mode = { isMerge: request.purpose === "merge" };
  return { ...selected, states: await warnOfMixedRuns(repository, selected.states, mode) };
}

/** It runs last, so that no other account's stream and no deleted predecessor takes the place of an excluded stream. */
async function applyExclusion(
  repository: Repository,
  { purpose, snapshot, at, exclude = [] }: BackupRequest,
  selection: SelectedBackups,
): Promise<SelectedBackups> {
  if (exclude.length === 0) return selection;
  const { states, gone = [], expired = [], latestAt } = selection;
  const selected = states.map(({ entry }) => entry);
  const accounts = new Set(selected.map(({ account }) => account));
  const everything = { snapshot, at, latestAt, streams: [], withSafety: purpose !== "restore" };
  const { available } = await matchStreams(repository, everything);
  const { keeps, streams: excluded } = new Exclusion(exclude, {
    accountNames: await readAccountNames(repository),
    selected,
    reported: [...gone, ...expired],
    known: available.filter(({ account }) => accounts.has(account)),
  });
  const remaining = states.filter(({ entry }) => keeps(entry));
  return { states: remaining, gone: gone.filter(keeps), expired: expired.filter(keeps), excluded, latestAt };
}

async function selectRequested(repository: Repository, request: BackupRequest): Promise<SelectedBackups> {
  const { purpose, snapshot, at, streams, account, logins } = request;
  // Pin "latest" to a time, because concurrent backups record the streams that are not restored yet as deleted.
  const latestAt = request.latestAt ?? (await findLatestTime(repository));
  const withGone = isLatestMerge(request) || (await isEmptied(repository, { ...request, latestAt }));
  const expired: StreamName[] = [];
  let gone: readonly StreamEntry[] = [];
  const matches = await selectStreams(repository, {
    snapshot,
    // For a consumer, `at` selects its position and not the backup of the stream.
    at: request.consumer === undefined ? at : undefined,
    latestAt,
    streams,
    account,
    logins,
    withGone,
    withSafety: purpose !== "restore",
    withAllAcks: purpose === "undo",
    onExpired: purpose === "undo" ? undefined : (skipped) => expired.push(...skipped),
    backupCommand: backupCommands[purpose],
    onGone: (entries) => {
      gone = entries;
    },
  });
  if (purpose === "undo" && matches.length > 1) {
    throw new RelightError("USAGE", `${streams.join(" ")} matches more than one stream`, {
      hint: hintWith`To recover several streams, run: ${suggested`relight restore ${at?.toISOString() ?? "latest"} ${streams} --if-exists merge`}`,
    });
  }
  gone = gone.filter((entry) => entry.account === matches[0]?.entry.account);
  const includesDeletedStreams = withGone && matches.some(({ entry }) => wasMissing(entry));
  if (!includesDeletedStreams) return { states: matches, gone, expired, latestAt };
  // Another stream may have taken over the subjects of a deleted one, and both cannot be restored.
  const isDeleted = (entry: StreamEntry): boolean => wasMissing(entry) && streams.length === 0;
  const { states, superseded } = await settleSubjects(repository, matches, isDeleted);
  return { states, gone: superseded.map(({ entry }) => entry), expired, latestAt };
}

const backupCommands: Readonly<Record<BackupRequest["purpose"], BackupCommand>> = {
  restore: ({ snapshot, stream }) => suggested`relight restore ${snapshot} ${stream}`,
  merge: ({ snapshot, stream }) => suggested`relight restore ${snapshot} ${stream} --if-exists merge`,
  // An undo without the request's keys would revert the whole bucket, so this only shows the backup.
  undo: listCommand,
};

/** Whether all streams of an account are wanted, and its last backup has found none, as on a server with a new disk. */
async function isEmptied(repository: Repository, request: BackupRequest): Promise<boolean> {
  const { purpose, snapshot, at, latestAt, streams, account } = request;
  const restoresAllLatest = purpose === "restore" && snapshot === "latest" && at === undefined && streams.length === 0;
  if (!restoresAllLatest) return false;
  const selection = { snapshot, latestAt, streams, withGone: true, withSafety: false };
  const { states, expired } = await matchStreams(repository, selection);
  const allEntries = [...states.map(({ entry }) => entry), ...expired];
  const accountEntries = allEntries.filter((entry) => entry.account === account);
  const relevant = accountEntries.length > 0 ? accountEntries : allEntries;
  const shardCount = (await repository.snapshots({ newest: true })).at(-1)?.shard?.count;
  return isAccountEmptied(relevant, shardCount);
}

const isLatestMerge = ({ purpose, snapshot, at }: BackupRequest): boolean =>
  purpose === "merge" && snapshot === "latest" && at === undefined;

/** An undo resets one consumer, returns to a revision or a point in time, or reverts the latest loss. */
async function chooseForUndo(repository: Repository, session: Session, base: ChosenBackups): Promise<ChosenBackups> {
  const { at, keys, revision, consumer } = base.request;
  const { entry } = base.states[0] as StreamState;
  if (consumer !== undefined && base.request.missed)
    return { ...base, ...(await chooseMissed(repository, session, entry, { name: consumer, at })) };
  if (consumer !== undefined) {
    const { undo, accident } = await chooseConsumer(repository, session, entry, { name: consumer, at });
    // Another undo may have delivered the skipped messages. Only a record then ends their warning.
    const endsLoss = accident?.skipped !== undefined;
    return { ...base, consumerAccident: accident, choices: { consumer: undo, endsLoss } };
  }
  if (revision !== undefined) {
    const { state, bucket } = await chooseRevision(repository, session, base.states[0] as StreamState, {
      keys,
      revision,
    });
    return { ...base, states: [state], choices: { bucket, endsLoss: false } };
  }
  if (at) {
    const states = await withInterruptedMerge(repository, session, base.states);
    const accidents = await findPossibleLoadFailure(repository, session, entry);
    return { ...base, states, accidents, choices: { bucket: { to: at, keys }, evenIfConsumed: true, endsLoss: false } };
  }
  return await chooseForLatestLoss(repository, session, base);
}

async function chooseForLatestLoss(
  repository: Repository,
  session: Session,
  base: ChosenBackups,
): Promise<ChosenBackups> {
  const newest = base.states[0] as StreamState;
  const finder = await Accidents.open(repository, session);
  const { accidents, unproven } = await finder.inspect(newest.entry);
  const [latestLoss] = accidents;
  // Counters do not reveal every loss. If none was found, the merge still compares the messages of the latest backup.
  const states = latestLoss
    ? statesBeforeLoss(latestLoss, accidents)
    : (await finder.latestStates(newest)).map((state) => (unproven ? { ...state, unclear: unproven } : state));
  if (latestLoss?.isPartlyRestored && !base.request.keys) await refuseSalvaged(repository, newest.entry, states);
  const [incident] = combineIncident(accidents);
  // The newest revision of a key wins, even if it is a deletion after the loss.
  const needsNewestBackup =
    isBucketName(newest.entry.stream) && states.every(({ entry }) => entry.takenAt < newest.entry.takenAt);
  return {
    ...base,
    states: withBaseline(needsNewestBackup ? markAfterLoss([...states, newest]) : states, incident),
    accidents: accidents.map(toldAccident),
    unproven,
    choices: {
      bucket: { to: undefined, keys: base.request.keys },
      endsLoss: latestLoss !== undefined,
      limits: latestLoss?.limits,
      removals: latestLoss?.removals,
    },
  };
}

/**
 * Throws REPOSITORY_DAMAGED if a salvage has left only unreadable messages to restore. A plan reads no messages, and
 * would promise them. The damaged packs are read again, because the operator may have replaced them from a copy.
 */
async function refuseSalvaged(
  repository: Repository,
  last: StreamEntry,
  states: readonly StreamState[],
): Promise<void> {
  if (!(await readLossStatus(repository, [last]))(last).isSalvaged) return;
  for (const state of states) {
    if (!(await isBackupDamaged(states, repository, state.entry))) continue;
    const message = `cannot undo the loss in "${last.stream}": its readable messages were already salvaged, and the rest are damaged`;
    throw new RelightError("REPOSITORY_DAMAGED", message, {
      context: { stream: last.stream },
      hint: damageHint(state),
    });
  }
}

/** The states that revert `loss`, annotated with the other accidents that the undo leaves open. */
function statesBeforeLoss(loss: FoundAccident, accidents: readonly FoundAccident[]): readonly StreamState[] {
  const beforeLowerLimit = accidents.find((accident) => isLaterLimit(accident, accidents))?.backup;
  // No alarm keeps an unrecorded purge open, so the summary has to mention it.
  const otherPurge = accidents.slice(1).find(({ isUnrecordedPurge }) => isUnrecordedPurge);
  const unclear = otherPurge && { backup: otherPurge.backup, isProven: !otherPurge.isUnclear };
  return loss.states.map((state) => ({ ...state, beforeLowerLimit, unclear }));
}

/** An undo to a time needs no accident, but it would also overwrite the files of a stream that failed to load. */
async function findPossibleLoadFailure(
  repository: Repository,
  session: Session,
  entry: StreamEntry,
): Promise<readonly Accident[]> {
  if (await fetchLeaderInfo(session, entry.stream)) return [];
  const lastBackup = (await newestEntries(repository)).get(keyOf(entry)) ?? entry;
  const accidents = await (await Accidents.open(repository, session)).of(lastBackup);
  return accidents.filter(({ mayHaveFailedToLoad }) => mayHaveFailedToLoad).map(toldAccident);
}

/**
 * The streams that a merge would create although they may only have failed to load. The backups of another site or
 * account say nothing about that. Throws the errors of the repository and the API.
 */
async function findMaybeNotLoaded(
  repository: Repository,
  session: Session,
  { request, selected }: ChosenBackups,
): Promise<readonly string[]> {
  if (request.account === undefined || repository.target !== repository) return [];
  const newest = await newestEntries(repository);
  const lastBackups = selected.states
    .filter(({ entry }) => entry.account === request.account)
    .map(({ entry }) => newest.get(keyOf(entry)) ?? entry);
  return await (await Accidents.open(repository, session)).findMaybeNotLoaded(lastBackups);
}

/**
 * Adds the backups of an interrupted merge to a point-in-time merge, if the stream was since repaired (reopened without
 * finishing that merge). They may hold the only copy of the messages of a deleted stream.
 */
async function withInterruptedMerge(
  repository: Repository,
  session: Session,
  states: readonly StreamState[],
): Promise<readonly StreamState[]> {
  const finder = await Accidents.open(repository, session);
  const { repaired } = finder;
  if (repaired.size === 0) return states;
  const newest = await newestEntries(repository);
  const statesPerStream = await Array.fromAsync(states, async (state) => {
    const key = keyOf(state.entry);
    // A bucket is reverted to the point in time, so it must not get later values.
    const lastBackup = repaired.has(key) && !isBucketName(state.entry.stream) ? newest.get(key) : undefined;
    return lastBackup ? markAfterLoss(inTimeOrder([...(await finder.leftByRepair(lastBackup)), state])) : [state];
  });
  return statesPerStream.flat();
}

export type ChosenOptions = Pick<RunOptions, "repository" | "priority"> & { readonly sources: readonly BackupSource[] };

/**
 * What the engine needs to plan or to restore the chosen backups. Each call has new sources. With `onLost`,
 * damaged messages are left out and reported there. Throws the repository's read errors.
 */
export async function optionsToRestore(
  repository: Repository,
  { selected, states }: ChosenBackups,
  onLost?: (lost: LostMessages) => void,
): Promise<ChosenOptions> {
  const priorityOf = selected.states.length > 1 ? await readPriorities(repository) : () => 0;
  const priorities = new Map(selected.states.map(({ entry }) => [entry.stream, priorityOf(entry)]));
  return {
    repository,
    sources: repositorySources(repository, states, onLost),
    priority: ({ stream }) => priorities.get(stream) ?? 0,
  };
}

/**
 * The stream limits that would immediately remove every restored message, so that the request is refused. Empty if an
 * undo has found no loss, because limits routinely remove old messages. Pure.
 */
export function limitsWithoutRoom(
  { request, accidents }: ChosenBackups,
  { action, merge }: RestorePlan,
): readonly RemovedAgain["limit"][] {
  const expectsMessages = request.purpose !== "undo" || request.at !== undefined || accidents.length > 0;
  return expectsMessages && action === "skip" ? (merge?.removedAgain.map(({ limit }) => limit) ?? []) : [];
}

import { isBucketName } from "../../archive/read/bucket-content.ts";
import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import type { Session } from "../../jetstream/session.ts";
import { newestEntries } from "../../repository/log/latest-followed.ts";
import { readPriorities } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { Moment, StreamState } from "../../source/choose-state.ts";
import { type BackupCommand, listCommand } from "../../source/expired-streams.ts";
import type { RemovedAgain } from "../../source/merge/within-limits.ts";
import { repositorySources } from "../../source/repository-source.ts";
import { matchStreams, type StreamSelection, selectStreams } from "../../source/select-streams.ts";
import type { LostMessages } from "../../source/stream-reader.ts";
import type { RunOptions } from "../job/run-options.ts";
import type { Choices } from "../plan/choices.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import { settleSubjects } from "../plan/settle-subjects.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import { type Accident, inTimeOrder, isLaterLimit, toldAccident } from "./accident.ts";
import { chooseConsumer } from "./choose-consumer.ts";
import type { ConsumerAccident } from "./consumer-accident.ts";
import { Accidents, withLosses } from "./find-accidents.ts";
import { warnOfMixedRuns } from "./mixed-runs.ts";
import type { UnprovenRemoval } from "./queue-purges.ts";

/** What somebody wants back from a repository, in one account. */
export interface BackupRequest extends Omit<Moment, "withSafety" | "withAllAcks">, Pick<StreamSelection, "onExpired"> {
  /** `restore` creates or replaces streams. `undo` is the merge of one stream that ends its last loss. */
  readonly purpose: "restore" | "merge" | "undo";
  /** Names such as "ORDERS" or "APP/ORDERS", or patterns. Empty: all streams. */
  readonly streams: readonly string[];
  /** Decides between accounts that have these names. Default in {@link chooseBackups}: that of the session. */
  readonly account?: string | undefined;
  /** An undo of a bucket: patterns of the keys or objects that are meant. */
  readonly keys?: readonly string[] | undefined;
  /** An undo only puts this consumer back. `at` is then the time of its position. */
  readonly consumer?: string | undefined;
}

/** What the repository alone says about a request. */
export interface SelectedBackups {
  /** Each stream at the moment of the request. */
  readonly states: readonly StreamState[];
  /** Streams that "all streams" leaves out, because the account no longer had them. */
  readonly gone?: readonly StreamEntry[] | undefined;
}

/** The backups that a request means. It is plain data. */
export interface ChosenBackups {
  readonly request: BackupRequest;
  readonly selected: SelectedBackups;
  /** What is read. A merge may have several states of a stream, oldest first. */
  readonly states: readonly StreamState[];
  /** What an undo has found, the last one first. It undoes only that one. */
  readonly accidents: readonly Accident[];
  /** Set if an undo has found no accident in a queue, and cannot rule out a purge. */
  readonly unproven?: UnprovenRemoval | undefined;
  readonly consumerAccident?: ConsumerAccident | undefined;
  readonly choices: Pick<Choices, "consumer" | "bucket" | "endsLoss" | "evenIfConsumed" | "limits">;
}

/**
 * Chooses the backups for a restore, a merge or an undo. The command, the page and the library all ask here, and pass
 * {@link optionsToRestore} on to `restoreStreams`. It changes nothing.
 *
 * `given`: a selection that was made earlier, or a shard's part of it. Throws what {@link selectBackups} throws, and the
 * errors of the API.
 */
export async function chooseBackups(
  repository: Repository,
  session: Session,
  request: BackupRequest,
  given?: SelectedBackups,
): Promise<ChosenBackups> {
  const selected =
    given ??
    (await selectBackups(repository, { ...request, account: request.account ?? (await accountName(session.api)) }));
  const { states } = selected;
  const plain: ChosenBackups = { request, selected, states, accidents: [], choices: {} };
  if (request.purpose === "undo") return await chooseForUndo(repository, session, plain);
  if (request.purpose === "restore") return plain;
  return {
    ...plain,
    states: await (isLatestMerge(request) ? withLosses : withLeftByRepair)(repository, session, states),
  };
}

/**
 * What a merge of the selected states reads in a whole site. It sends no request. `isLatest`: nobody has named a
 * snapshot or a time. Throws the repository's read errors.
 */
export const statesToMerge = (
  repository: Repository,
  session: Pick<Session, "api">,
  states: readonly StreamState[],
  isLatest: boolean,
): Promise<readonly StreamState[]> =>
  isLatest
    ? withLosses(repository, session, states, { isOffline: true })
    : withLeftByRepair(repository, session as Session, states);

/**
 * The first half of {@link chooseBackups}, which asks no server. Throws SNAPSHOT_NOT_FOUND, STREAM_NOT_FOUND, NO_STREAMS,
 * BACKUP_EXPIRED, USAGE if the names are ambiguous, and the repository's read errors.
 */
export async function selectBackups(repository: Repository, request: BackupRequest): Promise<SelectedBackups> {
  const { purpose, snapshot, at, latestAt, streams, account } = request;
  const withGone = isLatestMerge(request) || (await isEmptied(repository, request));
  let gone: readonly StreamEntry[] = [];
  const found = await selectStreams(repository, {
    snapshot,
    at: request.consumer === undefined ? at : undefined,
    latestAt,
    streams,
    account,
    withGone,
    withSafety: purpose !== "restore",
    withAllAcks: purpose === "undo",
    onExpired: request.onExpired,
    backupCommand: backupCommands[purpose],
    onGone: (entries) => {
      gone = entries;
    },
  });
  if (purpose === "undo" && found.length > 1) {
    throw new RelightError("USAGE", `${streams.join(" ")} matches more than one stream`, {
      hint: hintWith`To recover several streams, run: ${suggested`relight restore ${at?.toISOString() ?? "latest"} ${streams} --if-exists merge`}`,
    });
  }
  if (!withGone || found.every(({ entry }) => entry.vanishedAt === null))
    return { states: await warnOfMixedRuns(repository, found), gone };
  const isDeleted = ({ vanishedAt }: StreamEntry): boolean => vanishedAt !== null && streams.length === 0;
  const { states, superseded } = await settleSubjects(repository, found, isDeleted);
  return { states: await warnOfMixedRuns(repository, states), gone: superseded.map(({ entry }) => entry) };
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
  if (purpose !== "restore" || snapshot !== "latest" || at !== undefined || streams.length > 0) return false;
  const selection = { snapshot, latestAt, streams, withGone: true, withSafety: false };
  const { states, expired } = await matchStreams(repository, selection);
  const all = [...states, ...expired.map((entry) => ({ entry }))];
  const own = all.filter(({ entry }) => entry.account === account);
  return (own.length > 0 ? own : all).every(({ entry }) => entry.vanishedAt !== null);
}

const isLatestMerge = ({ purpose, snapshot, at }: BackupRequest): boolean =>
  purpose === "merge" && snapshot === "latest" && at === undefined;

async function chooseForUndo(repository: Repository, session: Session, plain: ChosenBackups): Promise<ChosenBackups> {
  const { at: to, keys, consumer: name } = plain.request;
  if (name !== undefined) {
    const { entry } = plain.states[0] as StreamState;
    const { undo, accident } = await chooseConsumer(repository, session, entry, { name, at: to });
    return { ...plain, consumerAccident: accident, choices: { consumer: undo, endsLoss: false } };
  }
  const bucket = { to, keys };
  if (to) {
    const states = await withLeftByRepair(repository, session, plain.states);
    const accidents = await findPossibleLoadFailure(repository, session, (plain.states[0] as StreamState).entry);
    return { ...plain, states, accidents, choices: { bucket, evenIfConsumed: true, endsLoss: false } };
  }
  const newest = plain.states[0] as StreamState;
  const finder = await Accidents.open(repository, session);
  const { accidents: found, unproven } = await finder.inspect(newest.entry);
  const [last] = found;
  const beforeLowerLimit = found.find((one) => isLaterLimit(one, found))?.backup;
  // No alarm keeps an unrecorded purge open, so the summary has to mention it.
  const otherPurge = found.slice(1).find(({ states: [first] }) => first?.isBeforeLoss);
  const unclear = otherPurge && { backup: otherPurge.backup };
  // States do not show every loss, so the messages have the last word.
  const states =
    last?.states.map((one) => ({ ...one, isBeforeLoss: true, beforeLowerLimit, unclear })) ??
    (await finder.latestStates(newest)).map((state) => (unproven ? { ...state, unclear: unproven } : state));
  // Of a key, the newest entry counts, also if it is a deletion after the loss.
  const isNewestWanted =
    isBucketName(newest.entry.stream) && states.every(({ entry }) => entry.takenAt < newest.entry.takenAt);
  return {
    ...plain,
    states: isNewestWanted ? [...states, newest] : states,
    accidents: found.map(toldAccident),
    unproven,
    choices: {
      bucket,
      endsLoss: last !== undefined,
      limits: last?.limits,
    },
  };
}

/** An undo to a time needs no accident, but it would also overwrite the files of a stream that failed to load. */
async function findPossibleLoadFailure(
  repository: Repository,
  session: Session,
  entry: StreamEntry,
): Promise<readonly Accident[]> {
  if (await fetchLeaderInfo(session, entry.stream)) return [];
  const last = (await newestEntries(repository)).get(keyOf(entry)) ?? entry;
  const found = await (await Accidents.open(repository, session)).of(last);
  return found.filter(({ mayHaveFailedToLoad }) => mayHaveFailedToLoad).map(toldAccident);
}

/** A merge of one moment also finishes a killed merge. Only that one may have saved the messages of a deleted stream. */
async function withLeftByRepair(
  repository: Repository,
  session: Session,
  states: readonly StreamState[],
): Promise<readonly StreamState[]> {
  const finder = await Accidents.open(repository, session);
  const { repaired } = finder;
  if (repaired.size === 0) return states;
  const newest = await newestEntries(repository);
  const all = await Array.fromAsync(states, async (state) => {
    const key = keyOf(state.entry);
    // A live bucket goes back to the moment, and takes no later value.
    const last = repaired.has(key) && !isBucketName(state.entry.stream) ? newest.get(key) : undefined;
    return last ? inTimeOrder([...(await finder.leftByRepair(last)), state]) : [state];
  });
  return all.flat();
}

export type ChosenOptions = Pick<RunOptions, "repository" | "priority"> & { readonly sources: readonly BackupSource[] };

/**
 * What `restoreStreams` needs to plan or to restore the chosen backups. Each call has new sources. With `onLost`,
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
 * The limits that let none of the lost messages come back, so that the request is refused. Empty if something comes
 * back, or if an undo has found no loss: limits remove old messages all the time. Pure.
 */
export function limitsWithoutRoom(
  { request, accidents }: ChosenBackups,
  { action, merge }: RestorePlan,
): readonly RemovedAgain["limit"][] {
  const isLossMeant = request.purpose !== "undo" || request.at !== undefined || accidents.length > 0;
  return isLossMeant && action === "skip" ? (merge?.removedAgain.map(({ limit }) => limit) ?? []) : [];
}

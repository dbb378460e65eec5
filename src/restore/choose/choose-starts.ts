import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Repository } from "../../repository/repository.ts";
import { isDamage, keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { isOtherBranch, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { firstSince, openHistory } from "../../source/merge/history.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { plainState, type StreamState } from "../../source/stream-state.ts";
import { consumerNeeds, decideStart, wholeStart } from "../../source/tail/decide-start.ts";
import type { StartChoice, StreamStart } from "../../source/tail/stream-start.ts";
import type { Context } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { Choices } from "../plan/choices.ts";
import { configuredOrigins } from "../plan/copying-rules.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import { readRecords } from "../plan/read-records.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";

// With --tail, --first-seq or --after, a restore skips the older messages of a stream. This file finds the first
// sequence to restore, called the start. The tail is everything from there on. See docs/design/tails.md.

export interface StartRequest extends Pick<Context, "signal"> {
  readonly choice: StartChoice;
  /** Finds a stream that mirrors or sources the given one. */
  readonly copyOf: CopyFinder;
  /** The operator has selected exactly one stream. */
  readonly isAlone?: boolean | undefined;
  /** Do not read messages. A time is then rounded down to the start of its segment. */
  readonly isEstimate?: boolean | undefined;
}

export type CopyFinder = (origin: { readonly account: string; readonly stream: string }) => string | undefined;

/**
 * Looks for mirrors and sources in the last backups of all accounts, and among `liveConfigs`, the streams of the
 * target account. An origin in another account or domain is known only by its name. Throws the store's errors.
 */
export async function findCopies(
  repository: Repository,
  liveConfigs: readonly StreamConfig[] = [],
): Promise<CopyFinder> {
  const states = Array.from((await latestEntries(repository)).values(), plainState);
  const originCopyPairs = (config: StreamConfig, account?: string): (readonly [string, string])[] =>
    configuredOrigins(config).map(({ name, external }) => [
      external || account === undefined ? name : keyOf({ account, stream: name }),
      config.name,
    ]);
  const stored = await readRecords(repository, states, ({ config }, { entry }) =>
    originCopyPairs(config, entry.account),
  );
  const copyByOrigin = new Map([
    ...liveConfigs.flatMap((config) => originCopyPairs(config)),
    ...[...stored.values()].flat(),
  ]);
  return (origin) => copyByOrigin.get(keyOf(origin)) ?? copyByOrigin.get(origin.stream);
}

/**
 * Gives each stream its start. `states`: oldest first for each stream. A backup that cannot be read gets none, so that
 * its restore reports the damage. Throws CANCELLED.
 */
export async function chooseStarts(
  repository: Repository,
  states: readonly StreamState[],
  request: StartRequest,
): Promise<readonly StreamState[]> {
  const choose = async (backups: readonly StreamState[]): Promise<readonly StreamState[]> =>
    (await trimOldestBackup(repository, backups, request).catch(ignoreUnlessCancelled)) ?? backups;
  const byStream = Map.groupBy(states, ({ entry }) => keyOf(entry));
  return (await Array.fromAsync(readAhead([...byStream.values()], 8, choose))).flat();
}

/** {@link chooseStarts} for sources. It sorts them by size, so that no tail waits for a large full restore. */
export async function withStarts(
  sources: readonly BackupSource[],
  { streams: onServer }: RestoreTarget,
  { start: choice, isOfMany, signal }: Choices & Context,
): Promise<readonly BackupSource[]> {
  const repositorySources = sources.filter((source) => source instanceof RepositorySource);
  const [firstSource] = repositorySources;
  if (!firstSource || !choice) return sources;
  const { repository } = firstSource;
  let states: readonly StreamState[] = repositorySources.map(({ state }) => state);
  const isChosenBySitePlan = states.some(({ start }) => start);
  if (!isChosenBySitePlan) {
    const liveConfigs = onServer.map(({ config }) => config);
    const copyOf = await findCopies(repository, liveConfigs);
    const isAlone = !isOfMany && repositorySources.every(({ stream }) => stream === firstSource.stream);
    states = await chooseStarts(repository, states, { choice, copyOf, isAlone, signal });
  }
  return (await smallestStreamFirst(repository, states)).map((state) => firstSource.ofState(state));
}

async function smallestStreamFirst(repository: Repository, states: readonly StreamState[]): Promise<StreamState[]> {
  const sizes = await readRecords(repository, states, estimateTailBytes);
  const totalBytes = (backups: readonly StreamState[]): number =>
    backups.reduce((sum, state) => sum + (sizes.get(state) ?? 0), 0);
  const backupsPerStream = [...Map.groupBy(states, ({ entry }) => keyOf(entry)).values()];
  return backupsPerStream.sort((a, b) => totalBytes(a) - totalBytes(b)).flat();
}

function estimateTailBytes(
  { state, live: sequences }: Pick<StreamRecord, "state" | "live">,
  { start }: StreamState,
): number {
  const tailMessages = sequences.above((start?.firstSequence || 1) - 1).count;
  return Math.round((state.bytes * tailMessages) / Math.max(1, sequences.count));
}

/**
 * Sets the start for the backups of one stream, of which a merge may read several. Only the oldest may be trimmed: a
 * gap in a later one would look like messages that its consumers never received. Old backups that contribute nothing
 * to the tail are therefore dropped first.
 */
async function trimOldestBackup(
  repository: Repository,
  [oldest, ...later]: readonly StreamState[],
  request: StartRequest,
): Promise<readonly StreamState[]> {
  if (!oldest) return [];
  const record = await repository.readRecord(oldest.entry.record);
  const start = await findStartInBackup(repository, oldest, record, request);
  const [next] = later;
  if (next && start.firstSequence > 0) {
    const nextRecord = await repository.readRecord(next.entry.record);
    const isRedundant = isTailRestored(oldest, start) || containsTail(nextRecord, record, start);
    if (isRedundant) return await trimOldestBackup(repository, later, request);
  }
  return [{ ...oldest, start }, ...later];
}

/** Whether an earlier restore has already recovered every message from this start on. Pure. */
const isTailRestored = ({ restoredParts = [] }: StreamState, start: StreamStart): boolean =>
  restoredParts.some(({ firstSequence = 1, subjects, lastSequence, before }) => {
    const hasOtherFilter = (subjects ?? lastSequence ?? before) !== undefined;
    return firstSequence <= start.firstSequence && !hasOtherFilter;
  });

/** Whether the later backup still has every message in the tail of the earlier one. Pure. */
const containsTail = (later: StreamRecord, earlier: StreamRecord, { firstSequence }: StreamStart): boolean =>
  !isOtherBranch(earlier, later) && earlier.live.above(firstSequence - 1).difference(later.live).count === 0;

async function findStartInBackup(
  repository: Repository,
  state: StreamState,
  record: StreamRecord,
  { choice, copyOf, isAlone = false, isEstimate, signal }: StartRequest,
): Promise<StreamStart> {
  const fullRestore = wholeStart({ ...record, copy: copyOf(state.entry), isAlone }, choice);
  if (fullRestore) return fullRestore;
  const history = await openHistory(new RepositorySource(repository, state), signal);
  const { sequences, description } = history;
  const needs = consumerNeeds(record);
  /**
   * The first sequence at or after `time`. Falls back to the start of its segment, which only restores more, if that
   * is damaged or lies beyond `upperBound`.
   */
  const sequenceAt = async (time: bigint, upperBound = Number.POSITIVE_INFINITY): Promise<number> => {
    const segmentStart = (description.lastBefore?.(time) ?? 0) + 1;
    if (isEstimate || segmentStart >= Math.min(upperBound, sequences.last + 1)) return segmentStart;
    try {
      return (await firstSince(history, time))?.sequence ?? sequences.last + 1;
    } catch (error) {
      if (isDamage(error)) return segmentStart;
      throw error;
    }
  };
  const oldestNeededSequence = needs[0]?.sequence;
  // A tail also covers the duplicate window, so that the server still recognises retried publishes.
  const windowSequence = choice.tail
    ? await sequenceAt(duplicateWindowStartNs(record, state), oldestNeededSequence)
    : undefined;
  const sequenceAtChosenTime = choice.time === undefined ? undefined : await sequenceAt(choice.time);
  // With both --first-seq and --after, a message has to match both.
  const hasExplicitStart = choice.sequence !== undefined || sequenceAtChosenTime !== undefined;
  const chosenSequence = hasExplicitStart ? Math.max(choice.sequence ?? 1, sequenceAtChosenTime ?? 1) : undefined;
  return decideStart({
    needs,
    window: windowSequence,
    chosen: chosenSequence,
    first: sequences.first,
    last: sequences.last,
  });
}

/**
 * The start of the duplicate window. It is measured from the backup, by the server's clock, so that every shard and
 * every rerun gets the same result. Pure.
 */
function duplicateWindowStartNs(
  { config, takenAt, serverTime = takenAt }: StreamRecord,
  { entry, until }: StreamState,
): bigint {
  const clockSkewMs = Date.parse(serverTime) - Date.parse(takenAt);
  const endMs = until?.getTime() ?? Date.parse(entry.takenAt) + clockSkewMs;
  return BigInt(endMs) * 1_000_000n - BigInt(Math.round(Number(config.duplicate_window ?? 0)));
}

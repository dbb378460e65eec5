import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Repository } from "../../repository/repository.ts";
import { isDamage, keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { isOtherBranch, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { firstSince, openHistory } from "../../source/merge/history.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import type { StreamState } from "../../source/stream-state.ts";
import { consumerNeeds, decideStart, wholeStart } from "../../source/tail/decide-start.ts";
import type { StartChoice, StreamStart } from "../../source/tail/stream-start.ts";
import type { Context } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { Choices } from "../plan/choices.ts";
import { configuredOrigins } from "../plan/copying-rules.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import { readRecords } from "../plan/read-records.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";

export interface StartRequest extends Pick<Context, "signal"> {
  readonly choice: StartChoice;
  /** The name of a stream that copies this one. */
  readonly copyOf: CopyFinder;
  /** A person has named only one stream. */
  readonly isAlone?: boolean | undefined;
  /** No message is read, so a time means the start of its segment. */
  readonly isEstimate?: boolean | undefined;
}

export type CopyFinder = (origin: { readonly account: string; readonly stream: string }) => string | undefined;

/**
 * Looks for mirrors and sources in the last backups of all accounts, and among `live`, the streams of the account that is
 * restored into. An origin in another account or domain is known only by its name. Throws the store's errors.
 */
export async function findCopies(repository: Repository, live: readonly StreamConfig[] = []): Promise<CopyFinder> {
  const states = Array.from((await latestEntries(repository)).values(), (entry) => ({ entry }));
  const namesIn = (config: StreamConfig, account?: string): (readonly [string, string])[] =>
    configuredOrigins(config).map(({ name, external }) => [
      external || account === undefined ? name : keyOf({ account, stream: name }),
      config.name,
    ]);
  const stored = await readRecords(repository, states, ({ config }, { entry }) => namesIn(config, entry.account));
  const copies = new Map([...live.flatMap((config) => namesIn(config)), ...[...stored.values()].flat()]);
  return (origin) => copies.get(keyOf(origin)) ?? copies.get(origin.stream);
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
  const choose = async (own: readonly StreamState[]): Promise<readonly StreamState[]> =>
    (await withStart(repository, own, request).catch(ignoreUnlessCancelled)) ?? own;
  const byStream = Map.groupBy(states, ({ entry }) => keyOf(entry));
  return (await Array.fromAsync(readAhead([...byStream.values()], 8, choose))).flat();
}

/** The same for sources, with the smallest streams first: no tail is to wait for a large stream that comes back whole. */
export async function withStarts(
  sources: readonly BackupSource[],
  { streams: onServer }: RestoreTarget,
  { start: choice, isOfMany, signal }: Choices & Context,
): Promise<readonly BackupSource[]> {
  const stored = sources.filter((one) => one instanceof RepositorySource);
  const [any] = stored;
  if (!any || !choice) return sources;
  const { repository } = any;
  const given = stored.map(({ state }) => state);
  const choose = async (): Promise<readonly StreamState[]> => {
    const copyOf = await findCopies(
      repository,
      onServer.map(({ config }) => config),
    );
    const isAlone = !isOfMany && stored.every(({ stream }) => stream === any.stream);
    return await chooseStarts(repository, given, { choice, copyOf, isAlone, signal });
  };
  // A site's plan has chosen them already.
  const states = given.some(({ start }) => start) ? given : await choose();
  const sizes = await readRecords(repository, states, ({ state, live: all }, { start }) =>
    Math.round((state.bytes * all.above((start?.firstSequence || 1) - 1).count) / Math.max(1, all.count)),
  );
  const sizeOf = (own: readonly StreamState[]): number => own.reduce((sum, one) => sum + (sizes.get(one) ?? 0), 0);
  const streams = [...Map.groupBy(states, ({ entry }) => keyOf(entry)).values()];
  return streams.sort((a, b) => sizeOf(a) - sizeOf(b)).flatMap((own) => own.map((state) => any.ofState(state)));
}

/**
 * A merge may read several backups of a stream. Only the oldest one is cut: a gap in a later one would pass for messages
 * that its consumers never had. So older backups that have nothing for the tail are left out.
 */
async function withStart(
  repository: Repository,
  [oldest, ...later]: readonly StreamState[],
  request: StartRequest,
): Promise<readonly StreamState[]> {
  if (!oldest) return [];
  const record = await repository.readRecord(oldest.entry.record);
  const start = await startOf(repository, oldest, record, request);
  const next = later[0] && start.firstSequence > 0 && (await repository.readRecord(later[0].entry.record));
  const isNeedless = next && (isBack(oldest, start) || hasTail(next, record, start));
  return isNeedless ? await withStart(repository, later, request) : [{ ...oldest, start }, ...later];
}

/** Whether an earlier restore has brought back all from this start on. Pure. */
const isBack = ({ restoredParts = [] }: StreamState, start: StreamStart): boolean =>
  restoredParts.some(({ firstSequence = 1, subjects, lastSequence, before }) => {
    return firstSequence <= start.firstSequence && (subjects ?? lastSequence ?? before) === undefined;
  });

const hasTail = (later: StreamRecord, earlier: StreamRecord, { firstSequence }: StreamStart): boolean =>
  !isOtherBranch(earlier, later) && earlier.live.above(firstSequence - 1).difference(later.live).count === 0;

async function startOf(
  repository: Repository,
  state: StreamState,
  record: StreamRecord,
  { choice, copyOf, isAlone = false, isEstimate, signal }: StartRequest,
): Promise<StreamStart> {
  const whole = wholeStart({ ...record, copy: copyOf(state.entry), isAlone }, choice);
  if (whole) return whole;
  const history = await openHistory(new RepositorySource(repository, state), signal);
  const { sequences: live, description } = history;
  const needs = consumerNeeds(record);
  /** Reads a segment, unless the answer is `enough` or later. Damage there only makes the start earlier. */
  const sequenceAt = async (time: bigint, enough = Number.POSITIVE_INFINITY): Promise<number> => {
    const lowest = (description.lastBefore?.(time) ?? 0) + 1;
    if (isEstimate || lowest >= Math.min(enough, live.last + 1)) return lowest;
    try {
      return (await firstSince(history, time))?.sequence ?? live.last + 1;
    } catch (error) {
      if (isDamage(error)) return lowest;
      throw error;
    }
  };
  const window = choice.tail ? await sequenceAt(windowStart(record, state), needs[0]?.sequence) : undefined;
  const since = choice.time === undefined ? undefined : await sequenceAt(choice.time);
  // As in an edit, a message has to match both.
  const chosen = (choice.sequence ?? since) === undefined ? undefined : Math.max(choice.sequence ?? 1, since ?? 1);
  return decideStart({ needs, window, chosen, first: live.first, last: live.last });
}

/** Counted back from the backup, by the server's clock, so that every shard and every run finds the same start. Pure. */
function windowStart({ config, takenAt, serverTime = takenAt }: StreamRecord, { entry, until }: StreamState): bigint {
  const aheadMs = Date.parse(serverTime) - Date.parse(takenAt);
  const endMs = until?.getTime() ?? Date.parse(entry.takenAt) + aheadMs;
  return BigInt(endMs) * 1_000_000n - BigInt(Math.round(Number(config.duplicate_window ?? 0)));
}

import { marginMs, type SeenChange } from "../repository/log/change.ts";
import { hasExpiredChanges, withExpiredChanges } from "../repository/log/expired-changes.ts";
import { type Continued, continuationsOf, damageWarnings } from "../repository/log/latest-followed.ts";
import { followedEntry, type LogPart } from "../repository/log/log-reader.ts";
import { isInSpans, lastListed } from "../repository/log/log-spans.ts";
import type { Repository } from "../repository/repository.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { inParallel } from "../system/in-parallel.ts";
import { timeText } from "../text/text.ts";
import { type Bases, basesAt } from "./bases-at.ts";
import { plainState, type StreamState } from "./stream-state.ts";

type States = ReadonlyMap<string, StreamState>;

/** A cluster dates a message before it stores it, so a state may lack one that is a little older. */
const commitMs = 500;
/** A change that spans more than this is a gap. */
const gapMs = 10_000;
/** How far after a moment the log is read at most. */
const maxLookaheadMs = 3_600_000;
const concurrency = 16;

/**
 * Refines a point in time with the log of continuous backup. The log has chains of "followed" states, about a second
 * apart, each of which continues a backup. Where a chain covers the time, its two nearest states replace the two
 * backups.
 *
 * A followed state has the changes between `seen.from` and `seen.to` (server time), and is named by `seen.at`. A
 * result has the state before the time in `entry`, and the one after it in `next`. It has no `until` if `entry` is exact.
 *
 * `backupsAt` finds the states from snapshots alone. Throws the repository's read errors.
 */
export async function followedAt(
  repository: Repository,
  at: Date,
  backupsAt: (at: Date) => Promise<States>,
): Promise<States> {
  const bases = await basesAt(repository, at, backupsAt);
  const moment = await readLogAround(repository, at, bases);
  if (!moment) return bases.states;
  const refined = new Map(bases.states);
  await inParallel([...bases.states], concurrency, async ([key, byServerClock]) => {
    refined.set(key, await refineStream(repository, moment, byServerClock, bases.proposed.get(key)));
  });
  return withExpiredChanges(refined, moment.log.expired, { at: new Date(moment.atByStoreMs), isExact });
}

const isExact = ({ until }: StreamState): boolean => until === undefined;

/** False if the stream has only a backup from after the point in time. */
const hasBase = ({ seenUntil }: StreamState): boolean => seenUntil === undefined;

const isTakenBy = ({ entry }: StreamState, at: Date): boolean => entry.takenAt <= at.toISOString();

/** Reads the part of the log that follows the bases. Undefined if there is no log, or it begins too late. */
async function readLogAround(
  repository: Repository,
  at: Date,
  { states: byServerClock, proposed: byStoreClock, storeAheadMs }: Bases,
): Promise<FollowedMoment | undefined> {
  // The base by the store's clock is needed too, in case the time is the exact name of a followed state.
  const bases = [
    ...[...byServerClock.values()].filter(hasBase),
    ...[...byStoreClock.values()].filter((state) => isTakenBy(state, at)),
  ];
  // The names of the log's objects have the store's time.
  const atByStoreMs = at.getTime() + storeAheadMs;
  const lastLogTimeFor = ({ next }: StreamState): number =>
    Math.min(
      atByStoreMs + maxLookaheadMs,
      next ? Math.max(atByStoreMs, Date.parse(next.takenAt)) + 6 * marginMs : Number.POSITIVE_INFINITY,
    );
  const logStartMs = await repository.log.begins();
  if (logStartMs === undefined || bases.every((base) => logStartMs > lastLogTimeFor(base))) return undefined;
  const listings = await Promise.all([lastListed(repository, at), lastListed(repository)]);
  const spans = bases.map((base) => ({
    entry: base.entry,
    last: lastLogTimeFor(base),
    listedAt: Math.max(...listings.map((listedAt) => listedAt(base.entry))),
  }));
  const log = await repository.log.read(isInSpans(spans));
  return { log, logStartMs, at, atByStoreMs };
}

async function refineStream(
  repository: Repository,
  moment: FollowedMoment,
  byServerClock: StreamState,
  byStoreClock: StreamState | undefined,
): Promise<StreamState> {
  const { log, at } = moment;
  // The exact time of a backup or of a followed state selects that one, whatever the server's clock said.
  if (isExact(byServerClock)) return byServerClock;
  if (byStoreClock && isTakenBy(byStoreClock, at)) {
    const named = namedState(at, await continuationsOf(repository, log, byStoreClock.entry));
    if (named) return named;
  }
  if (!hasBase(byServerClock)) return byServerClock;

  const chains = await continuationsOf(repository, log, byServerClock.entry);
  const fromLog = inChain(at, byServerClock.entry, chains) ?? afterChain(moment, byServerClock, chains);
  const warnings = [...(byServerClock.warnings ?? []), ...(fromLog.warnings ?? [])];
  return warnings.length > 0 ? { ...fromLog, warnings } : fromLog;
}

interface FollowedMoment {
  readonly log: LogPart;
  /** When the whole log begins, in ms. */
  readonly logStartMs: number;
  readonly at: Date;
  /** The moment by the store's clock, in ms. */
  readonly atByStoreMs: number;
}

/** The followed state whose timestamp is exactly `at`, if any. Pure. */
function namedState(at: Date, chains: readonly Continued[]): StreamState | undefined {
  const time = at.toISOString();
  for (const { base, states } of chains) {
    const named = states.find(({ seen }) => seen.at === time);
    if (named) return plainState(followedEntry(base, named));
  }
  return undefined;
}

/** The state at the moment, if a chain has gone on after it. Pure. */
function inChain(at: Date, lastBackup: StreamEntry, chains: readonly Continued[]): StreamState | undefined {
  for (const { base, states } of chains) {
    const index = states.findIndex(({ seen }) => seen.to > at.getTime());
    const lastBefore = states[index - 1];
    const firstAfter = states[index];
    if (firstAfter === undefined) continue;
    // A chain that begins after the moment helps only if it directly continues the last backup.
    if (lastBefore === undefined && base !== lastBackup) continue;
    const entry = lastBefore ? followedEntry(base, lastBefore) : base;
    // The last state that may still add a message from before the moment.
    const lastToRead = states.slice(index).findLast(({ seen }) => seen.from - commitMs <= at.getTime());
    // Without a state before the moment, only the base's times can show that it has no later message.
    const state = plainState(entry);
    if (lastToRead === undefined) return lastBefore ? state : { ...state, next: entry, until: at };
    return { ...state, next: followedEntry(base, lastToRead), until: at, warnings: spanWarnings(at, firstAfter) };
  }
  return undefined;
}

/** What is unknown about a moment that is in the span of a change. */
function spanWarnings(at: Date, { seen, end }: SeenChange): readonly string[] | undefined {
  if (seen.from > at.getTime()) return undefined;
  const from = new Date(seen.from).toISOString();
  const to = new Date(seen.to).toISOString();
  if (end)
    return [
      `${end.reason} between ${timeText(from)} and ${timeText(to)}. Assuming that the change happened after the specified time`,
    ];
  return seen.to - seen.from > gapMs ? [gapWarning(from, to)] : undefined;
}

/** The state at a moment that no chain reaches: the last followed state before it, and the next backup. Pure. */
function afterChain(
  moment: FollowedMoment,
  { entry: lastBackup, next: nextBackup }: StreamState,
  chains: readonly Continued[],
): StreamState {
  const { log, logStartMs, at, atByStoreMs } = moment;
  const chainEnds = chains.flatMap((chain) => chain.states.slice(-1).map((last) => ({ ...chain, last })));
  const endedChains = chainEnds.filter(({ last }) => last.seen.to <= at.getTime());
  const lastChain = endedChains.sort((a, b) => a.last.seen.to - b.last.seen.to).at(-1);
  const entry = lastChain ? followedEntry(lastChain.base, lastChain.last) : lastBackup;
  // The chain ended with a rollback. The next backup is unusable: it reuses these sequences, and may not record that.
  if (lastChain?.changes.at(-1)?.end?.wentBack)
    return { ...plainState(entry), until: at, warnings: damageWarnings(log) };
  if (!nextBackup) return { ...plainState(entry), next: undefined, until: at, warnings: damageWarnings(log) };
  // If the next backup is no newer than the chain's end, it adds nothing, and that state serves as its own successor.
  const isBackupNewer = nextBackup.takenAt > entry.takenAt || nextBackup.lastSequence > entry.lastSequence;
  const next = isBackupNewer ? nextBackup : entry;
  const hasExpired = hasExpiredChanges(entry, log.expired, new Date(atByStoreMs));
  const isGap = next.lastSequence !== entry.lastSequence && logStartMs <= atByStoreMs && !hasExpired;
  const gap = isGap ? [gapWarning(entry.takenAt, next.takenAt)] : [];
  return { ...plainState(entry), next, until: at, warnings: [...damageWarnings(log), ...gap] };
}

const gapWarning = (from: string, to: string): string =>
  `continuous backup has a gap from ${timeText(from)} to ${timeText(to)}. Using the backups before and after the gap`;

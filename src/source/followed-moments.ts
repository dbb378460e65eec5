import type { Continuation } from "../repository/log/chains.ts";
import { marginMs, type SeenChange } from "../repository/log/change.ts";
import { continuationsOf, damageWarnings, logStart } from "../repository/log/latest-followed.ts";
import { followedEntry, type LogPart } from "../repository/log/log-reader.ts";
import type { Repository } from "../repository/repository.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { inParallel } from "../system/in-parallel.ts";
import type { StreamState } from "./stream-state.ts";

type States = ReadonlyMap<string, StreamState>;

/** A cluster dates a message before it stores it, so a state may lack one that is a little older. */
const commitMs = 500;
/** A change that spans more than this is a gap. */
const gapMs = 10_000;
/** How far after a moment the log is read at most. */
const aheadMs = 3_600_000;
const atOnce = 16;

/**
 * Replaces the backups around a moment by the followed states around it, which are about a second apart. `backupsAt`
 * gives the states by snapshots alone. Throws the repository's read errors.
 */
export async function followedAt(
  repository: Repository,
  at: Date,
  backupsAt: (at: Date) => Promise<States>,
): Promise<States> {
  const states = await backupsAt(at);
  const bases = [...states.values()].filter(({ entry }) => entry.takenAt <= at.toISOString());
  const start = logStart(bases.map(({ entry }) => entry));
  const end = Math.min(at.getTime() + aheadMs, lastNext(bases) + 6 * marginMs);
  const begins = await repository.log.begins();
  if (begins === undefined || begins > end) return states;
  // A backup takes a while, so one from just before the moment may have seen what came after it.
  const earlier = await backupsAt(new Date(at.getTime() - marginMs));
  const first = Math.min(start, logStart([...earlier.values()].map(({ entry }) => entry)));
  const log = await repository.log.read(({ from, until }) => until >= first && from <= end);
  const snapshots = new Set((await repository.snapshots()).map(({ id }) => id));
  const found = new Map(states);
  await inParallel([...states], atOnce, async ([key, state]) => {
    // The time of a backup means that backup.
    if (state.until === undefined || state.entry.takenAt > at.toISOString()) return;
    const moment = { repository, log, begins, snapshots, at };
    const older = earlier.get(key)?.entry;
    const isOlder = older !== undefined && older.takenAt < state.entry.takenAt;
    const within = (isOlder && (await inChain(moment, older))) || (await inChain(moment, state.entry));
    found.set(key, within || (await afterChain(moment, state)));
  });
  return found;
}

const lastNext = (states: readonly StreamState[]): number =>
  states.reduce((last, { next }) => Math.max(last, next ? Date.parse(next.takenAt) : Number.POSITIVE_INFINITY), 0);

interface FollowedMoment {
  readonly repository: Repository;
  readonly log: LogPart;
  /** When the whole log begins, in ms. */
  readonly begins: number;
  /** The ids of all snapshots. */
  readonly snapshots: ReadonlySet<string>;
  readonly at: Date;
}

/** The states of each chain, up to one whose messages were in a snapshot that is forgotten. */
async function statesAfter(
  { repository, log, snapshots }: FollowedMoment,
  base: StreamEntry,
): Promise<readonly (readonly SeenChange[])[]> {
  const readable = ({ changes, states }: Continuation): readonly SeenChange[] => {
    const lost = changes.find(({ heldBy, came }) => heldBy && came.last > base.lastSequence && !snapshots.has(heldBy));
    return states.filter(({ number }) => lost === undefined || number < lost.number);
  };
  return (await continuationsOf(repository, log, base)).map(readable);
}

/** The state at the moment, if a chain has gone on after it. */
async function inChain(moment: FollowedMoment, base: StreamEntry): Promise<StreamState | undefined> {
  const { at } = moment;
  for (const states of await statesAfter(moment, base)) {
    const named = states.find(({ seen }) => seen.at === at.toISOString());
    if (named) return { entry: followedEntry(base, named) };
    const index = states.findIndex(({ seen }) => seen.to > at.getTime());
    const following = states[index];
    if (following === undefined) continue;
    const last = states[index - 1];
    const entry = last ? followedEntry(base, last) : base;
    const next = states.slice(index).findLast(({ seen }) => seen.from - commitMs <= at.getTime());
    // Without a state before the moment, only the base's times can show that it has no later message.
    if (next === undefined) return last ? { entry } : { entry, next: entry, until: at };
    const { from, to } = following.seen;
    const isGap = to - from > gapMs && from <= at.getTime();
    const warnings = isGap ? [gapWarning(new Date(from).toISOString(), new Date(to).toISOString())] : undefined;
    return { entry, next: followedEntry(base, next), until: at, warnings };
  }
  return undefined;
}

/** The state at a moment that no chain reaches: the last followed state before it, and the next backup. */
async function afterChain(moment: FollowedMoment, state: StreamState): Promise<StreamState> {
  const { log, begins, at } = moment;
  const lasts = (await statesAfter(moment, state.entry)).flatMap((states) => states.at(-1) ?? []);
  const last = lasts.sort((a, b) => a.seen.to - b.seen.to).at(-1);
  const entry = last ? followedEntry(state.entry, last) : state.entry;
  // Chain and backup may have looked at nearly the same time.
  const next = state.next && state.next.takenAt > entry.takenAt ? state.next : state.next && entry;
  const isGap = next && next.lastSequence !== entry.lastSequence && begins <= at.getTime();
  const warnings = [...damageWarnings(log), ...(isGap ? [gapWarning(entry.takenAt, next.takenAt)] : [])];
  return { ...state, entry, next, ...(warnings.length > 0 && { warnings }) };
}

const gapWarning = (from: string, to: string): string =>
  `it was not followed between ${from} and ${to}: this moment is put together from the states at those times`;

import { inParallel } from "../../system/in-parallel.ts";
import { shortNameList, timeText } from "../../text/text.ts";
import type { Repository } from "../repository.ts";
import {
  isUnreadable,
  keyOf,
  latestEntries,
  newestRuns,
  readableSnapshots,
  unlessUnreadable,
} from "../snapshots/latest-entries.ts";
import { isInShard, type Shard } from "../snapshots/shard.ts";
import { overlaps } from "../snapshots/shard-cover.ts";
import { asPresent, type StreamEntry } from "../snapshots/snapshot.ts";
import { backupsBeforeLosses } from "../snapshots/stream-record.ts";
import { type Continuation, continuation } from "./chains.ts";
import { type ChainEnd, type Change, marginMs, type SeenChange, type SeenState } from "./change.ts";
import { withExpiredChanges } from "./expired-changes.ts";
import type { HolderCheck } from "./holders.ts";
import { followedEntry, type LogPart } from "./log-reader.ts";
import { isInSpans, lastListed, logStart } from "./log-spans.ts";

/** The newest state of a stream that can be restored. */
export interface LatestState {
  readonly entry: StreamEntry;
  /** Why newer ones may be missing, as sentences. */
  readonly warnings: readonly string[];
  /** Set if objects are missing before newer states, and none is damaged. It says what cannot be read. */
  readonly hole?: string | undefined;
  /** Set if it is the last state of a chain that the server no longer confirmed. */
  readonly end?: ChainEnd | undefined;
}

const concurrency = 16;

/** What a chain adds to the backup `base`. */
export interface Continued extends Continuation {
  readonly base: StreamEntry;
}

/** What each chain of a stream adds to its backup. Nothing, if that is damaged: whoever reads it reports that. */
export async function continuationsOf(
  repository: Repository,
  { chains, isHeld }: Pick<LogPart, "chains" | "isHeld">,
  entry: StreamEntry,
): Promise<readonly Continued[]> {
  const from = async (base: StreamEntry, chain: readonly Change[]): Promise<Continued> => ({
    ...continuation({ record: await repository.readRecord(base.record), takenAt: base.takenAt }, chain),
    base,
  });
  const movedAt = repository.site?.movedAt ?? "~";
  const ofStream = chains.get(keyOf(entry)) ?? [];
  const ofServers = entry.takenAt < movedAt ? ofStream : ofStream.filter((chain) => !isOfFormerServers(chain, movedAt));
  try {
    return await Array.fromAsync(ofServers, async (chain) => {
      const found = await from(entry, chain);
      const [first] = chain;
      // Of two backups at about the same time, the one with the later time may have fewer messages.
      const isAhead = found.cutOff && first?.number === 0 && first.previous <= entry.takenAt;
      const own = isAhead && found.changes.length === 0 && (await startOfChain(repository, first));
      return await withHeldStates(own ? await from(own, chain) : found, isHeld);
    });
  } catch (error) {
    if (isUnreadable(error)) return [];
    throw error;
  }
}

/** Cuts a chain off at the first change whose messages were in a backup that retention has removed. */
async function withHeldStates(chain: Continued, isHeld: HolderCheck): Promise<Continued> {
  const { base, changes, states, cutOff } = chain;
  for (const { heldBy, came, number } of changes) {
    if (heldBy === undefined || came.last <= base.lastSequence || (await isHeld(heldBy, keyOf(base)))) continue;
    const lastLost = states.findLast((state) => state.number >= number);
    return { ...chain, states: states.filter((state) => state.number < number), cutOff: cutOff ?? lastLost };
  }
  return chain;
}

/** A follower stops within seconds when its site moves: see `untilMoved`. */
const stopsWithinMs = 10_000;

/** A restore keeps a stream's sequences and times, so a chain of the old servers would seem to continue the new ones'. */
function isOfFormerServers(chain: readonly Change[], movedAt: string): boolean {
  const first = chain[0];
  const last = chain.at(-1);
  const beganLater = first?.number === 0 && first.previous >= movedAt;
  return !beganLater && Date.parse(last?.previous ?? "") < Date.parse(movedAt) + stopsWithinMs;
}

/** The backup that a chain's first change continues. Undefined if it is forgotten. */
async function startOfChain(repository: Repository, first: Change): Promise<StreamEntry | undefined> {
  const later = (await repository.snapshots()).filter(
    ({ time, shard }) => time.getTime() >= Date.parse(first.previous) && isInShard(first, shard),
  );
  for await (const { streams } of readableSnapshots(repository, later.slice(0, newestRuns))) {
    const entry = streams.find((one) => keyOf(one) === keyOf(first) && one.takenAt === first.previous);
    if (entry) return entry;
  }
  return undefined;
}

export const damageWarnings = ({ damaged }: LogPart): readonly string[] =>
  damaged.length === 0
    ? []
    : [`messages may be missing because continuous backup data is unreadable: ${shortNameList(damaged)}`];

/**
 * Moves each backup on to the last state that a follower has stored after it. `areLast`: no snapshot is newer. `until`:
 * the time at which these were the last backups. Throws the store's errors.
 */
export async function latestStates(
  repository: Repository,
  entries: ReadonlyMap<string, StreamEntry>,
  {
    areLast = true,
    until,
    shard,
  }: { readonly areLast?: boolean; readonly until?: Date | undefined; readonly shard?: Shard | undefined } = {},
): Promise<ReadonlyMap<string, LatestState>> {
  const mayBeMerged = !areLast && (await repository.log.begins()) !== undefined;
  const listedAt = mayBeMerged ? await lastListed(repository, until) : () => (areLast ? Number.POSITIVE_INFINITY : 0);
  const isWanted = isInSpans([...entries.values()].map((entry) => ({ entry, listedAt: listedAt(entry) })));
  const log = await repository.log.read(
    (one) => overlaps(one.shard, shard) && isWanted(one),
    areLast ? logStart(entries.values()) : undefined,
  );
  return await statesIn(repository, log, entries, until);
}

async function statesIn(
  repository: Repository,
  log: LogPart,
  entries: ReadonlyMap<string, StreamEntry>,
  until?: Date,
): Promise<ReadonlyMap<string, LatestState>> {
  const damage = damageWarnings(log);
  const states = new Map<string, LatestState>([...entries].map(([key, entry]) => [key, { entry, warnings: damage }]));
  await inParallel([...log.chains.keys()], concurrency, async (key) => {
    const base = entries.get(key);
    if (base === undefined) return;
    const found = await continuationsOf(repository, log, base);
    const newest = found
      .filter(({ states }) => states.length > 0)
      .sort(oldestFirst)
      .at(-1);
    const entry = newest ? followedEntry(newest.base, newest.states.at(-1) as SeenChange) : base;
    const end = newest?.changes.at(-1)?.end;
    const lost = found.find(({ cutOff }) => cutOff && cutOff.seen.at > entry.takenAt)?.cutOff;
    const hole =
      lost &&
      `continuous backup ran until ${timeText(lost.seen.at)}, but its data after ${timeText(entry.takenAt)} is missing`;
    const warnings = hole ? [...damage, hole] : damage;
    states.set(key, { entry, warnings, ...(damage.length === 0 && { hole }), ...(end && { end }) });
  });
  return withExpiredChanges(states, log.expired, { at: until });
}

/** Orders chains by their last states. The sequences of one that went back say nothing. */
function oldestFirst(a: Continuation, b: Continuation): number {
  const [one, other] = [a, b].map(({ states }) => (states.at(-1) as SeenChange).seen) as [SeenState, SeenState];
  const wentBack = [a, b].some(({ changes }) => changes.at(-1)?.end?.wentBack);
  return (wentBack ? 0 : one.through - other.through) || (one.at < other.at ? -1 : 1);
}

/** Like {@link latestStates}, without the warnings. */
export async function withFollowed(
  repository: Repository,
  entries: ReadonlyMap<string, StreamEntry>,
  shard?: Shard,
): Promise<Map<string, StreamEntry>> {
  return new Map([...(await latestStates(repository, entries, { shard }))].map(([key, { entry }]) => [key, entry]));
}

/** The last followed state or backup of each stream. Throws the store's errors. */
export const newestEntries = async (repository: Repository): Promise<Map<string, StreamEntry>> =>
  await withFollowed(repository, await latestEntries(repository));

/** A chain is searched for this long after the backup before a loss. Snapshots come more often than that. */
const lossWithinMs = 2 * 3_600_000;

/**
 * The last followed state before the newest loss of each stream, if the backup that found the loss has not kept it. A
 * write-only key cannot do that. `last`: the last backups. Throws the store's errors.
 */
export async function followedBeforeLosses(
  repository: Repository,
  last: Iterable<StreamEntry>,
): Promise<ReadonlyMap<string, StreamEntry>> {
  const lost = [...last].filter(({ beforeLosses }) => beforeLosses?.length);
  const begins = lost.length > 0 ? await repository.log.begins() : undefined;
  if (begins === undefined) return new Map();
  const pinned = new Map<string, StreamEntry>();
  await inParallel(lost, concurrency, async ({ record: { followed: _followed, ...place }, ...entry }) => {
    const record = await repository.readRecord(place).catch(unlessUnreadable);
    const [before] = record ? backupsBeforeLosses(entry, record) : [];
    if (!before || Date.parse(before.takenAt) + lossWithinMs < begins) return;
    const { record: older, packs, takenAt } = before;
    pinned.set(keyOf(entry), { ...asPresent(entry), record: older, packs, takenAt, beforeLosses: undefined });
  });
  if (pinned.size === 0) return pinned;
  const times = [...new Set([...pinned.values()].map(({ takenAt }) => Date.parse(takenAt)))];
  const log = await repository.log.read(({ from, until }) =>
    times.some((time) => until >= time - marginMs && from <= time + lossWithinMs),
  );
  const states = [...(await statesIn(repository, log, pinned))];
  return new Map(states.flatMap(([key, { entry }]) => (entry.record.followed ? [[key, entry]] : [])));
}

import { isDeepStrictEqual } from "node:util";
import { laterIn } from "../../backup/loss/loss-between.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { followedBeforeLosses } from "../../repository/log/latest-followed.ts";
import { isAlarming, type OpenLoss, type RestartPin } from "../../repository/losses/loss-status.ts";
import { readRestartPins } from "../../repository/losses/read-loss-status.ts";
import { keyOf, latestEntries, unlessDamaged } from "../../repository/snapshots/latest-entries.ts";
import type { LossKind } from "../../repository/snapshots/loss-record.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import {
  backupsBeforeLosses,
  type EarlierStream,
  type StreamRecord,
} from "../../repository/snapshots/stream-record.ts";
import { earlierStreams } from "../../source/backups-at.ts";
import { plainState } from "../../source/stream-state.ts";
import { newestTime } from "../../time/newest-time.ts";
import { accident, type FoundAccident, inTimeOrder, withCause, withDeletion } from "./accident.ts";
import { joinPurgeLoops, type StatesBeforeLoss, statesBeforePurge } from "./audited-purge.ts";
import { combineAll } from "./combine-accidents.ts";
import { backupsBetween, followedAround } from "./deleted-keys.ts";
import type { Search } from "./search.ts";

/** The result of `followedBeforeLosses`. */
export type Followed = ReadonlyMap<string, StreamEntry>;

/** The alarming losses that backups have recorded, newest first. */
export function reportedAccidents(search: Search, last: StreamEntry, followed?: Followed): Promise<FoundAccident[]> {
  const recorded = search.statusOf(last).losses.filter(({ backupAt }) => last.beforeLosses?.includes(backupAt));
  return pinnedAccidents(search, last, recorded, followed);
}

/** The restarts that have emptied a memory stream, once a backup has seen the stream again. */
export async function restartAccident(search: Search, last: StreamEntry): Promise<FoundAccident | undefined> {
  // A damaged record must not hide the deletion of its stream.
  const record = await search.repository.readRecord(last.record).catch(unlessDamaged);
  const pins = record ? await readRestartPins(search.repository, record, last.takenAt) : [];
  const restarts = await Array.fromAsync(pins, (pin) => accidentOfRestart(search, last, pin));
  return combineAll(restarts.filter((restart) => restart !== undefined));
}

async function accidentOfRestart(
  search: Search,
  last: StreamEntry,
  restartPin: RestartPin,
): Promise<FoundAccident | undefined> {
  const { losses } = search.statusOf(last, { restartPin });
  const restarts = losses.filter((loss) => !isAlarming(loss) && loss.backupAt === restartPin.takenAt);
  const [restart] = await pinnedAccidents(search, last, restarts);
  if (!restart || !restartPin.pinnedAt) return restart;
  // Only the snapshots say which run last found the pinned record unchanged.
  const lastRun = (await latestEntries(search.repository, new Date(restartPin.pinnedAt))).get(keyOf(last));
  const isPinned = lastRun && isDeepStrictEqual(lastRun.record, restart.states[0]?.entry.record);
  return isPinned ? { ...restart, backup: newestTime([restart.backup, lastRun.takenAt]) } : restart;
}

/** Finds the states to merge for losses whose backups the last record pins. */
async function pinnedAccidents(
  search: Search,
  last: StreamEntry,
  losses: readonly OpenLoss[],
  followed?: Followed,
): Promise<FoundAccident[]> {
  if (losses.length === 0) return [];
  const { repository } = search;
  const beforeLosses = losses.map(({ backupAt }) => backupAt);
  const end = (followed ?? (await followedBeforeLosses(repository, [{ ...last, beforeLosses }]))).get(keyOf(last));
  const record = await repository.readRecord(last.record);
  const entries = (await earlierStreams(repository, last)).toReversed();
  const open = backupsBeforeLosses({ beforeLosses }, record);
  const accidents: FoundAccident[] = [];
  for (const [index, entry] of entries.entries()) {
    const pin = open.find((candidate) => isDeepStrictEqual(candidate.record, entry.record));
    if (!pin) continue;
    const loss = last.losses?.findLast(({ backupAt }) => backupAt === pin.takenAt);
    const isPurge = pin.purge !== undefined && pin.isContinued;
    const kind = isPurge ? "messages-lost" : await kindOfPin(search, pin, entries[index - 1] ?? last);
    const { states, newest } = isPurge
      ? await statesBeforePurge(search, { pinned: entry, purge: pin.purge, seenAt: loss?.seenAt })
      : await statesBeforeLoss(search, {
          entry,
          pin,
          end,
          later: kind === "messages-lost" && index === 0 ? record : undefined,
        });
    // A quiet stream's record is older than the last run that backed it up. A followed state may be newer.
    const lastIntact = { ...newest, takenAt: newestTime([newest.takenAt, pin.takenAt]) };
    const cause = losses.find(({ backupAt }) => backupAt === pin.takenAt);
    const isCountedPurge = isPurge && pin.purge.at.length === 0 ? (true as const) : undefined;
    const found = { ...accident(kind, lastIntact, states), seenAt: loss?.seenAt ?? pin.pinnedAt, isCountedPurge };
    accidents.push(withCause(withDeletion(found, pin.deletion), cause));
  }
  return joinPurgeLoops(accidents);
}

/**
 * What an undo has to deal with. The loss record may say less: a restore can open a loss, and can replace a stream that
 * was only purged. `next`: the next state that is kept.
 */
async function kindOfPin({ repository }: Search, pin: EarlierStream, next: StreamEntry): Promise<LossKind> {
  if (pin.isContinued) return "messages-lost";
  if (pin.isRestart) return "created-anew";
  const [before, after] = await Promise.all(
    [pin, next].map(({ record }) => repository.readRecord(record).catch(unlessDamaged)),
  );
  return before && before.created === after?.created ? "went-back" : "created-anew";
}

interface PinnedState {
  readonly entry: StreamEntry;
  readonly pin: EarlierStream;
  /** The last followed state before the stream's newest loss. */
  readonly end: StreamEntry | undefined;
  /** Set if this is the newest loss, and one of messages: the last backup. */
  readonly later: StreamRecord | undefined;
}

/** The pinned backup, and the other states that have messages which the loss took. Oldest first. */
async function statesBeforeLoss(search: Search, { entry, pin, end, later }: PinnedState): Promise<StatesBeforeLoss> {
  const { repository } = search;
  // Many small deletions end no chain, but add up to a loss between two backups.
  const span = later && {
    entry,
    record: await repository.readRecord(entry.record),
    // A state before an expiry is one more source, and restores nothing.
    later: { ...laterIn(later), expired: later.config.allow_msg_ttl ? new SequenceRanges() : undefined },
    segments: later.segments,
  };
  const small = span ? await search.log.statesBefore(span) : [];
  const isEnd = end?.record.pack === entry.record.pack && end.record.offset === entry.record.offset;
  const entries = [entry, ...small.filter(({ takenAt }) => takenAt !== end?.takenAt), ...(isEnd ? [end] : [])];
  const states = entries.map(plainState);
  const during = [
    ...(pin.deletion?.during ? await backupsBetween(repository, entry, pin.deletion.during) : []),
    ...(await followedAround(repository, entry, pin.deletion?.moments)),
  ];
  // A follower continues through a mass deletion, so its last state is not intact.
  const newest = pin.deletion ? entry : (entries.at(-1) ?? entry);
  return { states: during.length > 0 ? inTimeOrder([...states, ...during]) : states, newest };
}

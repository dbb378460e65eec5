import type { ConsumerReading, CounterResult, QueueState, UnprovenReason } from "../../backup/loss/counter-rule.ts";
import { type LaterStream, laterIn, lossBetween } from "../../backup/loss/loss-between.ts";
import {
  checkCounters,
  liveQueueState,
  provesPurge,
  sessionMaxPayload,
  toQueueState,
} from "../../backup/loss/queue-evidence.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isReleased, readReleases } from "../../repository/snapshots/releases.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { isOtherBranch, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { statesAt } from "../../source/choose-state.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { plainState } from "../../source/stream-state.ts";
import { reportedConsumers } from "../swap/leader-info.ts";
import { accident, type FoundAccident } from "./accident.ts";
import { lookAtLive } from "./accident-since-backup.ts";
import { backupsNewestFirst, type Search } from "./search.ts";

/** How many messages a queue had at a backup. `time`: RFC 3339. */
export interface BacklogSample {
  readonly time: string;
  readonly messages: number;
}

/** Messages have left a queue, and Relight cannot tell whether they were finished or purged. */
export interface UnprovenRemoval {
  readonly reason: UnprovenReason;
  /** The time of the backup before the largest fall of the backlog; RFC 3339. It is a suggestion, and no evidence. */
  readonly backup: string;
  /** That backup and the most recent ones, oldest first. */
  readonly backlog: readonly BacklogSample[];
  /** Set if jobs were restored so recently that this is probably a repeated undo; RFC 3339. */
  readonly restoredAt?: string | undefined;
}

/** What the counters say about the recent history of a queue. */
export interface QueueFindings {
  /** The proven purges, the last one first. */
  readonly purges: readonly FoundAccident[];
  readonly unproven?: UnprovenRemoval | undefined;
}

export interface QueueSearch {
  readonly maxSnapshots: number;
  /** The operator has reported an accident in this queue. Without a purge, a smaller removal then counts too. */
  readonly isNamed: boolean;
}

/** A state of the queue. Only the live one has no entry. */
interface Observation {
  readonly entry?: StreamEntry | undefined;
  readonly queue: QueueState;
  /** Its consumers were read when the stream had at least this sequence. */
  readonly consumersAfter?: number | undefined;
}

/** The step from a backup or a followed state to the next state. */
interface Step {
  readonly entry: StreamEntry;
  readonly result: CounterResult;
  readonly isPurge: boolean;
  /** The time of the next state, unless that is the live one; RFC 3339. */
  readonly seenAt?: string | undefined;
  /** By how many messages the backlog fell. */
  readonly fall: number;
}

const shownBackups = 8;
const repeatedWithinMs = 3_600_000;
/** The follower reads the consumers every few states, and later readings add little. */
const maxLaterReadings = 16;

/**
 * Applies the counter rule to each step between consecutive states of a queue, so that a proof names the last state
 * before the purge. `last`: its last backup. Without `info`, it sends no request.
 */
export async function findQueuePurges(
  search: Search,
  last: StreamEntry,
  info: StreamInfo | undefined,
  { maxSnapshots, isNamed }: QueueSearch,
): Promise<QueueFindings> {
  if (!isNamed && (await search.expectsPurges(last))) return { purges: [] };
  const { steps, backlog } = await checkSteps(search, last, info, maxSnapshots);
  const isSmallRemoval = ({ result }: Step): boolean =>
    result.kind === "undelivered" || (result.kind === "unproven" && result.reason === "no-consumers");
  const large = steps.filter(({ isPurge }) => isPurge);
  const candidates = large.length === 0 && isNamed ? steps.filter(isSmallRemoval).slice(0, 1) : large;
  const releases = candidates.length > 0 ? await readReleases(search.repository) : [];
  const chosen = candidates.filter(({ entry }) => !isReleased(releases, entry));
  const purges = chosen.map(({ entry, result, seenAt }): FoundAccident => {
    const purge = { ...accident("messages-lost", entry, [{ entry }]), seenAt, isUnrecordedPurge: true } as const;
    return result.kind === "unproven" ? { ...purge, isUnclear: true } : purge;
  });
  const [largestFall] = steps
    .filter((step) => step.result.kind !== "intact" && !chosen.includes(step))
    .sort((a, b) => b.fall - a.fall);
  if (!largestFall) return { purges };
  const { entry, result } = largestFall;
  const others = backlog.slice(0, shownBackups).filter(({ time }) => time !== entry.takenAt);
  const restore = search.restores.findLast((record) => keyOf(record) === keyOf(last) && record.returned > 0);
  const isRepeat = restore !== undefined && Date.parse(last.takenAt) - Date.parse(restore.at) < repeatedWithinMs;
  const unproven: UnprovenRemoval = {
    reason: result.kind === "unproven" ? result.reason : "delivered",
    backup: entry.takenAt,
    ...(isRepeat && { restoredAt: restore.at }),
    backlog: [...others, toSample(entry)].sort((a, b) => a.time.localeCompare(b.time)),
  };
  return { purges, unproven };
}

const toSample = ({ takenAt, messages }: StreamEntry): BacklogSample => ({ time: takenAt, messages });

/** Both lists are newest first. The steps end at a restore, and where the stream was created again or went back. */
async function checkSteps(
  search: Search,
  last: StreamEntry,
  info: StreamInfo | undefined,
  maxSnapshots: number,
): Promise<{ readonly steps: readonly Step[]; readonly backlog: readonly BacklogSample[] }> {
  const { repository, session, log } = search;
  const restore = search.restores.findLast((record) => keyOf(record) === keyOf(last));
  const steps: Step[] = [];
  const backlog: BacklogSample[] = [];
  /** The states after the one that is being checked, oldest first. */
  const following: Observation[] = [];
  let later: LaterStream | undefined;
  if (info) {
    later = await lookAtLive(search, last, await repository.readRecord(last.record), info);
    const consumers = await reportedConsumers(session, info);
    const queue = later.live && liveQueueState(later.info, later.live, consumers);
    if (queue) following.push({ queue, consumersAfter: Number.POSITIVE_INFINITY });
  }

  const check = async (entry: StreamEntry, before: QueueState, next: Observation): Promise<Step> => {
    const after = next.queue;
    const fall = before.sequences.count - after.sequences.count;
    const interval = { before, after, laterReadings: readingsAfter(following), maxPayload: sessionMaxPayload(session) };
    const result = await checkCounters(interval, () => new RepositorySource(repository, plainState(entry)));
    return { entry, result, isPurge: provesPurge(result, before), seenAt: next.entry?.takenAt, fall };
  };

  let laterRecord: StreamRecord | undefined;
  for await (const { entry, record } of backupsNewestFirst(search, last, maxSnapshots)) {
    if ((later && lossBetween(record, later)) || (laterRecord && isOtherBranch(record, laterRecord))) break;
    if (restore && restore.at > (laterRecord ? entry : last).takenAt) {
      steps.push(...(await stepAcrossRestore(search, restore, entry, following[0])));
      break;
    }
    backlog.push(toSample(entry));
    const queue = toQueueState(record);
    const [spanEnd] = following;
    // The log of an old interval is read only to find the last state before a proven purge.
    const isCertain = !laterRecord || (spanEnd !== undefined && (await check(entry, queue, spanEnd)).isPurge);
    const followed = await log.queueStates({ entry, record }, laterRecord?.takenAt ?? last.takenAt, isCertain);
    for (const observation of [{ entry, queue, consumersAfter: record.consumersAfter }, ...followed].reverse()) {
      const [next] = following;
      const precedesRestore = restore !== undefined && restore.at > observation.entry.takenAt;
      if (precedesRestore) continue;
      if (next) steps.push(await check(observation.entry, observation.queue, next));
      following.unshift(observation);
    }
    [later, laterRecord] = [laterIn(record), record];
  }
  return { steps, backlog };
}

/**
 * A restore rewrites the counters, so the step across it proves nothing. It is left out if `next`, the first state
 * after the restore, still has all that was restored. `entry`: the last backup before the restore.
 */
async function stepAcrossRestore(
  { repository }: Search,
  { after, backups, movedConsumers }: RestoreRecord,
  entry: StreamEntry,
  next: Observation | undefined,
): Promise<readonly Step[]> {
  const remaining = next?.queue.sequences.countUpTo(after.lastSequence) ?? after.messages;
  // Moving a consumer restores no message, so an earlier purge may still be there.
  const fall = (movedConsumers?.length ? entry.messages : after.messages) - remaining;
  if (fall <= 0) return [];
  const [time = entry.takenAt] = backups.toSorted();
  const source = (await statesAt(repository, new Date(time), { withSafety: true })).get(keyOf(entry));
  return [{ entry: source?.entry ?? entry, result: { kind: "unproven", reason: "restored" }, isPurge: false, fall }];
}

/** The next readings of the consumers from the first of `following` on, and the newest one. Pure. */
function readingsAfter(following: readonly Observation[]): readonly ConsumerReading[] {
  const lastSequence = following[0]?.queue.lastSequence ?? 0;
  const selected = [...following.slice(0, maxLaterReadings), ...following.slice(maxLaterReadings).slice(-1)];
  return selected.flatMap(({ queue: { consumers }, consumersAfter = 0 }, index) => {
    const isAfterMessages = consumersAfter > lastSequence;
    return index > 0 || isAfterMessages ? { consumers, isAfterMessages } : [];
  });
}

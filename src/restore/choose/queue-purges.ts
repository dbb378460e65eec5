import type { UnprovenReason } from "../../backup/loss/counter-rule.ts";
import { type LaterStream, laterIn, lossBetween } from "../../backup/loss/loss-between.ts";
import { liveQueueState } from "../../backup/loss/queue-evidence.ts";
import { checkQueueSpan, type Observation, type QueueStep, showsRemoval } from "../../backup/loss/queue-steps.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { keyOf, unlessOutOfReach } from "../../repository/snapshots/latest-entries.ts";
import { isReleased, readReleases } from "../../repository/snapshots/releases.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { isOtherBranch, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { reportedConsumers } from "../swap/leader-info.ts";
import { accident, type FoundAccident } from "./accident.ts";
import { lookAtLive, readLiveExpired } from "./accident-since-backup.ts";
import { backupsNewestFirst, entryAt, type Search } from "./search.ts";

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

type Step = Pick<QueueStep, "entry" | "result" | "isPurge" | "seenAt"> & {
  /** By how many messages the backlog fell. */
  readonly fall: number;
};

const shownBackups = 8;
const repeatedWithinMs = 3_600_000;

/**
 * Applies the counter rule to the recent history of a queue. That shows a purge since `last`, its last backup, one that an
 * earlier release has not recorded, and the removals that stay unproven. Without `info`, it sends no request.
 */
export async function findQueuePurges(
  search: Search,
  last: StreamEntry,
  info: StreamInfo | undefined,
  { maxSnapshots, isNamed }: QueueSearch,
): Promise<QueueFindings> {
  if (!isNamed && (await search.expectsPurges(last))) return { purges: [] };
  const { steps, backlog } = await checkSteps(search, last, info, maxSnapshots);
  const large = steps.filter(({ isPurge }) => isPurge);
  const candidates = large.length === 0 && isNamed ? steps.filter(showsRemoval).slice(0, 1) : large;
  const releases = candidates.length > 0 ? await readReleases(search.repository) : [];
  const chosen = candidates.filter(({ entry }) => !isReleased(releases, entry));
  const purges = chosen.map(({ entry, result, seenAt }): FoundAccident => {
    const found = accident("messages-lost", entry, [{ entry }]);
    const purge = { ...found, seenAt, isCountedPurge: true, isUnrecordedPurge: true } as const;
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
  const { repository, session } = search;
  const restore = search.restores.findLast((record) => keyOf(record) === keyOf(last));
  const steps: Step[] = [];
  const backlog: BacklogSample[] = [];
  /** The states after the one that is being checked, oldest first. */
  let following: readonly Observation[] = [];
  let later: LaterStream | undefined;
  if (info) {
    later = await lookAtLive(search, last, await repository.readRecord(last.record), info);
    const consumers = await reportedConsumers(session, info);
    const queue = later.live && liveQueueState(later.info, later.live, consumers);
    if (queue) following = [{ queue, consumersAfter: Number.POSITIVE_INFINITY }];
  }

  let laterRecord: StreamRecord | undefined;
  for await (const { entry, record } of backupsNewestFirst(search, last, maxSnapshots)) {
    if ((later && lossBetween(record, later)) || (laterRecord && isOtherBranch(record, laterRecord))) break;
    if (restore && restore.at > (laterRecord ? entry : last).takenAt) {
      steps.push(...(await stepAcrossRestore(search, restore, entry, following[0])));
      break;
    }
    backlog.push(toSample(entry));
    const until = laterRecord?.takenAt ?? last.takenAt;
    const expired = laterRecord ? undefined : later && (await readLiveExpired(search, record, later));
    const span = { entry, record, until, following, expired, readsLog: !laterRecord, notBefore: restore?.at };
    // The subjects for a filtered consumer are in the messages, which an older backup may have lost.
    const checking = checkQueueSpan(search, span);
    const checked = await (laterRecord ? checking.catch(unlessOutOfReach) : checking);
    if (!checked) continue;
    steps.push(
      ...checked.steps.map((step) => ({ ...step, fall: step.before.sequences.count - step.after.sequences.count })),
    );
    ({ following } = checked);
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
  const source = await entryAt({ repository }, entry, backups.toSorted()[0] ?? entry.takenAt);
  return [{ entry: source ?? entry, result: { kind: "unproven", reason: "restored" }, isPurge: false, fall }];
}

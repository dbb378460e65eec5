// Detects purges that only the server's audit events or a queue's consumers reveal. A purged work queue looks as if its
// workers had finished all jobs, so no comparison of its messages finds that loss.
//
// Any client can forge an event, so one counts only if the stream's counters confirm it. The last state before the
// purge is then pinned, which protects it from prunes. An event has two times: `at` is when the server purged, and
// `receivedAt` is when Relight received the event.

import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { mayHaveCaused } from "../../repository/losses/record-losses.ts";
import { readAuditEvents } from "../../repository/reports/audit-events.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { auditText, summarizeEvents } from "../../repository/snapshots/loss-record.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { type EarlierStream, packsToPin, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { stateBeforePurge } from "../../source/state-before-purge.ts";
import { countText } from "../../text/text.ts";
import { newestTime } from "../../time/newest-time.ts";
import {
  type Counts,
  confirmedPurges,
  countMergedSince,
  countPurgedJobs,
  isHandledByRestore,
  uncheckedPurges,
} from "../loss/audited-purges.ts";
import { isLargeLoss } from "../loss/loss-threshold.ts";
import type { QueueStep } from "../loss/queue-steps.ts";
import type { LastBackup } from "./check-backup.ts";
import type { History } from "./decide-history.ts";
import type { Loss } from "./find-loss.ts";
import type { StoreContext } from "./store-context.ts";
import { storeFollowedState } from "./store-followed-state.ts";
import type { StoredMessages } from "./store-messages.ts";

/** What a run concludes from a stream's audit events. */
export interface CheckedPurges {
  /** The watermark for the new entry: events up to this time have been checked. */
  readonly auditedUntil: string | undefined;
  /** Set for a purge that no comparison has found. Several purges since the last check are one loss. */
  readonly loss?: { readonly note: Loss & { readonly backupAt: string }; readonly pinned: EarlierStream } | undefined;
}

interface StreamComparison {
  readonly last: LastBackup;
  /** What the ordinary loss detection has found. */
  readonly history: History;
  /** The stream as this run has just read it. */
  readonly stored: StoredMessages;
  /** The stream has been replaced or rolled back since the last backup, so their counters cannot be compared. */
  readonly hasDiverged: boolean;
  /** The purges of a queue that its consumers' counters prove, oldest first. */
  readonly counted: readonly QueueStep[];
}

/** The last stored state before `purges`: a backup, or a state from the log of a continuous backup. */
interface StateBefore extends LastBackup {
  readonly purges: readonly [AuditEvent, ...AuditEvent[]];
  /** A restore lies between this state and the purge, and may have changed the sequences. */
  readonly wasRestored: boolean;
}

/** Each search reads several snapshots and the log. */
const maxSearches = 4;

/** The stream's purges that no backup has checked. A safety backup leaves them to the next ordinary one. */
export function pendingPurges(
  { run, account, isSafety, auditEvents }: StoreContext,
  stream: string,
  events = auditEvents.get(keyOf({ account, stream })) ?? [],
): readonly AuditEvent[] {
  const entry = run.find(account, stream);
  return entry && !isSafety ? uncheckedPurges(entry, events) : [];
}

/**
 * The pending purges, reloaded if a queue has shrunk. This guards against a race: an overlapping run may have
 * reported a purge, and this run's newer entry would hide that loss. Purges after the stream was read are left to the
 * next run.
 */
async function purgesBeforeReading(context: StoreContext, stream: StreamComparison): Promise<readonly AuditEvent[]> {
  const { repository, restores, auditEvents } = context;
  const { entry } = stream.last;
  if (context.isSafety || !mayHidePurge(stream)) return pendingPurges(context, entry.stream);
  await restores.refresh();
  const knownAtStart = new Set(auditEvents.get(keyOf(entry))?.map(({ receivedAt }) => receivedAt));
  const readAtMs = Date.parse(stream.stored.info.ts ?? "");
  const isBeforeReading = (event: AuditEvent): boolean =>
    knownAtStart.has(event.receivedAt) || Date.parse(event.at) < readAtMs;
  const allEvents = await readAuditEvents(repository, restores.reports);
  const events = allEvents.filter((event) => keyOf(event) === keyOf(entry) && isBeforeReading(event));
  return pendingPurges(context, entry.stream, events);
}

/**
 * Checks the recorded purges against the stream, and pins the last state before them. That state may be older than the
 * last backup, because a backup can run between a purge and the storing of its event. Throws the store's errors.
 */
export async function checkPurges(context: StoreContext, stream: StreamComparison): Promise<CheckedPurges> {
  const audited = await checkEvents(context, stream);
  return audited.loss ? audited : { ...audited, loss: await describeCountedLoss(context, stream) };
}

async function describeCountedLoss(context: StoreContext, stream: StreamComparison): Promise<CheckedPurges["loss"]> {
  const { last, history, stored, counted } = stream;
  const [first] = counted;
  // A safety backup leaves events to the next backup, and an event knows more than the counters.
  const awaitsEvent =
    context.isSafety && pendingPurges({ ...context, isSafety: undefined }, last.entry.stream).length > 0;
  if (!first || history.pinned || awaitsEvent) return undefined;
  const { backupAt, ...pin } = await chooseBackupToPin(context, first, last);
  const count = counted.reduce((sum, { result }) => sum + (result.kind === "undelivered" ? result.count : 0), 0);
  const text = `the stream lost at least ${countText(count, "message")} that its consumers had not received. Its limits do not explain the loss`;
  const purge = {
    at: [],
    states: counted.map(({ entry }) => entry.takenAt),
    survivors: encodeSurvivingJobs({ through: counted.at(-1)?.before.lastSequence ?? 0 }, stored),
    followedAt: first.entry.takenAt > backupAt ? first.entry.takenAt : undefined,
  };
  return {
    note: { code: "messages-lost", text, backupAt },
    pinned: { ...pin, isContinued: true, reason: text, purge },
  };
}

async function checkEvents(context: StoreContext, stream: StreamComparison): Promise<CheckedPurges> {
  const { last } = stream;
  const pending = await purgesBeforeReading(context, stream);
  if (pending.length === 0) return { auditedUntil: last.entry.auditedUntil };

  const auditedUntil = newestTime(pending.map(({ receivedAt }) => receivedAt));
  if (streamMatcher(context.expectPurges)(last.record)) return { auditedUntil };
  const restores = context.restores.since(last.entry);
  const unexplained = pending.filter(
    (purge) => !isHandledByRestore(purge, last.entry, restores) && !isFoundByComparison(purge, stream),
  );
  const stateBefore = await findStateBefore(context, stream, unexplained);
  if (!stateBefore) return { auditedUntil };
  return { auditedUntil, loss: describeLoss(stream, stateBefore, await chooseBackupToPin(context, stateBefore, last)) };
}

function describeLoss(
  stream: StreamComparison,
  stateBefore: StateBefore,
  { backupAt, ...pin }: BackupPin,
): CheckedPurges["loss"] {
  const { entry, record, purges } = stateBefore;
  // The state before the purge may be only in the log of a continuous backup, with an older backup pinned instead.
  const isOnlyInLog = entry.takenAt > backupAt;
  const isComparable = isComparableQueue(stateBefore, stream);

  const summary = summarizeEvents(purges);
  const canCountJobs = isComparable && !summary.isRepeated && !isOnlyInLog;
  const audit = canCountJobs ? { ...summary, jobs: countPurgedJobs(summary, record, stream.stored) } : summary;

  const lastPurgeTime = purges.at(-1)?.at ?? audit.at;
  const purge = {
    at: [...new Set([audit.at, lastPurgeTime])],
    survivors: isComparable ? encodeSurvivingJobs(record, stream.stored) : undefined,
    subjects: audit.subjects,
    followedAt: isOnlyInLog ? entry.takenAt : undefined,
  };
  const text = `the stream ${auditText(audit)}`;
  const pinned = { ...pin, isContinued: true, reason: text, purge };
  return { note: { code: "messages-lost", text, backupAt, audit }, pinned };
}

/** An undo must not restore the jobs that survived the purge, even if workers have finished them by then. */
function encodeSurvivingJobs(
  beforePurge: Pick<StreamRecord, "through">,
  afterPurge: StoredMessages,
): string | undefined {
  const sequences = afterPurge.live.upTo(beforePurge.through);
  return sequences.count > 0 ? Buffer.from(sequences.toBytes()).toString("base64") : undefined;
}

/** Whether a queue has shrunk so much that a purge could explain it as well as acknowledgements. */
function mayHidePurge({ last: { record }, stored: { info } }: StreamComparison): boolean {
  const countWithoutRemovals = record.state.messages + (info.state.last_seq - record.state.last_seq);
  return (
    removesAcknowledged(info.config) && isLargeLoss(countWithoutRemovals - info.state.messages, countWithoutRemovals)
  );
}

/** Whether the purge is already reported as an ordinary loss. The commit attaches the event to that loss. */
function isFoundByComparison(purge: AuditEvent, { last, history, stored }: StreamComparison): boolean {
  const wasRecreated = stored.info.created !== last.record.created;
  const isFoundNow = wasRecreated || history.notes.some(({ code }) => code === "messages-lost");
  if (isFoundNow) return !removesAcknowledged(last.record.config);
  const candidates = (last.entry.losses ?? []).filter(({ audit }) => audit === undefined || audit.at === purge.at);
  return candidates.some((loss) => mayHaveCaused(purge, loss));
}

/** Finds the oldest purge that the stream's counters confirm, and the last stored state before it. */
async function findStateBefore(
  context: StoreContext,
  stream: StreamComparison,
  purges: readonly AuditEvent[],
): Promise<StateBefore | undefined> {
  const { last: lastBackup, hasDiverged } = stream;
  // The counters of a replaced stream say nothing about the purged one, so its last backup stands in.
  const countsAfter = countsOf(hasDiverged ? lastBackup.record : stream.stored.info);
  for (const [index, purge] of purges.slice(0, maxSearches).entries()) {
    // Damage to an earlier state must not hide the purge.
    const earlierState = await readStateBefore(context, lastBackup, purge.at).catch(unlessUnreadable);
    const stateBefore = earlierState ?? lastBackup;
    // The loss of the whole stream pins the last backup anyway.
    if (hasDiverged && stateBefore.entry.takenAt >= lastBackup.entry.takenAt) return undefined;

    const restores = context.restores.records.filter((restore) => keyOf(restore) === keyOf(lastBackup.entry));
    const restore = restores.findLast(({ at }) => at > stateBefore.entry.takenAt && at <= purge.receivedAt);
    const { messages, lastSequence } = restore?.after ?? countsOf(stateBefore.record);
    const countsBefore = { lastSequence, messages: messages + countMergedSince(purge, stateBefore.record, restores) };
    const [oldestConfirmed, ...later] = confirmedPurges(purges.slice(index), countsBefore, countsAfter);
    // If only later purges are confirmed, a later iteration finds the state before those.
    if (oldestConfirmed === purge)
      return { ...stateBefore, purges: [purge, ...later], wasRestored: restore !== undefined };
  }
  return undefined;
}

const countsOf = ({ state }: Pick<StreamRecord, "state">): Counts => ({
  messages: state.messages,
  lastSequence: state.last_seq,
});

async function readStateBefore(
  { repository }: StoreContext,
  last: LastBackup,
  purgedAt: string,
): Promise<LastBackup | undefined> {
  const entry = await stateBeforePurge(repository, last.entry, purgedAt);
  return entry && { entry, record: await repository.readRecord(entry.record) };
}

/** `takenAt` is the record's time, and `backupAt` the entry's. They differ if an unchanged stream reused its record. */
type BackupPin = Pick<EarlierStream, "record" | "packs" | "takenAt"> & { readonly backupAt: string };

/** A state is a base backup, plus any changes from the log of a continuous backup. Only a backup can be pinned. */
async function chooseBackupToPin(
  context: StoreContext,
  { entry }: Pick<StateBefore, "entry">,
  lastBackup: LastBackup,
): Promise<BackupPin> {
  const { repository, run } = context;
  const { followed: logPosition, ...baseLocation } = entry.record;
  const baseEntry = { ...entry, record: baseLocation, takenAt: logPosition?.since ?? entry.takenAt };
  const baseRecord = await repository.readRecord(baseLocation);
  const basePin = pinFor(baseEntry, baseRecord);

  // Retention may have just deleted the base backup.
  const isBaseAvailable = await run.canPin({ ...baseEntry, packs: basePin.packs });
  if (!isBaseAvailable) return pinFor(lastBackup.entry, lastBackup.record);
  if (!logPosition) return basePin;

  // The log expires, so save its state as an ordinary backup. A write-only key cannot do that.
  if (!repository.readsMessages) return basePin;
  const logState = { entry, base: { ...baseEntry, lastSequence: baseRecord.through }, isGone: false };
  const savedEntry = await storeFollowedState(context, logState).catch(unlessUnreadable);
  if (!savedEntry) return basePin;
  return pinFor(savedEntry, await repository.readRecord(savedEntry.record));
}

const pinFor = (entry: StreamEntry, record: StreamRecord): BackupPin => ({
  record: entry.record,
  packs: packsToPin(record),
  takenAt: record.takenAt,
  backupAt: entry.takenAt,
});

/** Whether both states list a queue's jobs exactly, and under the same sequences. */
function isComparableQueue(
  { record, wasRestored }: StateBefore,
  { stored, history, hasDiverged }: StreamComparison,
): boolean {
  const mayBeRenumbered = wasRestored || hasDiverged || history.pinned?.restoredAt !== undefined;
  return removesAcknowledged(record.config) && !mayBeRenumbered && stored.exactThrough === undefined;
}

import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { readAuditEvents } from "../../repository/reports/audit-events.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { auditText, summarizeEvents } from "../../repository/snapshots/loss-record.ts";
import { mayHaveCaused } from "../../repository/snapshots/record-losses.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { type EarlierStream, packsToPin, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { stateBeforePurge } from "../../source/state-before-purge.ts";
import { newestTime } from "../../time/newest-time.ts";
import {
  type Counts,
  confirmedPurges,
  countPurgedJobs,
  isHandledByRestore,
  uncheckedPurges,
} from "../loss/audited-purges.ts";
import { isLargeLoss } from "../loss/loss-threshold.ts";
import type { LastBackup } from "./check-backup.ts";
import type { History } from "./decide-history.ts";
import type { Loss } from "./find-loss.ts";
import type { StoreContext } from "./store-context.ts";
import { storeFollowedState } from "./store-followed-state.ts";
import type { StoredMessages } from "./store-messages.ts";

/** What a run concludes from a stream's audit events. */
export interface CheckedPurges {
  /** For the new entry. */
  readonly auditedUntil: string | undefined;
  /** Set for a purge that no comparison has found. Several purges since the last check are one loss. */
  readonly loss?: { readonly note: Loss & { readonly backupAt: string }; readonly pinned: EarlierStream } | undefined;
}

interface ReadStream {
  readonly last: LastBackup;
  readonly history: History;
  readonly stored: StoredMessages;
  /** The stream has been replaced or rolled back since the last backup, so their counters cannot be compared. */
  readonly hasDiverged: boolean;
}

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
 * Another run may have recorded a purge since this one began, and this run's later entry would hide that loss. So a
 * queue that has shrunk needs the newest events, but only those of purges before it was read.
 */
async function purgesBeforeReading(context: StoreContext, stream: ReadStream): Promise<readonly AuditEvent[]> {
  const { repository, restores, auditEvents } = context;
  const { entry } = stream.last;
  if (context.isSafety || !mayHidePurge(stream)) return pendingPurges(context, entry.stream);
  await restores.refresh();
  const atStart = new Set(auditEvents.get(keyOf(entry))?.map(({ receivedAt }) => receivedAt));
  const readAtMs = Date.parse(stream.stored.info.ts ?? "");
  const events = (await readAuditEvents(repository, restores.reports)).filter(
    (event) => keyOf(event) === keyOf(entry) && (atStart.has(event.receivedAt) || Date.parse(event.at) < readAtMs),
  );
  return pendingPurges(context, entry.stream, events);
}

/**
 * Checks the recorded purges against the stream, and pins the last state before them. That state may be older than the
 * last backup, because a backup can run between a purge and the storing of its event. Throws the store's errors.
 */
export async function checkPurges(context: StoreContext, stream: ReadStream): Promise<CheckedPurges> {
  const { last } = stream;
  const pending = await purgesBeforeReading(context, stream);
  if (pending.length === 0) return { auditedUntil: last.entry.auditedUntil };

  const auditedUntil = newestTime(pending.map(({ receivedAt }) => receivedAt));
  if (streamMatcher(context.expectPurges)(last.record)) return { auditedUntil };
  const restores = context.restores.since(last.entry);
  const unexplained = pending.filter(
    (purge) => !isHandledByRestore(purge, last.entry, restores) && !isFoundByComparison(purge, stream),
  );
  const before = await findStateBefore(context, stream, unexplained);
  if (!before) return { auditedUntil };

  const { backupAt, ...kept } = await keepState(context, before, last);
  const { stored } = stream;
  const summary = summarizeEvents(before.purges);
  const followedAt = before.entry.takenAt > backupAt ? before.entry.takenAt : undefined;
  const isComparable = isComparableQueue(before, stream);
  const isCountable = isComparable && !summary.isRepeated && followedAt === undefined;
  const audit = isCountable ? { ...summary, jobs: countPurgedJobs(summary, before.record, stored) } : summary;
  const survivors = stored.live.upTo(before.record.through);
  const purge = {
    at: [...new Set([audit.at, before.purges.at(-1)?.at ?? audit.at])],
    survivors: isComparable && survivors.count > 0 ? Buffer.from(survivors.toBytes()).toString("base64") : undefined,
    subjects: audit.subjects,
    followedAt,
  };
  const text = `the stream ${auditText(audit)}`;
  const pinned = { ...kept, isContinued: true, reason: text, purge };
  return { auditedUntil, loss: { note: { code: "messages-lost", text, backupAt, audit }, pinned } };
}

function mayHidePurge({ last: { record }, stored: { info } }: ReadStream): boolean {
  const total = record.state.messages + (info.state.last_seq - record.state.last_seq);
  return removesAcknowledged(info.config) && isLargeLoss(total - info.state.messages, total);
}

/** Such a loss gets the event as its evidence when the run commits. No comparison finds the purge of a queue. */
function isFoundByComparison(purge: AuditEvent, { last, history, stored }: ReadStream): boolean {
  if (removesAcknowledged(last.record.config)) return false;
  if (history.notes.some(({ code }) => code === "messages-lost")) return true;
  const open = last.entry.losses?.filter(({ audit }) => audit === undefined || audit.at === purge.at) ?? [];
  return stored.info.created !== last.record.created || open.some((loss) => mayHaveCaused(purge, loss));
}

async function findStateBefore(
  context: StoreContext,
  stream: ReadStream,
  purges: readonly AuditEvent[],
): Promise<StateBefore | undefined> {
  const { last, stored, hasDiverged } = stream;
  const current: Counts = { messages: stored.info.state.messages, lastSequence: stored.info.state.last_seq };
  for (const [index, purge] of purges.slice(0, maxSearches).entries()) {
    // Damage to an earlier state must not hide the purge.
    const state = (await readStateBefore(context, last, purge.at).catch(unlessUnreadable)) ?? last;
    // The loss of the whole stream pins the last backup anyway.
    if (hasDiverged && state.entry.takenAt >= last.entry.takenAt) return undefined;
    const restore = context.restores.records.findLast(
      (record) =>
        keyOf(record) === keyOf(last.entry) && record.at > state.entry.takenAt && record.at <= purge.receivedAt,
    );
    const [first, ...later] = confirmedPurges(
      purges.slice(index),
      restore?.after ?? countsOf(state.record),
      hasDiverged ? countsOf(last.record) : current,
    );
    if (first === purge) return { ...state, purges: [first, ...later], wasRestored: restore !== undefined };
  }
  return undefined;
}

const countsOf = ({ state }: StreamRecord): Counts => ({ messages: state.messages, lastSequence: state.last_seq });

async function readStateBefore(
  { repository }: StoreContext,
  last: LastBackup,
  purgedAt: string,
): Promise<LastBackup | undefined> {
  const entry = await stateBeforePurge(repository, last.entry, purgedAt);
  return entry && { entry, record: await repository.readRecord(entry.record) };
}

type KeptState = Pick<EarlierStream, "record" | "packs" | "takenAt"> & { readonly backupAt: string };

/**
 * The log expires, so a followed state becomes an ordinary backup. A write-only key cannot do that, and keeps the backup
 * that the state builds on. If retention has just deleted that too, only the last backup is left.
 */
async function keepState(context: StoreContext, { entry }: StateBefore, last: LastBackup): Promise<KeptState> {
  const { repository, run } = context;
  const { followed, ...place } = entry.record;
  const base = { ...entry, record: place, takenAt: followed?.since ?? entry.takenAt };
  const baseRecord = await repository.readRecord(place);
  const kept = keptState(base, baseRecord, last);
  if (!(await run.canReuse({ ...base, packs: kept.packs }))) return keptState(last.entry, last.record, last);
  if (!followed || !repository.readsMessages) return kept;
  const state = { entry, base: { ...base, lastSequence: baseRecord.through }, isGone: false };
  const stored = await storeFollowedState(context, state).catch(unlessUnreadable);
  return stored ? keptState(stored, await repository.readRecord(stored.record), last) : kept;
}

const keptState = (entry: StreamEntry, record: StreamRecord, last: LastBackup): KeptState => ({
  record: entry.record,
  packs: packsToPin(record, last.record),
  takenAt: record.takenAt,
  backupAt: entry.takenAt,
});

/** Whether both states list a queue's jobs exactly, and under the same sequences. */
function isComparableQueue(
  { record, wasRestored }: StateBefore,
  { stored, history, hasDiverged }: ReadStream,
): boolean {
  const mayBeRenumbered = wasRestored || hasDiverged || history.pinned?.restoredAt !== undefined;
  return removesAcknowledged(record.config) && !mayBeRenumbered && stored.exactThrough === undefined;
}

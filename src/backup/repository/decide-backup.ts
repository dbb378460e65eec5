// Builds a changed stream's new record and snapshot entry from what the run has observed. Everything here is pure.
//
// Two stored fields protect lost data. `entry.beforeLosses` lists the open losses, each as the time of the last backup
// before it. `record.before` pins earlier backups, so that no prune deletes their packs.

import { isBucketName } from "../../archive/read/bucket-content.ts";
import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { joinSubjects } from "../../repository/snapshots/audit-event.ts";
import type { Removal, Uncompared } from "../../repository/snapshots/finding.ts";
import { continuesIncident } from "../../repository/snapshots/loss-record.ts";
import type { Compared, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import {
  type EarlierStream,
  packsToPin,
  type StoredConsumer,
  type StreamRecord,
} from "../../repository/snapshots/stream-record.ts";
import { countText } from "../../text/text.ts";
import type { ConsumersBefore, ConsumersNow } from "../loss/former-consumers.ts";
import { limitsLowered } from "../loss/limits-lowered.ts";
import type { CheckedBackup } from "./check-backup.ts";
import type { CheckedPurges } from "./check-purges.ts";
import { extendMassDeletion, type KeyFindings } from "./classify-keys.ts";
import { comparedInFull, markComparisonOverdue } from "./comparison-slice.ts";
import { skippingText } from "./consumers-ahead.ts";
import type { History } from "./decide-history.ts";
import { lastBackupOf, type StreamInspection, sameStreamBackup } from "./decide-reading.ts";
import { withoutExpiredHistory } from "./expired-history.ts";
import type { Loss } from "./find-loss.ts";
import type { MergedSegments } from "./merge-segments.ts";
import { withoutSpentPins } from "./spent-pins.ts";
import type { StoreContext } from "./store-context.ts";
import type { StoredMessages } from "./store-messages.ts";

/** What a run knows of a stream once its messages are stored. */
export interface Reading {
  readonly stored: StoredMessages;
  /** The verdict on the last backup, which reading the stream may have changed. */
  readonly checked: CheckedBackup | undefined;
  readonly keys: KeyFindings;
  /** Undefined if nothing is known of an earlier backup. */
  readonly history: History | undefined;
  readonly purges?: CheckedPurges | undefined;
  /** Those that no loss covers. */
  readonly removals?: readonly Removal[] | undefined;
  readonly uncompared?: Uncompared | undefined;
  readonly positions?: Pick<StreamRecord, "former" | "narrowed"> | undefined;
  readonly merged: MergedSegments;
  /** Set if messages were taken from the backups that a restore used, instead of being read. */
  readonly compared?: Compared | undefined;
}

type RunFacts = Pick<StoreContext, "account" | "started" | "isSafety"> &
  Pick<StreamRecord, "stream" | "serverVersion" | "serverId"> & {
    /** The process that has the stream, if the backup is connected to it and it is in no cluster. */
    readonly standaloneServerId?: string | undefined;
  };

export interface NewBackup {
  readonly record: StreamRecord;
  /** It lacks the location of the record, which is not stored yet. */
  readonly entry: Omit<StreamEntry, "record" | "packs">;
}

/** The new record and entry of a stream that has changed. Pure. */
export function decideBackup(run: RunFacts, inspection: StreamInspection, reading: Reading): NewBackup {
  const { account, stream, isSafety } = run;
  const { consumers, restores } = inspection;
  const { stored, history, keys, purges, merged } = reading;
  const { info, takenAt, live, through, exactThrough, renamedAfter, marks } = stored;
  const last = history?.isExpectedDeletion ? undefined : lastBackupOf(inspection);
  const isFirstBackup = inspection.lastEntry === undefined || history?.isExpectedDeletion === true;
  const continued = sameStreamBackup(last, reading.checked);
  const { openLosses, pins } = decideLossesAndPins(inspection, reading, run.started);
  // A consumer's `carriedState` lists acknowledgements from an earlier backup. After a rollback or a restore, its
  // sequences may belong to other messages.
  const keepsHistory = continued !== undefined && restores.length === 0;

  const record: StreamRecord = {
    account,
    stream,
    created: info.created,
    serverVersion: run.serverVersion,
    config: withoutAside(info.config),
    state: withoutDeleted(info.state),
    consumers: keepsHistory ? consumers : consumers.map(withoutCarriedState),
    consumersAfter: sequenceOfConsumers(inspection, info),
    cluster: info.cluster?.name,
    takenAt,
    serverTime: info.ts,
    live,
    through,
    previous: isFirstBackup ? null : last && { created: last.record.created, through: last.record.through },
    exactThrough,
    renamedAfter,
    marks,
    segments: merged.segments,
    pages: last?.record.pages,
    before: pins,
    keyLevel: keys.level,
    lowered: continued && limitsLowered(continued, info.config, takenAt, restores),
    ...reading.positions,
    serverId: info.config.storage === "memory" ? run.serverId : run.standaloneServerId,
  };

  // A backup that had to read past its planned end holds several values of some keys, which must not be counted.
  const hasReplacedValues = exactThrough !== undefined && overwritesMessages(info.config);
  const auditedUntil = purges?.auditedUntil ?? inspection.lastEntry?.auditedUntil;
  const entry = {
    account,
    stream,
    takenAt,
    vanishedAt: null,
    beforeLosses: openLosses.length > 0 ? openLosses : undefined,
    messages: hasReplacedValues ? info.state.messages : live.count,
    lastSequence: through,
    compared: comparedAfter(reading, run.started),
    isSafety,
    ...(auditedUntil && { auditedUntil }),
  };
  return { record, entry };
}

/** The two states from which `readLostPositions` tells what has happened to the consumers. Pure. */
export function consumerStates(
  inspection: StreamInspection,
  { stored: { info, live, takenAt }, checked, history }: Pick<Reading, "stored" | "checked" | "history">,
): readonly [ConsumersBefore | undefined, ConsumersNow] {
  const { consumers, ahead, restores } = inspection;
  const last = history?.isExpectedDeletion ? undefined : lastBackupOf(inspection);
  const before = last && { record: last.record, takenAt: last.entry.takenAt, restores };
  const isContinued = sameStreamBackup(last, checked) !== undefined;
  return [before, { config: info.config, consumers, ahead, sequences: live, isContinued, at: takenAt }];
}

/** Both lists are sorted newest first. */
function decideLossesAndPins(inspection: StreamInspection, reading: Reading, now: string) {
  const { history, purges } = reading;
  let losses = history?.beforeLosses ?? inspection.lastEntry?.beforeLosses ?? [];
  let pins = pinnedBackups(inspection, reading, now);
  if (purges?.loss) {
    losses = [...new Set([purges.loss.note.backupAt, ...losses])].sort().reverse();
    pins = addPurgePin(pins, { ...purges.loss.pinned, pinnedAt: now });
  }
  // A loss expires once `max_age` would have removed its messages anyway.
  const openLosses = losses.filter((time) => !inspection.expired.has(time));
  pins = withoutExpiredHistory(pins, losses, inspection.expired);
  // Only an open loss may list missing packs. Any other pin of them would fail the commit of this and every later run.
  const isMissing = (pack: string): boolean => inspection.missingPacks?.includes(pack) ?? false;
  if (openLosses.length === 0) pins = pins.filter(({ record, packs }) => ![record.pack, ...packs].some(isMissing));
  return { openLosses, pins: inspection.hasSpentPins ? withoutSpentPins(pins, openLosses, now) : pins };
}

/** The pins of the last record, and a new one if the history asks for it. */
function pinnedBackups(
  { lastEntry, intact, loss }: StreamInspection,
  { history, keys }: Reading,
  now: string,
): readonly EarlierStream[] {
  if (!lastEntry || history?.isExpectedDeletion) return [];
  if (!intact) {
    const { record, packs, takenAt } = lastEntry;
    return history?.pinned ? [{ record, packs, takenAt, ...history.pinned, pinnedAt: now }] : [];
  }
  const { record, isWhole } = intact;
  if (!history?.pinned) return extendMassDeletion(record.before, keys);

  // Older pins list their own packs. A damaged record is truncated, so only its entry still lists all packs.
  const packs = isWhole ? packsToPin(record) : lastEntry.packs;
  // `start` is set if a mass deletion of keys began before the last backup. It is the backup before that deletion.
  const backup = history.start ?? {
    record: lastEntry.record,
    packs,
    takenAt: record.takenAt,
    followed: loss?.followed,
  };
  const olderPins = history.pinned.isRestart ? pinsAfterRestart(record, lastEntry.takenAt) : record.before;
  const pinnedAt = history.pinned.restoredAt === undefined ? now : undefined;
  return [{ ...backup, ...history.pinned, pinnedAt }, ...olderPins];
}

/**
 * A memory stream keeps only the pin of its latest restart. A bucket in a crash loop also keeps that of the first one,
 * because the backups in between have only what the application wrote after its restarts.
 */
function pinsAfterRestart({ stream, before }: StreamRecord, backupAt: string): readonly EarlierStream[] {
  const restarts = before.filter((pin) => pin.isRestart);
  const isCrashLoop = isBucketName(stream) && continuesIncident(restarts[0]?.pinnedAt, backupAt);
  return before.filter((pin) => !pin.isRestart || (isCrashLoop && pin === restarts.at(-1)));
}

/** Pins the backup before a purge. If it is pinned already, the two pins are merged. */
function addPurgePin(pins: readonly EarlierStream[], added: EarlierStream): readonly EarlierStream[] {
  const existing = pins.find(({ takenAt }) => takenAt === added.takenAt);
  const others = pins.filter(({ takenAt }) => takenAt !== added.takenAt);
  const purges = [existing?.purge, added.purge].filter((purge) => purge !== undefined);
  const purgeTimes = [...new Set(purges.flatMap(({ at }) => at))].sort();
  const merged = {
    ...added,
    ...existing,
    purge: { ...existing?.purge, ...added.purge, at: purgeTimes, subjects: joinSubjects(purges) },
  };
  return [merged, ...others].sort((a, b) => b.takenAt.localeCompare(a.takenAt));
}

/** How far the rolling comparison with the server has got. Messages that were just read count as compared. */
function comparedAfter({ stored, checked, merged, compared: reused }: Reading, started: string): Compared {
  if (reused) return reused;
  const keepsOldMessages = !stored.isAllRead && (checked?.kind === "unread" || checked?.kind === "confirmed");
  const compared = keepsOldMessages ? checked.compared : comparedInFull(started);
  return merged.differs ? markComparisonOverdue(compared) : compared;
}

/**
 * The stream's last sequence before its consumers were read. Undefined if a consumer did not respond, or the stream
 * was recreated meanwhile.
 */
export function sequenceOfConsumers(
  { beforeConsumers, consumers, missing }: StreamInspection,
  info: StreamInfo,
): number | undefined {
  const isKnown = consumers.length > 0 && missing.length === 0 && beforeConsumers.created === info.created;
  return isKnown ? Math.min(beforeConsumers.state.last_seq, info.state.last_seq) : undefined;
}

const withoutCarriedState = ({ carriedState: _dropped, ...consumer }: StoredConsumer): StoredConsumer => consumer;

/** The record's `live` field holds the same information more compactly. */
const withoutDeleted = ({ deleted: _deleted, ...state }: StreamState): StreamState => state as StreamState;

/** The warnings and losses to report for a stream. An unchanged stream has no `reading`. Pure. */
export function collectStreamFindings(
  { missing, unlistedConsumers, ahead }: StreamInspection,
  record: StreamRecord | undefined,
  reading?: Reading,
): readonly Loss[] {
  const notes: Loss[] = [];
  if (missing.length > 0) {
    const text = `${missing.length === 1 ? "consumer" : "consumers"} ${missing.join(", ")} did not respond. Consumer state from the last backup, if any, was kept`;
    notes.push({ code: "consumers-missing", text });
  }
  if (unlistedConsumers) {
    const text = `skipped ${countText(unlistedConsumers, "new consumer")} (consumers could not be listed)`;
    notes.push({ code: "consumers-missing", text });
  }
  notes.push(...(reading?.history?.notes ?? []));
  if (reading?.purges?.loss) notes.push(reading.purges.loss.note);
  if (reading?.stored.incomplete) notes.push({ code: "incomplete", text: reading.stored.incomplete });
  const skipping = skippingText(ahead, record?.former);
  if (skipping) notes.push({ code: "consumer-ahead", text: skipping });
  return notes;
}

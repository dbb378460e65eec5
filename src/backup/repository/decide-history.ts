// Distinguishes data loss from the effects of a restore. It first evaluates the stream as if nothing had been restored,
// and then removes the findings that a confirmed restore explains.
//
// A loss is identified by the time of the last backup before it. That backup is pinned, which protects it from prunes,
// and the loss stays open until a restore undoes it or the operator releases it.

import type { StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { lossesToCarry } from "../../repository/losses/loss-status.ts";
import type { Difference } from "../../repository/reports/differences.ts";
import { onlyPublishes, type RestoreRecord } from "../../repository/restores/restore-records.ts";
import { tailText } from "../../repository/restores/restore-text.ts";
import { type RestoredTail, tailOf } from "../../repository/restores/restored-tails.ts";
import { asPresent, mayHaveLoss, type StreamEntry, wasMissing } from "../../repository/snapshots/snapshot.ts";
import type { EarlierStream, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { timeText } from "../../text/text.ts";
import type { LossKind } from "../loss/compare-states.ts";
import { lostAtRestart } from "../loss/lost-at-restart.ts";
import type { CheckedBackup, LastBackup } from "./check-backup.ts";
import type { CheckedRestores, SeenAfterRestore } from "./check-restores.ts";
import type { KeyFindings } from "./classify-keys.ts";
import { divergenceLoss, type Loss } from "./find-loss.ts";

/**
 * Why a backup is pinned. `isContinued`: a reader may join it with later backups. `deletion`: a mass deletion of keys
 * followed it. `isRestart`: a server restart has emptied the memory stream since.
 */
type Pin = Pick<EarlierStream, "isContinued" | "reason" | "restoredAt" | "deletion" | "isRestart">;

/** What has happened to a stream since its last backup, and what follows for that backup. */
export interface History {
  /** What the run reports. */
  readonly notes: readonly Loss[];
  /** The backups that the server contradicts. */
  readonly difference?: Difference | undefined;
  /** Set if the last backup is kept until it is released. */
  readonly pinned?: Pin | undefined;
  /** Set if another backup is pinned instead: the one before a mass deletion began, or a later one that is unreadable. */
  readonly start?: KeyFindings["start"];
  /** The stream was deleted as expected and created again, so the new backup inherits nothing. */
  readonly isExpectedDeletion?: true | undefined;
  /** The open losses, newest first. */
  readonly beforeLosses: readonly string[];
}

export interface ObservedStream extends SeenAfterRestore {
  /** The result of comparing the last backup's messages with the server. */
  readonly checked: CheckedBackup | undefined;
  /** A loss of messages that a continuous backup has stored after the last backup. */
  readonly followedLoss?: Loss | undefined;
  readonly keys: KeyFindings;
}

export interface HistoryFacts extends ObservedStream {
  /** The loss of messages of the last backup, if the stream continues it. */
  readonly lost: Loss | undefined;
  /** The last record with all its messages. That of a damaged backup ends before the damage, and may look empty. */
  readonly untruncated?: StreamRecord | undefined;
  /** The records of the restores since the last backup, confirmed or not. */
  readonly restores: readonly RestoreRecord[];
  readonly tails: readonly RestoredTail[] | undefined;
  /** The stream's server process, if the backup is connected to it. */
  readonly serverId: string | undefined;
  /** RFC 3339. */
  readonly now: string;
}

/**
 * Whether to reload the restore records first. This guards against a race: a restore may have begun after this run,
 * and later runs ignore restores that are older than the last backup. Pure.
 */
export const needsRefresh = (backup: LastBackup, facts: HistoryFacts): boolean =>
  hasAnomaly(withoutRestores(backup, facts), facts) || mayHaveLoss(backup.entry);

const hasAnomaly = ({ notes }: History, { isContinued }: HistoryFacts): boolean => notes.length > 0 || !isContinued;

/** What a run reports of a stream, whether its last backup is pinned, and which losses stay open. Pure. */
export function decideHistory(backup: LastBackup, facts: HistoryFacts, restoreCheck: CheckedRestores): History {
  const unexplained = withoutRestores(backup, facts);
  if (restoreCheck.kind === "none") return unexplained;
  // The restored messages are gone again. Report that, unless the comparison has already pinned the last backup.
  if (restoreCheck.kind === "lost")
    return unexplained.pinned ? unexplained : { ...unexplained, notes: [restoreCheck.loss] };

  const isUndone = (lossTime: string): boolean => restoreCheck.all.some(({ undoes }) => undoes.includes(lossTime));
  const explainsChanges = isUndone(backup.entry.takenAt) || isDeliberateRewrite(restoreCheck.last, backup);
  if (explainsChanges) {
    const explained = historyAfterRestore(backup, facts, restoreCheck, unexplained);
    return onlyPublishes(restoreCheck.last) ? explained : withKeyLoss(backup, facts, explained);
  }
  // This run's findings stand, but the restores may have undone earlier losses.
  const purge = unexplained.pinned ? undefined : purgeBeforeReset(backup, restoreCheck.all);
  const found = purge ? reportFindings(backup, facts, purge) : unexplained;
  return { ...found, beforeLosses: found.beforeLosses.filter((lossTime) => !isUndone(lossTime)) };
}

/** The reset of a consumer rewrites the counters that prove a queue's purge, so only its record still shows that. */
function purgeBeforeReset({ entry, record }: LastBackup, restores: readonly RestoreRecord[]): Loss | undefined {
  const hasReset = restores.some(({ movedConsumers = [] }) => movedConsumers.length > 0);
  if (!hasReset || !removesAcknowledged(record.config) || wasMissing(entry)) return undefined;
  if (!lossesToCarry(entry, restores).includes(entry.takenAt)) return undefined;
  const text = "the stream lost messages that its consumers had not received. Its limits do not explain the loss";
  return { code: "messages-lost", text };
}

/**
 * The history of a stream none of whose records can be read. Its snapshot entry still shows a deletion or reused
 * sequences, and another repository may have the backup. Undefined if it shows neither. Pure.
 */
export function decideWithoutRecord(entry: StreamEntry, { config, state }: StreamInfo): History | undefined {
  const isFirstMessageNew = state.messages > 0 && Date.parse(state.first_ts) > Date.parse(entry.takenAt);
  const reusesSequences =
    state.last_seq < entry.lastSequence || (isFirstMessageNew && state.first_seq <= entry.lastSequence);
  // Only the record could tell a memory stream's loss from a restart.
  const isLost = wasMissing(entry) ? !entry.isRestart : reusesSequences && config.storage !== "memory";
  if (!isLost) return undefined;
  const text = "the stream was recreated or rolled back since its last backup, which cannot be read";
  const beforeLosses = [entry.takenAt, ...(entry.beforeLosses ?? [])];
  return { notes: [{ code: "went-back", text }], pinned: { isContinued: false, reason: text }, beforeLosses };
}

/**
 * A rebuilt bucket gets no new delete markers from its restore. So a mass deletion is the work of clients: after the
 * restore, or before it if a continuous backup has stored the markers.
 */
function withKeyLoss(backup: LastBackup, facts: HistoryFacts, explained: History): History {
  if (!facts.keys.loss) return explained;
  const found = reportFindings(backup, { ...facts, checked: undefined }, undefined);
  const pinned = { ...found.pinned, isContinued: explained.pinned?.isContinued ?? true } as Pin;
  return {
    ...found,
    pinned,
    beforeLosses: [...new Set([...found.beforeLosses.slice(0, 1), ...explained.beforeLosses])],
  };
}

function isDeliberateRewrite(restore: RestoreRecord, { entry, record }: LastBackup): boolean {
  // An append or a revert of keys only publishes, so it cannot explain missing or changed messages.
  if (onlyPublishes(restore)) return false;
  // A restore of "latest" from a lagging copy of the repository may have used an outdated backup. That is a loss.
  const missedLastBackup =
    restore.isOfLatest && !entry.isSafety && restore.backups.some((time) => time < record.takenAt);
  return !missedLastBackup;
}

/** A restore explains the stream's changes, so nothing is reported. The last backup may still have to be pinned. */
function historyAfterRestore(
  backup: LastBackup,
  facts: HistoryFacts,
  { last: restore, all: confirmedRestores }: Extract<CheckedRestores, { kind: "confirmed" }>,
  unexplained: History,
): History {
  const { entry } = backup;
  // A vanished stream counts as recovered if this run finds nothing missing, unless the restore recorded otherwise.
  const isNothingMissing = unexplained.pinned === undefined;
  const beforeLosses = lossesToCarry(isNothingMissing ? asPresent(entry) : entry, confirmedRestores);
  const isLossStillOpen = beforeLosses.includes(entry.takenAt);
  const needsPin = hasAnomaly(unexplained, facts) || restore.action === "merge" || isLossStillOpen;
  if (!needsPin) return { notes: [], beforeLosses };

  // A tail restore leaves out the older messages on purpose, and its reason says so.
  const tail = isLossStillOpen ? tailOf(facts.tails, entry.takenAt) : undefined;
  const reason = tail ? tailText(tail) : `the stream was restored on ${timeText(restore.at)}`;
  const pinned = { isContinued: continuesAfter(restore, backup, facts), reason, restoredAt: restore.at };
  return { notes: [], pinned, beforeLosses };
}

/** Whether a reader may join the last backup with those after the restore. */
function continuesAfter(restore: RestoreRecord, { record }: LastBackup, { checked, live }: HistoryFacts): boolean {
  const hasOtherMessages = checked?.kind === "diverged" || (checked?.kind === "differed" && checked.hasOtherMessages);
  if (hasOtherMessages) return false;
  if (onlyPublishes(restore)) return true;
  // A merge may renumber messages. Joining the backups would then duplicate them.
  const keptSequences = restore.after.lastSequence === record.through;
  return keptSequences && record.live.difference(live).count === 0;
}

/** The history if no restore explains anything. */
function withoutRestores(backup: LastBackup, facts: HistoryFacts): History {
  const messageLoss = findMessageLoss(backup, facts);
  const restartHistory = messageLoss && explainByRestart(backup, facts, messageLoss);
  return restartHistory ?? reportFindings(backup, facts, messageLoss);
}

function findMessageLoss({ record }: LastBackup, facts: HistoryFacts): Loss | undefined {
  const { checked, info, lost: lostFromLastBackup, followedLoss: lostFromContinuousBackup } = facts;
  if (checked?.kind === "diverged") return divergenceLoss(record, info, checked.reason);
  return lostFromLastBackup ?? lostFromContinuousBackup;
}

/** A memory stream is expected to lose its messages when its server restarts, so that raises no alarm. */
function explainByRestart(
  { entry, record }: LastBackup,
  { restores, serverId, now, untruncated = record }: HistoryFacts,
  messageLoss: Loss,
): History | undefined {
  const { isRestart: isRestartReported, beforeLosses } = entry;
  const wasDeleted = wasMissing(entry) && !isRestartReported;
  // After a restore that has rebuilt the stream, the last backup no longer says what the restart took.
  if (wasDeleted || !restores.every(onlyPublishes)) return undefined;
  const notes = lostAtRestart(untruncated, { serverId, now, kind: messageLoss.code as LossKind });
  if (!notes) return undefined;
  const pinned: Pin = { isContinued: false, reason: "a server restart emptied the stream", isRestart: true };
  return { notes: isRestartReported ? [] : notes, pinned, beforeLosses: beforeLosses ?? [] };
}

/** Reports lost messages or keys, and backups that do not match the server. A new pin opens a loss. */
function reportFindings(
  { entry }: LastBackup,
  { checked, keys }: HistoryFacts,
  messageLoss: Loss | undefined,
): History {
  const notes: Loss[] = [];
  let pinned: Pin | undefined;

  const loss = messageLoss ?? keys.loss;
  if (loss) {
    notes.push(loss);
    // A purge of the stream and deleted keys can come together, and an undo has to know of both.
    pinned = { isContinued: loss.code === "messages-lost", reason: loss.text, deletion: keys.deletion };
  }

  const mismatch = checked?.kind === "differed" ? checked : undefined;
  if (mismatch) {
    const text = `earlier backups do not match the server, so the stream was backed up again. Difference: ${mismatch.difference.text}`;
    notes.push({ code: "differed", text });
    // The server's copy may be the corrupt one, so keep the backup.
    if (mismatch.hasOtherMessages) pinned = { isContinued: false, reason: text };
  }

  const backupBeforeKeyDeletion = messageLoss ? undefined : keys.start;
  const lossTime = backupBeforeKeyDeletion?.lastSeenAt ?? entry.takenAt;
  const earlierLossTimes = entry.beforeLosses ?? [];
  const beforeLosses = pinned ? [lossTime, ...earlierLossTimes] : earlierLossTimes;
  return { notes, difference: mismatch?.difference, pinned, start: backupBeforeKeyDeletion, beforeLosses };
}

// Distinguishes data loss from the effects of a restore. It first evaluates the stream as if nothing had been restored,
// and then removes the findings that a confirmed restore explains.
//
// A loss is identified by the time of the last backup before it. That backup is pinned, which protects it from prunes,
// and the loss stays open until a restore undoes it or the operator releases it.

import type { Difference } from "../../repository/reports/differences.ts";
import { openLosses } from "../../repository/restores/open-losses.ts";
import { onlyPublishes, type RestoreRecord } from "../../repository/restores/restore-records.ts";
import { tailText } from "../../repository/restores/restore-text.ts";
import { type RestoredTail, tailOf } from "../../repository/restores/restored-tails.ts";
import { hasOpenLoss } from "../../repository/snapshots/snapshot.ts";
import type { EarlierStream } from "../../repository/snapshots/stream-record.ts";
import { timeText } from "../../text/text.ts";
import type { LossKind } from "../loss/compare-states.ts";
import { lostAtRestart } from "../loss/lost-at-restart.ts";
import type { CheckedBackup, LastBackup } from "./check-backup.ts";
import type { CheckedRestores, SeenAfterRestore } from "./check-restores.ts";
import type { KeyFindings } from "./classify-keys.ts";
import { divergenceLoss, type Loss } from "./find-loss.ts";

/** What has happened to a stream since its last backup, and what follows for that backup. */
export interface History {
  /** What the run reports. */
  readonly notes: readonly Loss[];
  /** The backups that the server contradicts. */
  readonly difference?: Difference | undefined;
  /** Set if the last backup is kept until it is released. */
  readonly pinned?: Pick<EarlierStream, "isContinued" | "reason" | "restoredAt" | "deletion" | "isRestart"> | undefined;
  /** Set if an earlier backup is pinned instead, because a mass deletion began before the last one. */
  readonly start?: KeyFindings["start"];
  /** The stream was deleted as expected and created again, so the new backup inherits nothing. */
  readonly isExpectedDeletion?: true | undefined;
  /** The open losses, newest first. */
  readonly beforeLosses: readonly string[];
}

export interface ObservedStream extends SeenAfterRestore {
  readonly checked: CheckedBackup | undefined;
  /** A loss of messages that a follower has stored after the last backup. */
  readonly followedLoss?: Loss | undefined;
  readonly keys: KeyFindings;
}

export interface HistoryFacts extends ObservedStream {
  /** The loss of messages of the last backup, if the stream continues it. */
  readonly lost: Loss | undefined;
  /** The records of the restores since the last backup, confirmed or not. */
  readonly restores: readonly RestoreRecord[];
  readonly tails: readonly RestoredTail[] | undefined;
  /** The process that the backup is connected to. */
  readonly serverId: string | undefined;
  /** RFC 3339. */
  readonly now: string;
}

/**
 * Whether to reload the restore records first. This guards against a race: a restore may have begun after this run,
 * and later runs ignore restores that are older than the last backup. Pure.
 */
export const needsRefresh = (last: LastBackup, facts: HistoryFacts): boolean =>
  hasAnomaly(withoutRestores(last, facts), facts) || hasOpenLoss(last.entry);

const hasAnomaly = ({ notes }: History, { isContinued }: HistoryFacts): boolean => notes.length > 0 || !isContinued;

/** What a run reports of a stream, whether its last backup is pinned, and which losses stay open. Pure. */
export function decideHistory(last: LastBackup, facts: HistoryFacts, restores: CheckedRestores): History {
  const unexplained = withoutRestores(last, facts);
  if (restores.kind === "none") return unexplained;
  // The restored messages are gone again. Report that, unless the comparison has already pinned the last backup.
  if (restores.kind === "lost") return unexplained.pinned ? unexplained : { ...unexplained, notes: [restores.loss] };

  return withConfirmedRestores(last, facts, restores, unexplained);
}

/** Removes from `unexplained` what the restores account for. */
function withConfirmedRestores(
  last: LastBackup,
  facts: HistoryFacts,
  { last: restore, all }: Extract<CheckedRestores, { kind: "confirmed" }>,
  unexplained: History,
): History {
  const { entry, record } = last;
  const isUndone = (time: string): boolean => all.some(({ undoes }) => undoes.includes(time));
  // A restore of "latest" from a lagging copy of the repository may have used an outdated backup. That is a loss.
  const missedLastBackup =
    restore.isOfLatest && !entry.isSafety && restore.backups.some((time) => time < record.takenAt);
  // An append or a revert of keys only publishes, so it cannot explain missing or changed messages.
  const isDeliberateRewrite = !onlyPublishes(restore) && !missedLastBackup;
  const explainsChanges = isUndone(entry.takenAt) || isDeliberateRewrite;
  if (!explainsChanges)
    return { ...unexplained, beforeLosses: unexplained.beforeLosses.filter((time) => !isUndone(time)) };

  // A vanished stream counts as recovered if this run finds nothing missing, unless the restore recorded otherwise.
  const currentEntry = unexplained.pinned ? entry : { ...entry, vanishedAt: null };
  const beforeLosses = openLosses(currentEntry, all);
  const isStillOpen = beforeLosses.includes(entry.takenAt);
  const isPinned = hasAnomaly(unexplained, facts) || restore.action === "merge" || isStillOpen;
  if (!isPinned) return { notes: [], beforeLosses };

  // A tail restore leaves out the older messages on purpose, and its reason says so.
  const tail = isStillOpen && tailOf(facts.tails, entry.takenAt);
  const reason = tail ? tailText(tail) : `the stream was restored on ${timeText(restore.at)}`;
  const pinned = { isContinued: continuesAfter(restore, last, facts), reason, restoredAt: restore.at };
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
function withoutRestores({ entry, record }: LastBackup, facts: HistoryFacts): History {
  const { checked, info, keys, serverId, now } = facts;
  const earlierLosses = entry.beforeLosses ?? [];
  const messageLoss =
    checked?.kind === "diverged" ? divergenceLoss(record, info, checked.reason) : (facts.lost ?? facts.followedLoss);

  // A memory stream is expected to lose its messages when its server restarts, so that opens no loss.
  const wasDeleted = entry.vanishedAt !== null && !entry.isRestart;
  const mayBeRestart = messageLoss && !wasDeleted && facts.restores.length === 0;
  const restartNotes = mayBeRestart && lostAtRestart(record, { serverId, now, kind: messageLoss.code as LossKind });
  if (restartNotes) {
    const pinned = { isContinued: false, reason: "a server restart emptied the stream", isRestart: true } as const;
    // If the entry is marked already, an earlier run has reported this restart.
    return { notes: entry.isRestart ? [] : restartNotes, pinned, beforeLosses: earlierLosses };
  }

  // A purge of the stream and deleted keys can come together, and an undo has to know of both.
  const loss = messageLoss ?? keys.loss;
  const start = messageLoss ? undefined : keys.start;
  const notes: Loss[] = loss ? [loss] : [];
  let pinned: History["pinned"] = loss && {
    isContinued: loss.code === "messages-lost",
    reason: loss.text,
    deletion: keys.deletion,
  };
  const differed = checked?.kind === "differed" ? checked : undefined;
  if (differed) {
    const text = `earlier backups do not match the server, so the stream was backed up again. Difference: ${differed.difference.text}`;
    notes.push({ code: "differed", text });
    // The server's copy may be the corrupt one, so keep the backup.
    if (differed.hasOtherMessages) pinned = { isContinued: false, reason: text };
  }
  const beforeLosses = pinned ? [start?.lastSeenAt ?? entry.takenAt, ...earlierLosses] : earlierLosses;
  return { notes, difference: differed?.difference, pinned, start, beforeLosses };
}

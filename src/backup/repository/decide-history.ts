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
import type { JudgedKeys } from "./classify-keys.ts";
import { type Loss, newBranch } from "./find-loss.ts";

/** What has happened to a stream since its last backup, and what follows for that backup. */
export interface History {
  /** What the run reports. */
  readonly notes: readonly Loss[];
  /** The backups that the server contradicts. */
  readonly difference?: Difference | undefined;
  /** Set if the last backup is kept until it is released. */
  readonly pinned?: Pick<EarlierStream, "isContinued" | "reason" | "restoredAt" | "deletion" | "isRestart"> | undefined;
  /** Set if an earlier backup is kept in its place. */
  readonly start?: JudgedKeys["start"];
  /** The stream was deleted as expected and created again, so the new backup inherits nothing. */
  readonly isExpectedDeletion?: true | undefined;
  /** For the new entry. */
  readonly beforeLosses: readonly string[];
}

export interface JudgedStream extends SeenAfterRestore {
  readonly checked: CheckedBackup | undefined;
  /** A loss of messages that a follower has stored after the last backup. */
  readonly lostOfLog?: Loss | undefined;
  readonly keys: JudgedKeys;
}

export interface HistoryFacts extends JudgedStream {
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
 * Whether the records of restores have to be read again first. A restore may have begun after this run, and a backup
 * that overlooks it would hide its record from the next one. Pure.
 */
export const needsRefresh = (last: LastBackup, facts: HistoryFacts): boolean =>
  isSurprise(withoutRestores(last, facts), facts) || hasOpenLoss(last.entry);

const isSurprise = ({ notes }: History, { isContinued }: HistoryFacts): boolean => notes.length > 0 || !isContinued;

/** What a run reports of a stream, whether its last backup is pinned, and which losses stay open. Pure. */
export function decideHistory(last: LastBackup, facts: HistoryFacts, restores: CheckedRestores): History {
  const { entry, record } = last;
  const plain = withoutRestores(last, facts);
  if (restores.kind === "none") return plain;
  if (restores.kind === "lost") return plain.pinned ? plain : { ...plain, notes: [restores.loss] };

  const { last: restore, all } = restores;
  const isUndone = (time: string): boolean => all.some(({ undoes }) => undoes.includes(time));
  const missedLastBackup =
    restore.isOfLatest && !entry.isSafety && restore.backups.some((time) => time < record.takenAt);
  const explainsChanges = isUndone(entry.takenAt) || !(onlyPublishes(restore) || missedLastBackup);
  if (!explainsChanges) return { ...plain, beforeLosses: plain.beforeLosses.filter((time) => !isUndone(time)) };

  // A stream that had vanished is back if this run misses nothing of it, unless the restore has said otherwise.
  const beforeLosses = openLosses(plain.pinned ? entry : { ...entry, vanishedAt: null }, all);
  const isStillOpen = beforeLosses.includes(entry.takenAt);
  const isPinned = isSurprise(plain, facts) || restore.action === "merge" || isStillOpen;
  if (!isPinned) return { notes: [], beforeLosses };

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
  // Under other sequences, a merge has the same messages with the same times.
  const keptSequences = restore.after.lastSequence === record.through;
  return keptSequences && record.live.difference(live).count === 0;
}

/** The history if no restore explains anything. */
function withoutRestores({ entry, record }: LastBackup, facts: HistoryFacts): History {
  const { checked, info, keys, serverId, now } = facts;
  const openBefore = entry.beforeLosses ?? [];
  const ofMessages =
    checked?.kind === "diverged" ? newBranch(record, info, checked.reason) : (facts.lost ?? facts.lostOfLog);

  const wasDeleted = entry.vanishedAt !== null && !entry.isRestart;
  const mayBeRestart = ofMessages && !wasDeleted && facts.restores.length === 0;
  const ofRestart = mayBeRestart && lostAtRestart(record, { serverId, now, kind: ofMessages.code as LossKind });
  if (ofRestart) {
    const pinned = { isContinued: false, reason: "a server restart emptied the stream", isRestart: true } as const;
    return { notes: entry.isRestart ? [] : ofRestart, pinned, beforeLosses: openBefore };
  }

  // A purge of the stream and deleted keys can come together, and an undo has to know of both.
  const loss = ofMessages ?? keys.loss;
  const start = ofMessages ? undefined : keys.start;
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
    // The server may be the one that is wrong.
    if (differed.hasOtherMessages) pinned = { isContinued: false, reason: text };
  }
  const beforeLosses = pinned ? [start?.lastSeenAt ?? entry.takenAt, ...openBefore] : openBefore;
  return { notes, difference: differed?.difference, pinned, start, beforeLosses };
}

import type { Difference } from "../../repository/reports/differences.ts";
import { openLosses } from "../../repository/restores/open-losses.ts";
import { onlyPublishes } from "../../repository/restores/restore-records.ts";
import { tailText } from "../../repository/restores/restore-text.ts";
import { tailOf } from "../../repository/restores/restored-tails.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { hasOpenLoss } from "../../repository/snapshots/snapshot.ts";
import type { EarlierStream } from "../../repository/snapshots/stream-record.ts";
import { timeText } from "../../text/text.ts";
import type { LossKind } from "../loss/compare-states.ts";
import { lostAtRestart } from "../loss/lost-at-restart.ts";
import type { CheckedBackup, LastBackup } from "./check-backup.ts";
import { checkRestores, type SeenAfterRestore } from "./check-restores.ts";
import { findLossOfMessages, type Loss, newBranch } from "./find-loss.ts";
import type { JudgedKeys } from "./judge-keys.ts";
import type { StoreContext } from "./store-context.ts";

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
  /** For the new entry. */
  readonly beforeLosses: readonly string[];
}

type Context = Pick<StoreContext, "session" | "signal" | "expectPurges" | "now" | "restores">;

export interface JudgedStream extends SeenAfterRestore {
  readonly checked: CheckedBackup | undefined;
  /** A loss of messages that a follower has stored after the last backup. */
  readonly lostOfLog?: Loss | undefined;
  readonly keys: JudgedKeys;
}

/**
 * Tells losses from restores. Returns undefined if a restore is working on the stream, so that nothing can be said yet.
 * Throws what reading the stream and the repository throw.
 */
export async function judgeHistory(
  context: Context,
  last: LastBackup,
  current: JudgedStream,
): Promise<History | undefined> {
  const { entry, record } = last;
  const { checked, isContinued, live } = current;
  const plain = await withoutRestores(context, last, current);
  const isSurprise = plain.notes.length > 0 || !isContinued;
  // A restore may have begun after this run. A backup that overlooks it would hide its record from the next one.
  if (isSurprise || hasOpenLoss(entry)) {
    await context.restores.refresh();
    if (context.restores.postpones(entry)) return undefined;
  }
  const restores = await checkRestores(context, last, current);
  if (restores.kind === "none") return plain;
  if (restores.kind === "lost") return plain.pinned ? plain : { ...plain, notes: [restores.loss] };
  const { last: restore, all } = restores;
  const isOpen = (time: string): boolean => !all.some(({ undoes }) => undoes.includes(time));
  const hasMissedIt = restore.isOfLatest && !entry.isSafety && restore.backups.some((time) => time < record.takenAt);
  if ((onlyPublishes(restore) || hasMissedIt) && isOpen(entry.takenAt)) {
    return { ...plain, beforeLosses: plain.beforeLosses.filter(isOpen) };
  }
  // A stream that had vanished is back if this run misses nothing of it, unless the restore has said otherwise.
  const beforeLosses = openLosses(plain.pinned ? entry : { ...entry, vanishedAt: null }, all);
  const isLastKept = isSurprise || restore.action === "merge" || beforeLosses.includes(entry.takenAt);
  if (!isLastKept) return { notes: [], beforeLosses };
  const hasOthers = checked?.kind === "diverged" || (checked?.kind === "differed" && checked.hasOtherMessages);
  // Under other sequences, a merge has the same messages with the same times. A reader must not join such backups.
  const keptSequences = onlyPublishes(restore) || restore.after.lastSequence === record.through;
  const lacksNone = onlyPublishes(restore) || record.live.difference(live).count === 0;
  const tail = beforeLosses.includes(entry.takenAt) && tailOf(context.restores.tails.get(keyOf(entry)), entry.takenAt);
  const reason = tail ? tailText(tail) : `it was restored on ${timeText(restore.at)}`;
  const pinned = { isContinued: !hasOthers && keptSequences && lacksNone, reason, restoredAt: restore.at };
  return { notes: [], pinned, beforeLosses };
}

async function withoutRestores(
  context: Context,
  { entry, record }: LastBackup,
  current: JudgedStream,
): Promise<History> {
  const { checked, info, keys } = current;
  const ofMessages =
    checked?.kind === "diverged"
      ? newBranch(record, info, checked.reason)
      : ((await findLossOfMessages(context, record, current)) ?? current.lostOfLog);
  const isOpen = (entry.vanishedAt !== null && !entry.isRestart) || context.restores.since(entry).length > 0;
  const restart = { serverId: context.session.api.connection.info?.server_id, now: context.now() };
  const warnings = ofMessages && !isOpen && lostAtRestart(record, { ...restart, kind: ofMessages.code as LossKind });
  if (warnings) {
    const pinned = { isContinued: false, reason: "a restart has emptied it", isRestart: true } as const;
    return { notes: entry.isRestart ? [] : warnings, pinned, beforeLosses: entry.beforeLosses ?? [] };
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
  const difference = checked?.kind === "differed" ? checked.difference : undefined;
  if (checked?.kind === "differed") {
    const text = `its earlier backups differ from the server, so it was stored again; ${checked.difference.text}`;
    notes.push({ code: "differed", text });
    // The server may be the one that is wrong.
    if (checked.hasOtherMessages) pinned = { isContinued: false, reason: text };
  }
  const beforeLosses = [...(pinned ? [start?.lastSeenAt ?? entry.takenAt] : []), ...(entry.beforeLosses ?? [])];
  return { notes, difference, pinned, start, beforeLosses };
}

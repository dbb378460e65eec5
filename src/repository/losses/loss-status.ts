// The one answer to "is this stream there, and what has it lost?". An entry alone cannot tell: it says what a backup saw,
// and is outdated as soon as a restore has run. See "The life of a loss" in docs/architecture.md.

import { type ComparedBackup, inEffect, type RestoreRecord, restoresSince } from "../restores/restore-records.ts";
import { type RestoredTail, restoredTails, tailOf } from "../restores/restored-tails.ts";
import type { Finding } from "../snapshots/finding.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import type { AuditEvidence } from "../snapshots/loss-record.ts";
import { type StreamEntry, wasMissing } from "../snapshots/snapshot.ts";
import type { EarlierStream } from "../snapshots/stream-record.ts";
import { type ExpiredBacklog, expiredBacklogs } from "./expired-backlogs.ts";
import { openFindings, undoesRestart } from "./open-findings.ts";
import { isSalvagedLoss } from "./salvaged-loss.ts";

/** A stream's last backup. Released losses were removed when it was read. */
export type LastBackup = Pick<
  StreamEntry,
  | "account"
  | "stream"
  | "takenAt"
  | "vanishedAt"
  | "isRestart"
  | "beforeLosses"
  | "losses"
  | "unreachable"
  | "missed"
  | "findings"
> &
  Partial<Pick<StreamEntry, "record">>;

/** A loss that is neither undone nor released. */
export interface OpenLoss {
  /** `deletion`: the stream is gone. `messages`: it exists, but lacks data. `restart`: it is in memory, and was emptied. */
  readonly kind: "deletion" | "messages" | "restart";
  /** The time of the last backup before the loss, which identifies it; RFC 3339. */
  readonly backupAt: string;
  /** The request that caused it, if its audit event was recorded. */
  readonly audit?: AuditEvidence | undefined;
  /** Set if a restore has brought back only the newest messages of that backup. */
  readonly tail?: RestoredTail | undefined;
}

export interface LossStatus {
  readonly isPresent: boolean;
  /** When a backup found the stream missing. Null if none has, or if a restore has brought it back since. */
  readonly missingSince: string | null;
  /** When that restore was recorded. */
  readonly returnedAt: string | undefined;
  /** Newest first. */
  readonly losses: readonly OpenLoss[];
  /** Only unreadable messages are missing, so an undo would fail. */
  readonly isSalvaged: boolean;
  /** Set if its account is unreachable, and this restore has brought everything into another account. */
  readonly movedBy?: RestoreRecord | undefined;
  /** Warnings, which hold no backup. */
  readonly backlogs: readonly ExpiredBacklog[];
  /** Warnings and notes, which hold no backup either. Those of a missing stream wait for its return. */
  readonly findings: readonly Finding[];
}

/** Evidence that only some callers have. */
export interface Observed {
  /** Whether the server has the stream now. */
  readonly exists?: boolean | undefined;
  /** From `readRestartPins`. Once a backup has seen the emptied stream, only its record shows the restart. */
  readonly restartPin?: RestartPin | undefined;
}

export type RestartPin = Pick<EarlierStream, "takenAt" | "pinnedAt">;
export type LossStatusFinder = (last: LastBackup, observed?: Observed) => LossStatus;

/** A memory stream is expected to end with its server, so a restart raises no alarm and changes no exit code. Pure. */
export const isAlarming = ({ kind }: OpenLoss): boolean => kind !== "restart";

/** `restores`: of any streams, oldest first. Pure. */
export function lossStatusFinder(restores: readonly RestoreRecord[]): LossStatusFinder {
  const since = restoresSince(restores);
  const tails = restoredTails(restores);
  const restoresByStream = Map.groupBy(restores, keyOf);
  const restoresByOrigin = Map.groupBy(restores.filter(isMove), ({ fromAccount = "", stream }) =>
    keyOf({ account: fromAccount, stream }),
  );
  return (last, { exists, restartPin } = {}) => {
    const ofStream = restoresByStream.get(keyOf(last)) ?? [];
    const returnedAt = wasMissing(last) ? since(last).find(isLocal)?.at : undefined;
    const missingSince = returnedAt === undefined ? last.vanishedAt : null;
    const isPresent = exists ?? missingSince === null;
    const isNewlyMissing = !isPresent && missingSince === null;
    const times = new Set(openLossTimes(last, since(last)));
    if (isNewlyMissing) times.add(last.takenAt);
    const moves = last.unreachable && !isPresent ? (restoresByOrigin.get(keyOf(last)) ?? []) : [];
    const movesSince = moves.filter(({ at }) => at > (last.vanishedAt ?? last.takenAt));
    for (const backupAt of movesSince.flatMap(({ fromAccountBackups = [] }) => fromAccountBackups))
      times.delete(backupAt);
    const movedBy = times.size === 0 ? movesSince.at(-1) : undefined;

    const describe = (backupAt: string): OpenLoss => {
      const isAfterLastBackup = backupAt === last.takenAt;
      // What a backup has recorded is about an earlier deletion, so it must not explain this one.
      if (isAfterLastBackup && isNewlyMissing) return { kind: "deletion", backupAt };
      if (isRestartOf(last, backupAt)) return { kind: "restart", backupAt };
      const audit = last.losses?.findLast((record) => record.backupAt === backupAt)?.audit;
      const tail = isPresent ? tailOf(tails.get(keyOf(last)), backupAt) : undefined;
      return { kind: isAfterLastBackup && !isPresent ? "deletion" : "messages", backupAt, audit, tail };
    };
    const losses = [...times].map(describe);
    if (restartPin && !times.has(restartPin.takenAt) && !ofStream.some((restore) => undoesRestart(restore, restartPin)))
      losses.push({ kind: "restart", backupAt: restartPin.takenAt });
    losses.sort((a, b) => b.backupAt.localeCompare(a.backupAt));

    const backups = losses.filter(isAlarming).map(({ backupAt }) => backupAt);
    const isSalvaged =
      backups.length > 0 && isSalvagedLoss({ isGone: !isPresent, backups }, last.losses ?? [], ofStream);
    const backlogs = expiredBacklogs(last, since(last)).map((one) =>
      movedBy ? { ...one, successor: movedBy.account } : one,
    );
    const recorded = openFindings(last, since(last)).filter(({ kind }) => isPresent || kind === "restart");
    // No backup has seen the stream since the restart.
    const isEmptied = times.has(last.takenAt) && isRestartOf(last, last.takenAt);
    const restart = { kind: "restart", backupAt: last.takenAt, seenAt: last.vanishedAt ?? undefined } as const;
    const findings = isEmptied ? [restart, ...recorded] : recorded;
    return { isPresent, missingSince, returnedAt, losses, backlogs, findings, isSalvaged, ...(movedBy && { movedBy }) };
  };
}

/** The entries of the streams that exist, as far as backups and restores tell. Pure. */
export function presentStreams<Entry extends LastBackup>(facts: {
  readonly streams: readonly Entry[];
  readonly restores: readonly RestoreRecord[];
}): readonly Entry[] {
  const statusOf = lossStatusFinder(facts.restores);
  return facts.streams.filter((entry) => statusOf(entry).isPresent);
}

/**
 * What a backup stores as `beforeLosses`: the alarming losses that remain after these restores, newest first. A backup
 * passes only the restores since `last` that the server has confirmed. Pure.
 */
export const lossesToCarry = (last: LastBackup, restores: readonly RestoreRecord[]): readonly string[] =>
  openLossTimes(last, restores).filter((backupAt) => !isRestartOf(last, backupAt));

/**
 * The cautious variant, for retention and for stored records: a restore's record closes nothing until a backup has
 * confirmed it. Newest first. Pure.
 */
export const lossesIgnoringRestores = (last: LastBackup): readonly string[] => lossesToCarry(last, []);

/**
 * A loss opens when a backup detects it, or when a restore finds that the server lacks data of the last backup. It closes
 * when a restore finds nothing missing.
 */
function openLossTimes(last: LastBackup, restoresSinceBackup: readonly RestoreRecord[]): readonly string[] {
  const times = new Set(last.beforeLosses);
  if (wasMissing(last)) times.add(last.takenAt);
  const ofStream = restoresSinceBackup.filter((restore) => keyOf(restore) === keyOf(last) && isLocal(restore));
  for (const restore of inEffect(ofStream)) {
    for (const backupTime of restore.undoes) times.delete(backupTime);
    if (leftDataMissing(restore, last)) times.add(last.takenAt);
  }
  return [...times].sort().reverse();
}

const isLocal = ({ isElsewhere }: RestoreRecord): boolean => !isElsewhere;

/** Whether the restore has brought another account's stream to this site under its own name. */
const isMove = (restore: RestoreRecord): boolean =>
  restore.fromAccount !== undefined && !restore.copyOf && !restore.fromSite && isLocal(restore);

const isRestartOf = ({ isRestart, takenAt, beforeLosses = [] }: LastBackup, backupAt: string): boolean =>
  isRestart === true && backupAt === takenAt && !beforeLosses.includes(backupAt);

/** Whether data of the last backup was missing after the restore. An unknown count (null) counts as missing. */
function leftDataMissing(
  { compared = [] }: RestoreRecord,
  { takenAt, record, beforeLosses = [] }: LastBackup,
): boolean {
  // Continuous backup adds states to a base backup, and the restore may have compared any of them.
  const baseTime = record?.followed?.since ?? takenAt;
  const isOfLastBackup = ({ backups }: ComparedBackup): boolean => backups.some((time) => time >= baseTime);
  // Race: a follower or a slow backup can store a later state after the restore has compared what was then the last one.
  // No open loss names the compared backup, so the later state inherits its loss.
  const wasLastBackup = ({ backups, isPart }: ComparedBackup): boolean =>
    !isPart && backups.length > 0 && !beforeLosses.some((lossTime) => backups.some((time) => time <= lossTime));
  return compared.some((backup) => backup.missing !== 0 && (isOfLastBackup(backup) || wasLastBackup(backup)));
}

// Works out how much data a recovery could not restore. A "gap" is the time between a stream's last backup and its
// loss: messages published then are in no backup. The report is built in three stages, all pure:
//
// 1. `lossesBefore` estimates the gap before a step. The estimate goes into the ledger, because no probe can show the
//    lost stream afterwards, and the run may be killed.
// 2. `lossAfter` combines the estimate with what the restore has found.
// 3. `recoveryLossReport` adds the streams that were not restored when the run ends.
//
// `view.memory` has the ledger's entry for each stream. In an entry, `owed` is a pending restore, and `loss` is a
// rollback of a stream that still exists, as after a power cut. A report lists its gaps in `inNoBackup`. In a gap,
// `messages` is the exact count (null if unknown), and `atLeast` is a lower bound.

import { suggested } from "../../hints/shell-command.ts";
import {
  type DataGap,
  emptyReport,
  failedReport,
  inAccount,
  joinReports,
  type LossReport,
  uncheckedReport,
} from "../../restore/plan/loss-report.ts";
import { hasLostMessages } from "../plan/best-backup.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { coverageOf } from "../plan/coverage.ts";
import type { View } from "../plan/view.ts";
import type { StreamCounters } from "../state/cluster-state.ts";
import { streamKey } from "../state/ledger.ts";

type ReportsByStreamKey = ReadonlyMap<string, LossReport>;

interface StreamName {
  readonly account: string;
  readonly stream: string;
}

/** A server may have kept running for this long after its last heartbeat. */
const heartbeatMs = 1_000;

/** The provisional reports for the stream that a step restores, or for those that lose their last replica by it. */
export function lossesBefore(step: PlanStep, view: View): ReportsByStreamKey {
  const reports = new Map<string, LossReport>();
  const { account, stream } = step.target;
  if (step.kind === "restore" && account !== null && stream !== null) {
    return reports.set(
      streamKey(account, stream),
      provisionalReport(step, view, { account, stream }, step.arguments.takenAt),
    );
  }
  for (const lost of step.givesUp) {
    reports.set(
      streamKey(lost.account, lost.stream),
      provisionalReport(step, view, lost, lost.backup?.takenAt ?? null),
    );
  }
  return reports;
}

/** `backupAt` is the time of the backup that the stream will be restored from, or null if it has none. */
function provisionalReport(step: PlanStep, view: View, name: StreamName, backupAt: string | null): LossReport {
  const earlierGap = earlierEstimate(step, view, streamKey(name.account, name.stream), backupAt);
  const gap = earlierGap?.from === backupAt ? earlierGap : estimateGap(view, name, backupAt);
  const report = backupAt === null ? emptyReport : uncheckedReport(name.stream, suggested`relight status`);
  return inAccount({ ...report, inNoBackup: [gap] }, name.account);
}

/** If an earlier step removed the stream's last replica, its estimate is better, because it still saw the server. */
function earlierEstimate(step: PlanStep, view: View, key: string, backupAt: string | null): DataGap | undefined {
  const isRestorePending = view.memory.get(key)?.owed != null;
  const isDiscarded = step.kind === "delete-stub" && backupAt === null;
  if (!isRestorePending && !isDiscarded) return undefined;
  const recordedReport = view.request.ledger.unreported?.[key];
  return recordedReport?.inNoBackup[0];
}

function estimateGap(view: View, name: StreamName, backupAt: string | null): DataGap {
  const { account, stream } = name;
  const lostAt = latestLossTime(view, streamKey(account, stream));
  const atLeast = minLostMessages(view, name, backupAt) || undefined;
  if (backupAt === null) return { stream, from: null, until: lostAt, messages: null, atLeast, hasNoBackup: true };
  const until = isAfter(lostAt, backupAt) ? lostAt : backupAt;
  return { stream, from: backupAt, until, messages: null, atLeast };
}

/** How many messages probes saw in the stream beyond the end of the backup. */
function minLostMessages(view: View, { account, stream }: StreamName, backupAt: string | null): number {
  // The backup is either of the lost stream, or of a newer stream that took its name.
  const coverages = [coverageOf(view, account, stream, "lost"), coverageOf(view, account, stream, "last")];
  const coverage = coverages.find(({ backup }) => (backup?.takenAt ?? null) === backupAt);
  const { baseline: probedCounters, backup } = coverage ?? {};
  return probedCounters ? heldAfter(probedCounters, backup?.lastSeq ?? 0) : 0;
}

/**
 * A lower bound for the number of messages after `sequence`. Subtracting sequences alone would also count overwritten
 * values and finished jobs. For example, of 70 messages with sequences from 1 to 100, at least 10 are after 60.
 */
export function heldAfter({ messages, firstSeq, lastSeq }: StreamCounters, sequence: number): number {
  const sequencesUpTo = sequence - firstSeq + 1;
  const sequencesAfter = lastSeq - sequence;
  return Math.max(0, Math.min(messages, sequencesAfter, messages - sequencesUpTo));
}

/** The latest time at which a stream can have been lost: when its servers restarted or died, or else now. */
function latestLossTime({ memory, servers, streamsByKey, request }: View, key: string): string {
  const { loss: rollback, servers: serverNames = [] } = memory.get(key) ?? {};
  const health = streamsByKey.get(key);
  if (rollback && health?.state) return rollback.until;
  const hasMoved = (health?.movedFrom.length ?? 0) > 0;
  if (serverNames.length === 0 || hasMoved) return request.now;
  const deathTimes = serverNames.map((name) => {
    const server = servers.get(name);
    return server?.kind === "gone" ? Date.parse(server.aliveUntil) + heartbeatMs : Infinity;
  });
  const lastDeath = Math.max(...deathTimes);
  return new Date(Math.min(lastDeath, Date.parse(request.now))).toISOString();
}

const isAfter = (time: string, other: string): boolean => Date.parse(time) > Date.parse(other);

/** A restore's loss report, and how far it can be trusted. */
export interface RestoredLoss {
  readonly report: LossReport;
  /** The stream got messages that its backup lacks, or will copy them again, so the estimated count is invalid. */
  readonly isRefilled: boolean;
  /** If true, a report without a gap proves that nothing was lost. If false, the estimated gap still applies. */
  readonly knowsGap: boolean;
  /** The gap that the restore infers only from finding the stream missing, which is the recovery's own doing. */
  readonly gapOfRemoval?: DataGap | undefined;
}

/** Combines a restore's report with the estimate from {@link lossesBefore}. */
export function lossAfter(restored: RestoredLoss, estimate: DataGap): LossReport {
  const atLeast = restored.isRefilled ? undefined : estimate.atLeast;
  const inNoBackup = combineGaps(restored, { ...estimate, atLeast });
  return inAccount({ ...restored.report, inNoBackup }, estimate.account ?? "");
}

function combineGaps({ report, knowsGap, gapOfRemoval }: RestoredLoss, estimate: DataGap): readonly DataGap[] {
  // The estimate is from before the removal. If it ends before that gap begins, the stream has lost nothing since.
  const gaps = report.inNoBackup.filter((gap) => gap !== gapOfRemoval || !isOfLaterLoss(gap, estimate));
  if (gaps.length > 0) return gaps.map((gap) => narrowGap(gap, estimate));
  const probesSawLoss = (estimate.atLeast ?? 0) > 0;
  return knowsGap && !probesSawLoss ? [] : [estimate];
}

const isOfLaterLoss = ({ from }: DataGap, estimate: DataGap): boolean => from !== null && isAfter(from, estimate.until);

/** Uses the earlier end time, and the estimated count unless the restore has an exact one that agrees with it. */
function narrowGap(gap: DataGap, estimate: DataGap): DataGap {
  if (isOfLaterLoss(gap, estimate)) return gap;
  const { atLeast } = estimate;
  const until = isAfter(estimate.until, gap.until) ? gap.until : estimate.until;
  const hasPlausibleCount = gap.messages !== null && gap.messages >= (atLeast ?? 0);
  if (hasPlausibleCount) return { ...gap, until };
  return { ...gap, from: gap.from ?? estimate.from, until, messages: null, atLeast };
}

/**
 * The final report of a run. `recorded` has the ledger's reports, from this run and from killed ones. `missingKeys` names
 * the streams that are still not restored. `view` is null if the run ended before its first plan.
 */
export function recoveryLossReport(
  recorded: ReportsByStreamKey,
  missingKeys: readonly string[],
  view: View | null,
): LossReport {
  if (view === null) return joinReports([...recorded.values()]);
  // A stream whose loss was accepted with --allow-loss may have needed no step, and then has no recorded report.
  const acceptedKeys = streamsWithAcceptedLoss(view);
  const unrecordedKeys = acceptedKeys.filter((key) => !recorded.has(key));
  const reports = new Map(recorded);
  for (const key of [...unrecordedKeys, ...missingKeys]) {
    const name = parseStreamKey(key);
    const report = unrestoredReport(view, name, recorded.get(key), acceptedKeys.includes(key));
    reports.set(key, inAccount(report, name.account));
  }
  const sortedByKey = [...reports].sort(([a], [b]) => (a < b ? -1 : 1));
  return joinReports(sortedByKey.map(([, report]) => report));
}

function streamsWithAcceptedLoss(view: View): readonly string[] {
  return view.regressions
    .filter(({ kind, account, stream }) => kind !== "consumer-reset" && coverageOf(view, account, stream).released)
    .map(({ account, stream }) => streamKey(account, stream));
}

function parseStreamKey(key: string): StreamName {
  const separator = key.lastIndexOf("/");
  return { account: key.slice(0, separator), stream: key.slice(separator + 1) };
}

function unrestoredReport(
  view: View,
  name: StreamName,
  recorded: LossReport | undefined,
  isLossAccepted: boolean,
): LossReport {
  const { account, stream } = name;
  const backup = coverageOf(view, account, stream, "lost").backup ?? coverageOf(view, account, stream).backup;
  const { loss: rollback, owed: pendingRestore } = view.memory.get(streamKey(account, stream)) ?? {};
  if (rollback && !pendingRestore && backup && !hasLostMessages(backup, rollback)) {
    // The backup has none of the lost messages. It may be from after the loss, so the gap's start is unknown.
    return { ...emptyReport, inNoBackup: [{ stream, from: null, until: rollback.until, messages: null }] };
  }
  const gaps = recorded?.inNoBackup ?? [estimateGap(view, name, backup?.takenAt ?? null)];
  const wasBackedUp = gaps.every((gap) => !gap.hasNoBackup);
  if (wasBackedUp) return { ...failedReport(stream), inNoBackup: gaps };
  if (isLossAccepted) return { ...emptyReport, inNoBackup: gaps };
  // Do not call it unrecoverable: a damaged backup, or one that this run was not given, may still have the stream.
  return uncheckedReport(stream);
}

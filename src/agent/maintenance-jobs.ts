import { ignoring } from "../errors.ts";
import { failureOf } from "../maintenance/overview/alarm.ts";
import { type AgentReports, reportOf } from "../maintenance/overview/facts.ts";
import { isShardKind } from "../maintenance/overview/shard-facts.ts";
import { describeLogRest } from "../maintenance/retention/describe-log-rest.ts";
import { withoutContradictions } from "../maintenance/retention/lasting-log-rest.ts";
import { resolveAccountNames } from "../maintenance/retention/resolve-names.ts";
import { deleteLeftLeases } from "../repository/leases/lease-objects.ts";
import { shardLeaseStore } from "../repository/leases/shard-lease.ts";
import { listReports, reportsKeptMs } from "../repository/reports/reports.ts";
import type { Repository } from "../repository/repository.ts";
import { type ForgetPolicy, forgetBackups } from "../repository/retention/forget.ts";
import type { RetentionPlan } from "../repository/retention/plan-retention.ts";
import { isPerStream } from "../repository/retention/policy.ts";
import { type PruneResult, pruneRepository } from "../repository/retention/prune.ts";
import type { TrimResult } from "../repository/retention/trim-result.ts";
import { readSites } from "../repository/sites/site-list.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { deleteSpare } from "../repository/store/deletions.ts";
import { stillDoing } from "../repository/store/refused-writes.ts";
import { findingsText } from "../repository/verify/findings.ts";
import { verifyAndReport } from "../repository/verify/verify-repository.ts";
import { systemClock } from "../system/clock.ts";
import { countText, formatBytes, groupDigits, shortCommaList } from "../text/text.ts";
import { dayMs } from "../time/duration.ts";
import type { JobContext } from "./job-context.ts";
import { elapsedMs } from "./log-details.ts";

/** Some kinds may be written every few minutes, and only the newest report of them is ever read. */
const supersededMs = dayMs;

export type UpkeepContext = Pick<JobContext, "repository" | "settings" | "tool" | "signal">;

export interface UpkeepResult {
  /** A sentence for the log. */
  readonly text: string;
  /** It has found something wrong. */
  readonly failed: boolean;
  /** Of retention: the bytes that it has freed. */
  readonly bytes?: number | undefined;
  /** Of a verification: why it cannot tell whether a lifecycle rule will delete the repository. */
  readonly rulesHiddenBecause?: string | undefined;
}

/** Verifies the repository and writes down the result. */
export async function verify({ repository, settings, signal }: UpkeepContext): Promise<UpkeepResult> {
  const share = repository.readsMessages ? settings.verify.share : 0;
  // Without its report, the verification would be due again at once.
  const verified = await verifyAndReport(repository, { share, signal, mustReport: true });
  const { snapshots, packs, read, lifecycle } = verified;
  const found = [findingsText(verified), lifecycle?.expiry?.text].filter(Boolean).join("; ");
  const text = `verified ${countText(snapshots, "snapshot")} and ${countText(packs, "pack")} (${groupDigits(read)} read): ${found || "no errors found"}`;
  return { text, failed: found !== "", rulesHiddenBecause: lifecycle?.hiddenBecause };
}

/** Does the same as `thinOut`, and writes that down. */
export async function retain({ repository, settings, signal }: UpkeepContext): Promise<UpkeepResult> {
  const startedAt = systemClock.monotonic();
  const policy = await resolveAccountNames(repository, settings.retention.policy);
  const thinning = thinOut(repository, { ...settings.retention, policy }, signal);
  const { details, ...retention } = await thinning.catch(stillDoing(() => deleteOldReports(repository)));
  await deleteOldReports(repository);
  const { count = 0 } = settings.shard ?? {};
  for (let index = 0; index < count; index++) {
    await deleteLeftLeases(shardLeaseStore(repository.store, { index, count })).catch(
      ignoring("STORE_DENIED", "FILE_SYSTEM"),
    );
  }
  await reportOf(repository, "retention", {
    ...retention,
    deletesReceipts: true,
    durationMs: elapsedMs(systemClock, startedAt),
  });
  const { forgotten, kept, freedBytes, lockFailure, lockWarning } = retention;
  const text = `retention deleted ${countText(forgotten, "snapshot")}, kept ${groupDigits(kept)} and freed ${formatBytes(freedBytes)}${details}`;
  const ofLocks = lockFailure?.text ?? lockWarning;
  return { text: ofLocks ? `${text}; ${ofLocks}` : text, failed: lockFailure !== undefined, bytes: freedBytes };
}

type ThinningResult = AgentReports["retention"] & {
  /** For the log: "; removed 24 backups of 1 stream: APP/LOGS (24)". Empty without stream rules. */
  readonly details: string;
};

/**
 * Deletes what the policy does not keep, and frees its space. Its patterns must name accounts by identity. If the store
 * refuses a write, it still prunes, and then throws that error.
 */
export async function thinOut(
  repository: Repository,
  { policy, maxRewriteBytes }: { readonly policy: ForgetPolicy; readonly maxRewriteBytes?: number | undefined },
  signal: AbortSignal,
): Promise<ThinningResult> {
  // The policy was written for the servers in the agent's file, and these may be others.
  const site = (await readSites(repository)).find(({ number }) => number === repository.site?.number);
  if (site?.question) return { forgotten: 0, kept: (await repository.snapshots()).length, freedBytes: 0, details: "" };
  const prune = (): Promise<PruneResult> => {
    signal.throwIfAborted();
    return pruneRepository(repository, { maxRewriteBytes });
  };
  const forgetting = forgetBackups(repository, policy, { maxRewriteBytes });
  const { snapshots: decisions, streams, log } = await forgetting.catch(stillDoing(prune));
  // Recent changes are there on every ordinary day.
  const logRest = describeLogRest(
    withoutContradictions({ ...log, left: log.left.filter(({ reason }) => reason !== "recent") }),
  );
  const { deleted, trimmed, lockFailure, lockWarning, writeFailure } = await prune();
  if (writeFailure) throw writeFailure;
  signal.throwIfAborted();
  const forgotten = decisions.filter(({ reasons }) => reasons.length === 0).length;
  return {
    forgotten,
    kept: decisions.length - forgotten,
    freedBytes: deleted.bytes + (trimmed?.freed.bytes ?? 0),
    lockFailure: lockFailure && failureOf(lockFailure),
    lockWarning,
    details:
      (isPerStream(policy) ? describeRemovals(streams) : "") +
      describeBacklog(trimmed) +
      logRest.map((text) => `; ${text}`).join(""),
  };
}

function describeBacklog(trimmed: TrimResult | undefined): string {
  if (!trimmed?.deferred.packs) return "";
  return `; ${formatBytes(trimmed.deferred.bytes)} of unused data remains for a later run (increase \`max_repack_size\` if this keeps growing)`;
}

function describeRemovals(streams: RetentionPlan["streams"]): string {
  const affected = streams.filter(({ removed }) => removed.count > 0).sort((a, b) => b.removed.count - a.removed.count);
  if (affected.length === 0) return "";
  const total = affected.reduce((sum, { removed }) => sum + removed.count, 0);
  const counts = affected.map((decision) => `${keyOf(decision)} (${groupDigits(decision.removed.count)})`);
  return `; removed ${countText(total, "backup")} of ${countText(affected.length, "stream")}: ${shortCommaList(counts)}`;
}

async function deleteOldReports(repository: Repository): Promise<void> {
  const reports = await listReports(repository);
  const now = (await repository.store.now()).getTime();
  const newest = new Map(reports.map((report) => [report.kind, report]));
  const old = reports.filter((report) => {
    const isSuperseded =
      /^(?:new-streams|backup-request|site-faults|uncovered|drill-attempts|copy-|replicas)/.test(report.kind) ||
      isShardKind(report.kind);
    const keptMs = isSuperseded ? supersededMs : reportsKeptMs;
    return now - report.time.getTime() >= keptMs && newest.get(report.kind) !== report;
  });
  await deleteSpare(
    repository.store,
    old.map(({ name, time }) => ({ name, modified: time })),
  );
}

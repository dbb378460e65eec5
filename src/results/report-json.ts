import type { AccountNames } from "../jetstream/accounts/account-names.ts";
import type {
  Checks,
  CopyLag,
  PeriodReport,
  RecoveredAccident,
  StreamReport,
  Verdict,
} from "../maintenance/report/period-report.ts";
import { dateOfDay } from "../maintenance/report/report-words.ts";
import { type EntryJson, entryJson, type NamedStreamJson, namedStreamJson } from "./history-json.ts";

export interface ReportJson {
  readonly repository: string;
  readonly site?: string | undefined;
  readonly since: string;
  readonly until: string;
  /** The worst of all verdicts. `unknown`: there is no evidence for some part of the period. */
  readonly verdict: Verdict;
  /** Set if the repository is a copy: its last update. It knows nothing later. */
  readonly copied_at?: string | undefined;
  /** Set while continuous backup runs: the RPO of its streams is judged only up to its last record, at this time. */
  readonly followed_until?: string | undefined;
  readonly streams: readonly StreamReportJson[];
  readonly verifications: ChecksJson;
  readonly copies: readonly CopyLagJson[];
  /** The records that are damaged or withheld. */
  readonly unreadable: readonly string[];
}

export interface StreamReportJson extends NamedStreamJson {
  /** The worst of those for the RPO, the accidents and the drills. */
  readonly verdict: Verdict;
  readonly rpo: {
    /** The last target in the period. Each time is judged by the target that applied then. */
    readonly seconds: number;
    readonly verdict: Verdict;
    /** Days are in UTC, and have their worst verdict. */
    readonly days_met: number;
    readonly days_missed: readonly string[];
    readonly days_unknown: readonly string[];
    /** The times at which the last backup was older than the RPO, or may have been. */
    readonly gaps: readonly { readonly from: string; readonly until: string; readonly verdict: Verdict }[];
  };
  readonly rto_seconds: number | null;
  readonly accidents: readonly AccidentJson[];
  readonly drills: ChecksJson;
}

export interface AccidentJson extends Pick<EntryJson, "time" | "text" | "client"> {
  /** `accepted`: released. `ended`: a later backup no longer shows it, and the audit log does not say why. */
  readonly outcome: RecoveredAccident["outcome"];
  /** From `time` to the restore or release. */
  readonly recovery_seconds: number | null;
  /** Larger if only the time of the detection is known: from the last backup before the accident. */
  readonly max_recovery_seconds: number | null;
  readonly closed_by: Pick<EntryJson, "id" | "kind" | "time" | "by"> | null;
  /** Against the RTO. Null without one. */
  readonly verdict: Verdict | null;
}

export interface ChecksJson {
  /** One must pass at least this often. Null: there is no target. */
  readonly within_seconds: number | null;
  /** Null if there is no target, and none has failed. */
  readonly verdict: Verdict | null;
  readonly runs: readonly {
    readonly time: string;
    readonly passed: boolean;
    /** Of a drill: the time of the backup that it restored. */
    readonly backup_time?: string | undefined;
    readonly text?: string | undefined;
  }[];
}

export interface CopyLagJson {
  /** Null for a destination that was typed. */
  readonly name: string | null;
  readonly repository: string;
  readonly updates: number;
  readonly last_update: string | null;
  /** The longest time that a backup has waited to be copied. */
  readonly max_lag_seconds: number | null;
  readonly within_seconds: number | null;
  readonly verdict: Verdict | null;
}

const timeJson = (ms: number): string => new Date(ms).toISOString();
const secondsJson = (ms: number | null | undefined): number | null => (typeof ms === "number" ? ms / 1_000 : null);

export function reportJson(report: PeriodReport, names: AccountNames): ReportJson {
  const { address, site, from, until, verdict, copiedAt, streams, verifications, copies, unreadable } = report;
  return {
    repository: address,
    site,
    since: timeJson(from),
    until: timeJson(until),
    verdict,
    copied_at: copiedAt === undefined ? undefined : timeJson(copiedAt),
    followed_until: report.followedUntil === undefined ? undefined : timeJson(report.followedUntil),
    streams: streams.map((stream) => streamJson(stream, names)),
    verifications: checksJson(verifications),
    copies: copies.map(copyJson),
    unreadable,
  };
}

function streamJson(report: StreamReport, names: AccountNames): StreamReportJson {
  const { verdict, rpoMs, rtoMs, rpoVerdict, timeline, days, accidents, drills } = report;
  const gaps = timeline.filter((interval) => interval.verdict !== "met");
  return {
    ...namedStreamJson(report, names),
    verdict,
    rpo: {
      seconds: rpoMs / 1_000,
      verdict: rpoVerdict,
      days_met: days.met.length,
      days_missed: days.missed.map(dateOfDay),
      days_unknown: days.unknown.map(dateOfDay),
      gaps: gaps.map((gap) => ({ from: timeJson(gap.from), until: timeJson(gap.until), verdict: gap.verdict })),
    },
    rto_seconds: secondsJson(rtoMs),
    accidents: accidents.map((accident) => accidentJson(accident, names)),
    drills: checksJson(drills),
  };
}

function accidentJson(
  { entry, outcome, recoveryMs, undetectedMs = 0, closedBy, verdict }: RecoveredAccident,
  names: AccountNames,
): AccidentJson {
  const { time, text, client } = entryJson(entry, names);
  return {
    time,
    text,
    client,
    outcome,
    recovery_seconds: secondsJson(recoveryMs),
    max_recovery_seconds: secondsJson(recoveryMs === undefined ? null : recoveryMs + undetectedMs),
    closed_by: closedBy ? { id: closedBy.id, kind: closedBy.kind, time: closedBy.at, by: closedBy.by ?? null } : null,
    verdict: verdict ?? null,
  };
}

const checksJson = ({ withinMs, verdict, checks }: Checks): ChecksJson => ({
  within_seconds: secondsJson(withinMs),
  verdict: verdict ?? null,
  runs: checks.map(({ at, hasPassed, backupAt, text }) => ({
    time: timeJson(at),
    passed: hasPassed,
    backup_time: backupAt === undefined ? undefined : timeJson(backupAt),
    text,
  })),
});

const copyJson = ({ name, address, updates, lastUpdateAt, maxLag, withinMs, verdict }: CopyLag): CopyLagJson => ({
  name: name ?? null,
  repository: address,
  updates,
  last_update: lastUpdateAt === undefined ? null : timeJson(lastUpdateAt),
  max_lag_seconds: secondsJson(maxLag?.ms),
  within_seconds: secondsJson(withinMs),
  verdict: verdict ?? null,
});

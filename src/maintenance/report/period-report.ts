// The result of `relight report`: plain data. Times are in ms since 1970. See docs/design/history.md.
import type { StreamName } from "../../repository/daily/daily-record.ts";
import type { HistoryEntry } from "../history/history-entries.ts";

/** `unknown`: the evidence does not tell. */
export type Verdict = "met" | "missed" | "unknown";

/** Undefined if there is no verdict, because nothing had a target. Pure. */
export const worstVerdict = (verdicts: readonly (Verdict | undefined)[]): Verdict | undefined =>
  (["missed", "unknown", "met"] as const).find((verdict) => verdicts.includes(verdict));

export interface Interval {
  readonly from: number;
  readonly until: number;
}

export interface JudgedInterval extends Interval {
  readonly verdict: Verdict;
}

export interface RecoveredAccident {
  readonly entry: HistoryEntry;
  /** `accepted`: somebody has released it. `ended`: a later backup no longer shows it, and no entry says why. */
  readonly outcome: "recovered" | "accepted" | "ended" | "open";
  /** The restore or release. */
  readonly closedBy?: HistoryEntry | undefined;
  /** From the accident until then, or from its detection if no audit event tells its time. */
  readonly recoveryMs?: number | undefined;
  /** How much earlier it may have happened. */
  readonly undetectedMs?: number | undefined;
  /** Against the RTO. */
  readonly verdict?: Verdict | undefined;
}

/** A drill of a stream, or a verification of the repository. */
export interface Check {
  readonly at: number;
  readonly hasPassed: boolean;
  /** The time of the backup that a drill has restored. */
  readonly backupAt?: number | undefined;
  /** Of a verification: what it has read and found. */
  readonly text?: string | undefined;
}

export interface Checks {
  /** Oldest first. */
  readonly checks: readonly Check[];
  /** One must pass at least this often. */
  readonly withinMs?: number | undefined;
  readonly verdict?: Verdict | undefined;
}

export interface StreamReport extends StreamName {
  readonly verdict: Verdict;
  /** The last one that applied in the period. */
  readonly rpoMs: number;
  readonly rtoMs: number | null;
  readonly rpoVerdict: Verdict;
  /** Oldest first. It has holes where the stream did not exist, or was excluded. */
  readonly timeline: readonly JudgedInterval[];
  /** The days in UTC, as `dayOf` counts them. A day has its worst verdict. */
  readonly days: Readonly<Record<Verdict, readonly number[]>>;
  readonly accidents: readonly RecoveredAccident[];
  readonly drills: Checks;
}

export interface CopyLag {
  /** From the configuration file. Undefined for a destination that was typed. */
  readonly name?: string | undefined;
  readonly address: string;
  readonly updates: number;
  readonly lastUpdateAt?: number | undefined;
  /** The longest time that a backup has waited to be copied, and when that ended. */
  readonly maxLag?: { readonly ms: number; readonly at: number } | undefined;
  readonly withinMs?: number | undefined;
  readonly verdict?: Verdict | undefined;
}

export interface PeriodReport extends Interval {
  readonly address: string;
  readonly site?: string | undefined;
  readonly createdAt: number;
  readonly verdict: Verdict;
  /** Set if the repository is a copy: its last update. It knows nothing later. */
  readonly copiedAt?: number | undefined;
  /** Set while a follower runs: the RPO of its streams is judged only up to its last record. */
  readonly followedUntil?: number | undefined;
  /** By account and name. */
  readonly streams: readonly StreamReport[];
  readonly verifications: Checks;
  readonly copies: readonly CopyLag[];
  /** The names of records that are damaged or withheld. */
  readonly unreadable: readonly string[];
}

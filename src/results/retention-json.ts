import type { PolicySource } from "../maintenance/retention/resolve-policy.ts";
import type { KeepRules } from "../repository/retention/policy.ts";
import type { PruneResult } from "../repository/retention/prune.ts";
import type { TrimResult } from "../repository/retention/trim-result.ts";
import { type ErrorJson, errorJson } from "./error-json.ts";

export interface ForgetJson {
  readonly snapshots: readonly {
    readonly id: string;
    readonly site?: string | undefined;
    readonly kept: boolean;
    readonly reasons: readonly string[];
  }[];
  /** The streams that the policy applies to. Missing if the policy keeps or deletes whole snapshots. */
  readonly streams?: readonly StreamRetentionJson[] | undefined;
  /** The rules that were applied. A backup is kept if the rule of any source keeps it. */
  readonly policy?: readonly RetentionRuleJson[] | undefined;
  /** The configuration file differs from the policy that an agent has recorded. Both were applied. */
  readonly policy_conflict?: true | undefined;
  /** The result of `--prune`. */
  readonly prune?: PruneJson | undefined;
}

export interface RetentionRuleJson {
  readonly site?: string | undefined;
  /** `request`: the flags. `recorded_file`: the file of an earlier `forget`. `copy`: the source of `relight copy`. */
  readonly source: "request" | "file" | "agent" | "recorded_file" | "copy";
  /** The path, if the source is `file`. */
  readonly file?: string | undefined;
  /** The stream pattern. Missing for a global rule. Within a source, the last match applies. */
  readonly match?: string | undefined;
  /** Retention is turned off. */
  readonly keep_all?: true | undefined;
  readonly keep_last?: number | undefined;
  readonly keep_hourly?: number | undefined;
  readonly keep_daily?: number | undefined;
  readonly keep_weekly?: number | undefined;
  readonly keep_monthly?: number | undefined;
  readonly keep_yearly?: number | undefined;
  readonly keep_within_ms?: number | undefined;
  readonly keep_point_in_time_ms?: number | undefined;
}

export function retentionRulesJson(
  { origin, policy, isWhole }: PolicySource,
  { site, path }: { readonly site: string | undefined; readonly path: string | undefined },
): readonly RetentionRuleJson[] {
  const source = { site, source: origin, file: origin === "file" ? path : undefined };
  if (policy === null) return [{ ...source, keep_all: true }];
  const rules: readonly (KeepRules & { match?: string })[] = [
    ...(isWhole ? [policy] : []),
    ...(policy.perStream ?? []),
  ];
  return rules.map((keep) => ({
    ...source,
    match: keep.match,
    keep_last: keep.last,
    keep_hourly: keep.hourly,
    keep_daily: keep.daily,
    keep_weekly: keep.weekly,
    keep_monthly: keep.monthly,
    keep_yearly: keep.yearly,
    keep_within_ms: keep.withinMs,
    keep_point_in_time_ms: keep.momentsMs,
  }));
}

export interface StreamRetentionJson {
  readonly site?: string | undefined;
  readonly account: string;
  readonly stream: string;
  /** The numbers of backups. */
  readonly kept: number;
  readonly removed: number;
  /** How many backups each reason keeps. A backup can have several reasons. */
  readonly reasons: Readonly<Record<string, number>>;
}

export type PruneJson = Pick<PruneResult, "kept" | "deleted" | "locked"> & {
  readonly deleted_later: PruneResult["noted"];
  /** The unused data in packs that are still needed. Only with retention per stream. */
  readonly trimmed?: (Omit<TrimResult, "writtenBytes"> & { readonly written_bytes: number }) | undefined;
  /** How many needed objects had their lock renewed. */
  readonly locks_renewed: number;
  /** Why needed objects may be left without a new lock. */
  readonly lock_failure?: ErrorJson | undefined;
  /** What the store's settings or this user's permissions rule out when locks are renewed. */
  readonly lock_warning?: string | undefined;
  /** The IDs of snapshots that are gone without a `forget`. With any, their site keeps all its packs. */
  readonly missing_snapshots?: readonly string[] | undefined;
};

const trimJson = ({ writtenBytes, ...counts }: TrimResult): PruneJson["trimmed"] => ({
  ...counts,
  written_bytes: writtenBytes,
});

export const pruneJson = (result: PruneResult): PruneJson => ({
  kept: result.kept,
  deleted: result.deleted,
  deleted_later: result.noted,
  locked: result.locked,
  trimmed: result.trimmed && trimJson(result.trimmed),
  locks_renewed: result.renewedLocks,
  lock_failure: result.lockFailure && errorJson(result.lockFailure),
  lock_warning: result.lockWarning,
  missing_snapshots: result.missingSnapshots,
});

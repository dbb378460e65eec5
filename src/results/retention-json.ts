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
  /** Releases up to 1.2.0 refuse the repository after this run, but did not before. */
  readonly changes_format?: true | undefined;
  /** The result of `--prune`. */
  readonly prune?: PruneJson | undefined;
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
});

import { proveArchive } from "../../archive/prove-archive.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { isRelightError, RelightError } from "../../errors.ts";
import type { ClusterPlan } from "../plan/cluster-plan.ts";
import { coverageOf } from "../plan/coverage.ts";
import type { UsableBackup } from "../plan/plan-request.ts";
import type { View } from "../plan/view.ts";

/**
 * The backups that make a plan's risky steps safe: those it restores from, and those that replace lost replicas. Pure.
 */
export function reliedOn({ steps }: ClusterPlan, view: View): readonly UsableBackup[] {
  const restored = new Set(
    steps.flatMap((step) => [step.arguments.backup, ...step.givesUp.map(({ backup }) => backup?.backup)]),
  );
  const standIns = view.streams
    .filter(({ kind }) => kind === "lost" || kind === "unplaced" || kind === "below-quorum" || kind === "leaderless")
    .map(({ account, name }) => coverageOf(view, account, name).backup);
  return view.request.backups.filter((one) => restored.has(one.path) || standIns.includes(one));
}

export interface DamagedBackup {
  readonly backup: UsableBackup;
  readonly error: RelightError;
}

/**
 * Reads the archives of these backups and returns the damaged or missing ones. A listed backup may have become
 * unreadable, and a removal may give up the disk with the only other copy. Throws CANCELLED.
 */
export async function damagedBackups(
  backups: readonly UsableBackup[],
  signal: AbortSignal | undefined,
): Promise<readonly DamagedBackup[]> {
  const damaged: DamagedBackup[] = [];
  for (const backup of backups) {
    try {
      const stored = (await readBackup(backup.path)).filter(({ stream }) => stream === backup.stream);
      if (stored.length === 0)
        throw new RelightError("BACKUP_NOT_FOUND", `${backup.path} no longer holds a backup of ${backup.stream}`);
      for (const one of stored) await proveArchive(one, { signal });
    } catch (error) {
      if (signal?.aborted || !isRelightError(error)) throw error;
      damaged.push({ backup, error });
    }
  }
  return damaged;
}

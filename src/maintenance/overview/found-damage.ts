import { lacksPiece } from "../../repository/reports/damage-log.ts";
import {
  confirmMissing,
  isMissingSnapshot,
  missingSnapshot,
  missingSnapshotIds,
} from "../../repository/reports/missing-snapshots.ts";
import {
  type AffectedSearch,
  failsAgain,
  failureKey,
  findAffectedBackups,
  isOfPack,
  type ReadFailure,
} from "../../repository/reports/read-failures.ts";
import { type ReportName, readIntactReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { covers } from "../../repository/verify/accept-damage.ts";
import { type Damage, failureDamage } from "../../repository/verify/findings.ts";
import {
  lastVerificationReports,
  type VerifiedRepository,
  verificationKind,
} from "../../repository/verify/verification-reports.ts";
import { withPresentDamage } from "./present-damage.ts";

/** Damage that a failed read or the verification of one shard has found. */
export interface FoundDamage extends Damage {
  /** When a command found it; RFC 3339. */
  readonly at: string;
}

interface DamageSources {
  readonly reports: readonly ReportName[];
  readonly failures: readonly ReadFailure[];
  /** The snapshots that this host has just found missing, with the time of the check. */
  readonly missing: { readonly ids: readonly string[]; readonly at: string };
  /** The last verification of the whole repository, with only the damage that is still present. */
  readonly verified: VerifiedRepository | undefined;
  /** The last backup of each stream. */
  readonly last: readonly StreamEntry[];
  readonly cache: NonNullable<AffectedSearch["cache"]>;
}

/**
 * What failed reads and the verifications of single shards have found, as far as it still affects a backup. It makes
 * no request for an undamaged repository without such verifications. Throws the store's errors.
 */
export async function readFoundDamage(site: Repository, sources: DamageSources): Promise<readonly FoundDamage[]> {
  const { reports, failures, verified, last, cache } = sources;
  const verifications = lastVerificationReports(reports);
  const found = await readMissingSnapshots(site, sources);
  for (const report of verifications.filter(({ kind }) => kind !== verificationKind())) {
    const ofShard = await cache(report.name, () => readIntactReport<VerifiedRepository>(site, report));
    if (!ofShard?.damages.length) continue;
    const { damages } = withPresentDamage(ofShard, await site.withSetAside.snapshots(), last);
    found.push(...damages.map((damage) => ({ ...damage, at: report.time.toISOString() })));
  }
  const open = failures.filter(
    (failure) => !isMissingSnapshot(failure) && !isVerified(failure, verified, verifications[0]?.time),
  );
  if (open.length === 0) return found;

  const repository = site.withoutDamageLog();
  const affected = await findAffectedBackups(repository, open, { cache });
  for (const failure of open) {
    const backups = affected.get(failureKey(failure));
    // Other objects are small, and reading one again shows whether it was deleted or repaired.
    const isPresent = isOfPack(failure) ? backups : await failsAgain(repository, failure).catch(() => true);
    if (isPresent) found.push({ ...failureDamage(failure, backups), at: failure.at });
  }
  return found;
}

/** Oldest first. One from the damage log may have been put back or accepted since. */
async function readMissingSnapshots(site: Repository, { failures, missing }: DamageSources): Promise<FoundDamage[]> {
  const logged = await confirmMissing(site, missingSnapshotIds(failures));
  const loggedAt = new Map(failures.map(({ object, at }) => [object, at]));
  return [...new Set([...logged.missing, ...missing.ids])]
    .sort()
    .map(missingSnapshot)
    .map((damage) => ({ ...damage, streams: [], snapshots: [], at: loggedAt.get(damage.object) ?? missing.at }));
}

/** Whether a verification accounts for the failure, so that its own alarm or acceptance applies. Pure. */
function isVerified(failure: ReadFailure, verified: VerifiedRepository | undefined, verifiedAt?: Date): boolean {
  const listed = [verified?.damages, verified?.accepted]
    .flatMap((damages) => damages ?? [])
    .filter(({ object, code }) => object === failure.object && code !== "OBJECT_OVERWRITTEN");
  if (!lacksPiece(failure)) return covers(listed, failureDamage(failure));
  return listed.length > 0 || Date.parse(failure.at) < Number(verifiedAt);
}

import { lacksPiece } from "../../repository/reports/damage-log.ts";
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

/** Damage that the last verification of the whole repository does not list. */
export interface FoundDamage extends Damage {
  /** When a command found it; RFC 3339. */
  readonly at: string;
}

interface DamageSources {
  readonly reports: readonly ReportName[];
  readonly failures: readonly ReadFailure[];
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
  const listed = [...(verified?.damages ?? []), ...(verified?.accepted ?? [])];
  const found: FoundDamage[] = [];
  for (const report of verifications.filter(({ kind }) => kind !== verificationKind())) {
    const ofShard = await cache(report.name, () => readIntactReport<VerifiedRepository>(site, report));
    listed.push(...(ofShard?.accepted ?? []));
    if (!ofShard?.damages.length) continue;
    const { damages } = withPresentDamage(ofShard, await site.withSetAside.snapshots(), last);
    const unlisted = damages.filter((damage) => !isListed(damage, listed));
    found.push(...unlisted.map((damage) => ({ ...damage, at: report.time.toISOString() })));
    listed.push(...unlisted);
  }
  const open = unverifiedFailures(failures, listed, verifications[0]?.time.toISOString());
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

function isListed(damage: Damage, listed: readonly Damage[]): boolean {
  return covers(
    listed.filter(({ object, code }) => object === damage.object && code !== "OBJECT_OVERWRITTEN"),
    damage,
  );
}

/** The failures that no verification accounts for. `listed`: its damage, accepted or not. Pure. */
function unverifiedFailures(
  failures: readonly ReadFailure[],
  listed: readonly Damage[],
  verifiedAt = "",
): readonly ReadFailure[] {
  const isVerified = (failure: ReadFailure): boolean =>
    lacksPiece(failure)
      ? failure.at < verifiedAt || listed.some(({ object }) => object === failure.object)
      : isListed(failureDamage(failure), listed);
  const unique = new Map(failures.toReversed().map((failure) => [failureKey(failure), failure]));
  return [...unique.values()].reverse().filter((failure) => !isVerified(failure));
}
